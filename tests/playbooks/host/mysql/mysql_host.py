"""A real MySQL member with its agent and backups, from the role's own files. It serves alone, as after a takeover."""

import json
import os
import ssl
import sys
from collections.abc import Iterator
from contextlib import closing, contextmanager, suppress
from http.client import HTTPSConnection
from pathlib import Path
from typing import Any

import pymysql
from pydantic_core import to_jsonable_python

from inventories.derive import derive_inventory
from playbooks.controller.calls import CallFailed
from playbooks.host.mysql import restore_calls
from playbooks.host.mysql.group import MemberStatus
from playbooks.host.mysql.scratch import SCRATCH_SOCKET
from playbooks.host.mysql.settings import HOME, PROGRAM, SOCKET, STATUS_PORT, WORK, ToolFailed
from playbooks.host.paths import COMMAND_FOLDER, PROGRAM_FOLDER
from tests.dr_drills.pretence import AUTHORITY
from tests.inventories import clouds
from tests.playbooks.host import local_hosts
from tests.playbooks.host.local_calls import LocalHosts
from tests.playbooks.host.local_hosts import LocalHost, wait_for
from tests.playbooks.host.mysql.backup_store import run_backup_store
from tests.stacks.store.places import KEYS

Rows = list[tuple[Any, ...]]
BUILD = Path(sys.prefix, "tools/mysql")
MEMBER = "content-east-1"
SHOP, NEIGHBOUR = "shop_db", "shop2db"
"""Two departments' databases and accounts. If _ were a wildcard, a grant on the first would cover the second."""
TIMEOUTS = {"PEER_TIMEOUT_S = 1.5": 60, "STALE_S = 4.0": 60}
"""On a busy machine, these would make the member look closed for a moment."""
SESSION = {"autocommit": True, "connect_timeout": 60}
CALLS = {
    "backups": restore_calls.ListCopies,
    "lost-history": restore_calls.FindLostHistory,
    "compare": restore_calls.CompareRestored,
    "inspect-dump": restore_calls.CompareDump,
    "describe": restore_calls.DescribeDatabases,
    "rehearse": restore_calls.RehearseRestore,
    "put-back": restore_calls.PutBackDatabase,
    "remove-scratch": restore_calls.RemoveScratch,
    "restore-newest": restore_calls.RestoreNewest,
}
PRELUDE = f"""import os, sys, time
sys.path.insert(0, "{PROGRAM_FOLDER}")
from playbooks.host.mysql import backup, rehearsal, restore, server, settings
own = settings.load_settings()"""
# These two stand in for systemd, as far as the temporary server needs it.
SYSTEMD_RUN = """#!/bin/sh
for word; do
    case $word in
    --unit=*) unit=/run/${word#*=} ;;
    --property=User=*) user=${word#*=*=} ;;
    --property=ExecStopPost=*) cleanup=${word#*=*=} ;;
    --*) ;;
    *) break ;;
    esac
    shift
done
exec </dev/null >/run/transient-unit.log 2>&1 9>"$unit.lock"
flock --nonblock 9 || exit
{
    setpriv --reuid="$user" --regid="$user" --init-groups "$@" &
    echo $! >"$unit.pid"
    wait
    rm "$unit.pid"
    $cleanup
} &
"""
SYSTEMCTL = """#!/bin/sh
[ "$1" = stop ] && kill -KILL "$(cat "/run/$2.pid")" && flock "/run/$2.lock" true
"""


def _run_statements(connection: pymysql.Connection, statements: tuple[str, ...]) -> Rows:
    with connection, connection.cursor() as cursor:
        for statement in statements:
            cursor.execute(statement)
        return list(cursor.fetchall())


