"""A real MySQL group of three members with their agents, each at a site of its own, and clients that keep a ledger."""

import threading
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, contextmanager, suppress
from itertools import count
from typing import Any

import pymysql

from playbooks.host.mysql.group import ONLINE, MemberStatus
from playbooks.host.mysql.settings import HOME, PROGRAM, SOCKET, WORK
from playbooks.host.paths import COMMAND_FOLDER
from tests.playbooks.host import local_hosts
from tests.playbooks.host.local_hosts import wait_for
from tests.playbooks.host.mysql.mysql_host import BUILD, SHOP, MysqlHost, derive_variables
from tests.playbooks.host.mysql.site_network import SiteNetwork

NAMES, DR = ("content-east-1", "content-west-1", "content-far-1"), 2
ROUND_TRIPS_MS = {(0, 1): 1.0, (0, 2): 5.0, (1, 2): 6.0}
# These stand in for systemd, which kills the server for its agent and starts it again.
SYSTEMCTL = f'#!/bin/sh\n[ "$1" = kill ] && kill -KILL "$(cat {SOCKET.with_suffix(".pid")})"\n'
SUPERVISOR = f"""#!/bin/sh
while govcloud-mysql prepare-start >/dev/null; do
    MYSQLD_PARENT_PID=1 setpriv --reuid=mysql --regid=mysql --init-groups \\
        {PROGRAM}/bin/mysqld --defaults-file=/etc/govcloud/mysql/my.cnf
    rm -f {SOCKET.with_suffix(".pid")}
    sleep 2
    while [ -e /run/keep-stopped ]; do sleep 0.2; done
done
"""
OWN_FILES = [
    {"path": COMMAND_FOLDER / "systemctl", "content": SYSTEMCTL, "mode": "0755"},
    {"path": COMMAND_FOLDER / "supervise", "content": SUPERVISOR, "mode": "0755"},
    {"path": "/etc/systemd/system/supervisor.service", "content": f"ExecStart={COMMAND_FOLDER}/supervise\n"},
]


class MysqlGroup:
    """The members by index: those of the two active sites, and then DR."""

    def __init__(self, network: SiteNetwork, members: list[MysqlHost]) -> None:
        self.network, self.members = network, members

    def run_action(self, index: int, action: str) -> Any:
        with self.network.enter(index):
            return self.members[index].run_action(action)

    def read_status(self, index: int) -> MemberStatus:
        with self.network.enter(index):
            return self.members[index].read_status()

    def connect(self, index: int, **changed: Any) -> pymysql.Connection:
        """Connect as an application at the member's own site, which no cut separates from it."""
        with self.network.enter(index):
            return self.members[index].connect(SHOP, **changed)

    def wait_until_whole(self) -> int:
        """Return the primary, once it is at an active site and both replicas confirm its commits."""

        def find_primary() -> list[int]:
            statuses = [self.read_status(index) for index in range(len(NAMES))]
            is_online = all(len(one.list_members(ONLINE)) == len(NAMES) for one in statuses)
            return [i for i, one in enumerate(statuses[:DR]) if is_online and len(one.receivers) == 2]

        return wait_for(find_primary)[0]

    def read_ledger_rows(self, index: int) -> set[int]:
        return {row for (row,) in self.members[index].query_as_root(f"SELECT id FROM {SHOP}.ledger")}


class Ledger:
    """Clients at both active sites that insert numbered rows. `acknowledged` has the time of each success."""

    numbers = count(1)

    def __init__(self, group: MysqlGroup) -> None:
        self._group = group
        self.acknowledged: dict[int, float] = {}
        self.is_done = threading.Event()

    def write(self, index: int) -> None:
        while not self.is_done.wait(0.1):
            with suppress(pymysql.Error), self._group.connect(index, read_timeout=20) as connection:
                while not self.is_done.is_set():
                    connection.query(f"INSERT INTO ledger VALUES ({(row := next(self.numbers))})")
                    self.acknowledged[row] = time.monotonic()

    def wait_for_writes(self, rows: int = 50) -> None:
        before = len(self.acknowledged)
        wait_for(lambda: len(self.acknowledged) >= before + rows)


@contextmanager
def write_ledger(group: MysqlGroup, clients: int = 4) -> Iterator[Ledger]:
    ledger = Ledger(group)
    with ThreadPoolExecutor(DR * clients) as pool:
        writers = [pool.submit(ledger.write, index) for index in range(DR) for _ in range(clients)]
        try:
            ledger.wait_for_writes()
            yield ledger
        finally:
            ledger.is_done.set()
    for writer in writers:
        writer.result()


@contextmanager
def run_mysql_group(volume_mb: int = 0, **changed: Any) -> Iterator[MysqlGroup]:
    """Yield a group that serves, with an empty table `ledger`. `changed` replaces variables of the role.

    With `volume_mb`, each member has a volume of that size in memory.
    """
    local_hosts.require_files(BUILD / "lock.txt", local_hosts.DEBIAN_LIBRARIES / "pymysql")
    variables = {name: derive_variables(name) | {"mysql_backup": {}} | changed for name in NAMES}
    rendered = local_hosts.render_role_variables("mysql", variables, "[mysql_files, mysql_server_files]")
    addresses = [variables[name]["govcloud_address"] for name in NAMES]
    with ExitStack() as stack:
        group = MysqlGroup(SiteNetwork(stack, addresses, ROUND_TRIPS_MS), [])
        for index, name in enumerate(NAMES):
            with group.network.enter(index):
                host = stack.enter_context(local_hosts.run_host(addresses[index], {}, {BUILD: PROGRAM}))
                group.members.append(MysqlHost(host))
                host.install_files([*rendered[name][0], *OWN_FILES])
                if volume_mb:
                    host.run_program("mount", "--mkdir", "-n", "-t", "tmpfs", f"-osize={volume_mb}m", "volume", HOME)
                host.create_folders("mysql", HOME, WORK, SOCKET.parent)
                host.install_files(rendered[name][1])
                host.start_unit("supervisor")
                host.start_unit("govcloud-mysql-agent")
        wait_for(lambda: all(group.read_status(index).state == ONLINE for index in range(len(NAMES))))
        (primary,) = wait_for(lambda: [index for index in range(DR) if group.read_status(index).is_serving])
        assert group.run_action(primary, "accounts")
        with group.connect(primary) as connection:
            connection.query("CREATE TABLE ledger (id int PRIMARY KEY)")
        yield group
