"""Each role on a virtual machine with the packages of Debian's cloud image: its deployment, and a power cut.

Every QEMU is killed under writes. As a control, at least one guest must lose a file that was not flushed. The guests
have no periodic writeback, so they lose more than a real server would. However, a write that reached the virtual disk
survives even without a flush.

Of MySQL's members, only the primary is a virtual machine, because three are too slow for MySQL's fixed timeouts on two
cores. Its replicas lose power too, and its rows are read before they return.
"""

import base64
import gzip
import itertools
import subprocess
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager, suppress
from dataclasses import dataclass
from threading import Event, Thread

import psycopg
import pymysql
import pytest

from govcloud.errors import OutsideFailed
from govcloud.polling import poll, wait_until
from health.probes.host_commands import CommandFailed
from playbooks.host.mysql.server import build_command
from playbooks.host.mysql.settings import SOCKET
from tests.lab.virtual.town import APPLICATION, BOOT_TIMEOUT_S, CLIENT, FOLDER, Selection, VirtualTown, open_town

pytestmark = [
    pytest.mark.lab,
    pytest.mark.city,
    pytest.mark.timeout(5400),
    pytest.mark.filterwarnings("ignore::openstack.warnings.RemovedInSDK50Warning"),
    pytest.mark.filterwarnings("ignore::openstack.warnings.RemovedInSDK60Warning"),
]

TOWNS = {
    "postgresql": Selection(("records", "quorum"), ("packages", "files", "entrance")),
    "application": Selection(
        (APPLICATION, "caches"), ("records", "quorum", "packages", "files", "entrance"), ("south", "away")
    ),
    "mysql": Selection(("content",), ("packages", "files", "entrance"), ("south", "away")),
    "object-store": Selection(("files", "entrance", "watch"), ("packages",)),
}
WRITTEN = ("records", "content", "files", APPLICATION)
MYSQL_PRIMARY, *MYSQL_REPLICAS = (f"content-{site}-1" for site in ("north", "south", "away"))
UNFLUSHED = "/var/tmp/unflushed"
CREATE, INSERT, SELECT = "CREATE TABLE ledger (id int PRIMARY KEY)", "INSERT INTO ledger VALUES (%s)", "TABLE ledger"


@dataclass(frozen=True)
class Client:
    """Writes a number, or raises if that is not acknowledged. `select_present` returns those that can be read."""

    write: Callable[[int], object]
    select_present: Callable[[set[int]], set[int]]
    minimum_writes: int = 100


def open_sql_client(connect: Callable, stack: ExitStack) -> Client:
    cursor = stack.enter_context(connect()).cursor()
    cursor.execute(CREATE)

    def select_present(_numbers: set[int]) -> set[int]:
        with connect() as connection, connection.cursor() as rows:
            rows.execute(SELECT)
            return {number for (number,) in rows.fetchall()}

    return Client(lambda number: cursor.execute(INSERT, [number]), select_present)


def open_client(name: str, town: VirtualTown, stack: ExitStack) -> Client:
    (values,) = town.read_values(CLIENT)
    if name == "records":
        return open_sql_client(lambda: town.connect(values, connect_timeout="60"), stack)
    if name == "content":
        login = {key: values["db"][key] for key in ("port", "user", "password")}
        login |= {"host": values["db"]["addresses"][0], "database": values["db"]["name"]}
        tls = {"ca": str(town.ca_file), "check_hostname": False}
        return open_sql_client(lambda: pymysql.connect(**login, ssl=tls, autocommit=True, read_timeout=120), stack)
    if name == "files":
        return Client(
            lambda number: town.send_s3_request(values, str(number), "--fail", "-X", "PUT", "-d", str(number)),
            lambda numbers: {one for one in numbers if town.send_s3_request(values, str(one)) == (str(one), "200")},
            minimum_writes=20,
        )
    host = town.read_application(APPLICATION).instances[0].name
    shell = (host, "runuser", "-u", "pdns", "--", "sh", "-c")
    return Client(
        lambda number: town.run_on(*shell, f"echo {number} | dd of={FOLDER}/{number} conv=fsync"),
        lambda _numbers: set(map(int, town.run_on(*shell, f"cat {FOLDER}/[0-9]*").split())),
        minimum_writes=5,
    )