class MysqlHost:
    """The member's command and SQL connections. Each query has its own session, and returns its last statement's rows."""

    def __init__(self, host: LocalHost) -> None:
        self.host = host

    def run_action(self, action: str, stdin: bytes = b"", **options: Any) -> Any:
        """Return the result of one of CALLS, or else of `govcloud-mysql ACTION`. Raises ToolFailed with its error."""
        if action in CALLS:
            hosts = LocalHosts(
                lambda: self.host.build_entry("python3"), f"import sys; sys.path.insert(0, '{PROGRAM_FOLDER}')"
            )
            try:
                return to_jsonable_python(hosts.perform(MEMBER, CALLS[action](**options), chunks=[stdin]))
            except CallFailed as failed:
                raise ToolFailed(failed.cause, failed.detail) from failed
        output = self.host.run_program("govcloud-mysql", action, json.dumps(options), stdin=stdin, check=False)
        answer = json.loads(output)
        if "error" in answer:
            raise ToolFailed(answer["error"], answer["detail"])
        return answer["result"]

    def run_python(self, code: str, *, check: bool = True) -> bytes:
        """Run code on the host, with the modules of its backups imported and `own` as its settings."""
        return self.host.run_program("python3", "-I", "-c", f"{PRELUDE}\n{code}", check=check)

    def read_status(self) -> MemberStatus:
        """Return what the member's agent reports, which is empty if it does not answer."""
        context = ssl.create_default_context(cadata=AUTHORITY.certificate)
        with (
            suppress(OSError),
            closing(HTTPSConnection(self.host.address, STATUS_PORT, timeout=30, context=context)) as agent,
        ):
            agent.request("GET", "/status")
            return MemberStatus.from_document(json.load(agent.getresponse()))
        return MemberStatus("")

    def query(self, account: str, *statements: str, **changed: Any) -> Rows:
        return _run_statements(self.connect(account, **changed), statements)

    def connect(self, account: str, **changed: Any) -> pymysql.Connection:
        """Connect to the live server as an application, over TLS. `changed` replaces arguments of the connection."""
        login = {"host": self.host.address, "user": account, "password": f"secret-of-{account}", "database": account}
        login["ssl"] = ssl.create_default_context(cadata=AUTHORITY.certificate)
        return pymysql.connect(**SESSION | login | changed)

    def query_as_root(self, *statements: str, socket: Path = SOCKET) -> Rows:
        return _run_statements(self.connect_as_root(socket), statements)

    def connect_as_root(self, socket: Path = SOCKET) -> pymysql.Connection:
        path = str(self.host.locate_file(socket))
        return pymysql.connect(unix_socket=path, user="root", ssl_disabled=True, **SESSION)

    def signal_agent(self, number: int) -> None:
        nsenter = self.host._units["govcloud-mysql-agent"].pid
        os.kill(int(Path(f"/proc/{nsenter}/task/{nsenter}/children").read_text()), number)
        os.kill(nsenter, number)  # it stops with its child, but does not continue with it

    def query_scratch(self, database: str, *statements: str) -> Rows:
        """Query the temporary server, in the live server's time zone."""
        return self.query_as_root(f"USE {database}", "SET time_zone = '+08:00'", *statements, socket=SCRATCH_SOCKET)

    def reset_databases(self) -> None:
        """Empty the departments' databases, and remove what a restore has left. The backups stay."""
        if self.host.locate_file(SCRATCH_SOCKET.parent).exists():
            self.run_action("remove-scratch")
        kept = (name for (name,) in self.query_as_root("SHOW DATABASES LIKE 'govcloud_kept%'"))
        self.query_as_root(*(f"DROP DATABASE IF EXISTS {name}" for name in (SHOP, NEIGHBOUR, *kept)))
        self.run_action("accounts")


def derive_variables(member: str) -> dict[str, Any]:
    flavor, settings = {"vcpus": 2, "ram_gb": 2, "disk_gb": 10}, {"time_zone": "+08:00"}
    data = clouds.topology(content=clouds.service("mysql", tier="critical", sync="city", flavor=flavor, mysql=settings))
    for department, name in (("roads", SHOP), ("data", NEIGHBOUR)):
        (application,) = data["departments"][department]["applications"].values()
        application["needs"] = {"db": {"database": "content", "name": name}}
    variables = dict(derive_inventory(clouds.hosts(data)).variables[member])
    backup, names = variables["mysql_backup"], [one["name"] for one in variables["mysql_databases"]]
    return variables | {
        "database_passwords": {"content": {name: f"secret-of-{name}" for name in names}},
        "backup_passphrase": "passphrase-of-the-test",
        "mysql_backup": backup | {"access_key": KEYS["AWS_ACCESS_KEY_ID"], "bucket": "govcloud"},
        "object_store_passwords": {backup["store"]: {backup["account"]: KEYS["AWS_SECRET_ACCESS_KEY"]}},
    }


@contextmanager
def run_mysql_host(options: str = "") -> Iterator[MysqlHost]:
    """Yield a member that serves clients and has its first backup. The block runs in the member's private network.

    `options` are further lines of my.cnf.
    """
    local_hosts.require_files(BUILD / "lock.txt", "/usr/bin/restic", local_hosts.DEBIAN_LIBRARIES / "pymysql")
    variables = derive_variables(MEMBER)
    address, store = variables["govcloud_address"], variables["mysql_backup"]["servers"][0]
    rendered = local_hosts.render_role_variables("mysql", {MEMBER: variables}, "[mysql_files, mysql_server_files]")
    files, server_files = rendered[MEMBER]
    server_files[0]["content"] += f"\n{options}\n"
    for name, script in (("systemd-run", SYSTEMD_RUN), ("systemctl", SYSTEMCTL)):
        files.append({"path": COMMAND_FOLDER / name, "content": script, "mode": "0755"})
    with (
        local_hosts.enter_private_network([address, store.split(":")[0]]),
        local_hosts.run_host(address, TIMEOUTS, {BUILD: PROGRAM}) as host,
        run_backup_store(host.root, store),
    ):
        mysql = MysqlHost(host)
        host.install_files(files)
        host.create_folders("mysql", HOME, WORK, SOCKET.parent)
        host.install_files(server_files)
        host.start_unit("govcloud-mysql")
        wait_for(host.locate_file(SOCKET.with_suffix(".pid")).exists)  # it is written once the server listens
        mysql.run_action("take-over")
        host.start_unit("govcloud-mysql-agent")
        assert mysql.run_action("accounts")
        assert mysql.run_action("backup")
        yield mysql