@contextmanager
def keep_writing(client: Client) -> Iterator[set[int]]:
    """Yield the acknowledged numbers, while more are written until the first failure."""
    acknowledged, stop = set(), Event()

    def write() -> None:
        with suppress(psycopg.Error, pymysql.Error, subprocess.SubprocessError, CommandFailed):
            for number in itertools.takewhile(lambda _: not stop.is_set(), itertools.count()):
                client.write(number)
                acknowledged.add(number)

    (writer := Thread(target=write, daemon=True)).start()
    try:
        wait_until(lambda: len(acknowledged) >= client.minimum_writes or not writer.is_alive(), 300, 0.2)
        assert writer.is_alive()
        assert len(acknowledged) >= client.minimum_writes
        yield acknowledged
    finally:
        stop.set()


def list_installed_files(town: VirtualTown, host: str) -> set[str]:
    """Return the links and the files that are not empty. Python writes its caches again if they are lost."""
    find = "find /etc /usr /opt /var/lib/dpkg /var/lib/apt -name __pycache__ -prune -o ! -type d ! -empty -print"
    packed = town.run_on(host, "sh", "-c", f"{find} | gzip -1 | base64")
    return set(gzip.decompress(base64.b64decode(packed)).decode().splitlines())


def read_mysql_primary(town: VirtualTown) -> set[int]:
    """Return the numbers that the former primary has, as soon as it has booted."""
    (values,) = town.read_values(CLIENT)
    query = build_command("mysql", f"--socket={SOCKET}", "-BNe", SELECT, values["db"]["name"])
    for _ in poll(BOOT_TIMEOUT_S, 15.0):
        with suppress(OutsideFailed):
            return set(map(int, town.run_on(MYSQL_PRIMARY, *query).split()))
    pytest.fail("MySQL has not started")


def list_failed_units(town: VirtualTown, host: str) -> set[str]:
    """An emulated guest can exceed the timeout of the half-minute metrics, so one success since the boot is enough."""
    town.run_on(host, "test", "-s", "/run/govcloud-metrics/govcloud_host.prom")
    rows = town.run_on(host, "systemctl", "--failed", "--no-legend", "--plain").splitlines()
    return {row.split()[0] for row in rows} - {"govcloud-round-trips.service"}


@pytest.mark.parametrize("name", TOWNS)
def test_roles_survive_a_power_cut(name: str) -> None:
    """The power fails right after the deployment, under writes. An unflushed file shows that it does lose data."""
    with open_town(TOWNS[name]) as town, ExitStack() as stack:
        print(f"deployed in {town.deploy().seconds:.0f} s")
        guests = town.list_guests()
        clients = {one: open_client(one, town, stack) for one in TOWNS[name].virtual if one in WRITTEN}
        assert len(guests) >= len(TOWNS[name].virtual)
        installed = {host: list_installed_files(town, host) for host in guests}
        with ExitStack() as writers:
            written = {one: writers.enter_context(keep_writing(client)) for one, client in clients.items()}
            # Linux is free to write this file early, so it is created as late as possible.
            for host in guests:
                town.run_on(host, "sh", "-c", f"echo present >> {UNFLUSHED}")
            town.cut_power(*guests, *(MYSQL_REPLICAS if "content" in written else ()))
        town.restore_power(*guests)
        if "content" in written:
            # The replicas are containers, which lose nothing, and would give the primary back what it has lost.
            assert not written["content"] - read_mysql_primary(town)
            town.restore_power(*MYSQL_REPLICAS)
        town.wait_for_health()

        for service, acknowledged in written.items():
            assert not acknowledged - clients[service].select_present(acknowledged)
            print(f"{service}: all {len(acknowledged)} acknowledged writes were kept")
        assert not all(town.run_on(host, "sh", "-c", f"grep present {UNFLUSHED} || true") for host in guests)
        for host in guests:
            assert not sorted(installed[host] - list_installed_files(town, host))
            assert not list_failed_units(town, host)
        assert {row["verdict"] for row in town.deploy("--json").document["verify"]["rows"]} == {"pass"}
