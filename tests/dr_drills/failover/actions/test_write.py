"""The test write, which leaves no data, against a real PostgreSQL."""

import os
import shutil
import subprocess
import tempfile
from collections.abc import Iterator
from pathlib import Path

import psycopg
import pytest

from dr_drills.failover.actions.tools import ActionTools
from dr_drills.failover.actions.write import make_test_write, verify_write
from dr_drills.failover.observe.evidence import VerifiedWrite
from govcloud.parallel import NoAnswer
from health.probes.credentials import ProbeCredentials
from health.probes.database import DatabaseLogin
from inventories.components import ProxyEndpoint
from tests.dr_drills.failover.actions.scripted import LOST, step, tools
from tests.dr_drills.pretence import AUTHORITY, certified
from tests.ports import free_port
from topology.planning.shared_rules import VERIFY_WRITE
from topology.planning.steps import PlanContext

PROGRAMS = Path("/usr/lib/postgresql/15/bin")
USER = "certificates"
KEYS = ProbeCredentials(AUTHORITY.certificate, passwords={USER: "secret"})
pytestmark = [
    pytest.mark.slow,
    pytest.mark.skipif(os.geteuid() != 0 or not (PROGRAMS / "initdb").exists(), reason="needs root and PostgreSQL 15"),
]


def run(*argv: str | Path) -> None:
    subprocess.run([str(word) for word in argv], check=True, timeout=120, user="postgres", cwd="/", capture_output=True)


@pytest.fixture(scope="module")
def server() -> Iterator[tuple[Path, int]]:
    """Run a primary whose only account is the owner of the application's database; return its folder and port."""
    folder, number = Path(tempfile.mkdtemp(prefix="govcloud-write-")), free_port()
    pair = certified("127.0.0.1")
    for name, text in (("host", pair.certificate), ("key", pair.key)):
        (folder / name).write_text(text, encoding="ascii")
        (folder / name).chmod(0o600)
        shutil.chown(folder / name, "postgres", "postgres")
    shutil.chown(folder, "postgres", "postgres")
    data = folder / "data"
    run(PROGRAMS / "initdb", "-D", data, "-U", "postgres", "--auth=peer", "--auth-host=scram-sha-256", "-N")
    settings = f"listen_addresses='127.0.0.1'\nport={number}\nunix_socket_directories='{folder}'\nfsync=off\n"
    settings += f"ssl=on\nssl_cert_file='{folder}/host'\nssl_key_file='{folder}/key'\n"
    with (data / "postgresql.conf").open("a", encoding="ascii") as file:
        file.write(settings)
    run(PROGRAMS / "pg_ctl", "-D", data, "-w", "-l", folder / "log", "start")
    try:
        ask(folder, number, f"CREATE ROLE {USER} LOGIN PASSWORD 'secret'")
        ask(folder, number, f"CREATE DATABASE {USER} OWNER {USER}")
        yield folder, number
    finally:
        run(PROGRAMS / "pg_ctl", "-D", data, "-w", "-m", "immediate", "stop")
        shutil.rmtree(folder)


def ask(folder: Path, number: int, statement: str) -> None:
    run("psql", "-h", folder, "-p", str(number), "-d", "postgres", "-qc", statement)


def login(number: int) -> DatabaseLogin:
    return DatabaseLogin("127.0.0.1", USER, USER, number, proxied=True)


def test_write_is_acknowledged_and_names_its_server(server: tuple[Path, int]) -> None:
    """The database owner needs no further privileges."""
    written = make_test_write(login(server[1]), KEYS, 5)

    assert (written.address, written.timeline) == ("127.0.0.1", 1)


def test_write_advances_wal_and_leaves_no_row(server: tuple[Path, int]) -> None:
    """It gets a transaction id, like a client's write."""
    argv = f"host=127.0.0.1 port={server[1]} user={USER} password=secret dbname={USER}"
    with psycopg.connect(argv, autocommit=True) as connection:
        count = "SELECT pg_snapshot_xmax(pg_current_snapshot())::text::bigint"
        before = connection.execute(count).fetchone()
        make_test_write(login(server[1]), KEYS, 5)
        after = connection.execute(count).fetchone()

    assert before is not None
    assert after is not None
    assert after[0] == before[0] + 1


def test_unreplicated_write_is_no_answer(server: tuple[Path, int]) -> None:
    """PostgreSQL reports success with only a warning when the replication wait is cancelled."""
    folder, number = server
    ask(folder, number, "ALTER SYSTEM SET synchronous_standby_names = 'nobody'")
    ask(folder, number, "SELECT pg_reload_conf()")
    cancel = (
        "DO $$ BEGIN FOR n IN 1..200 LOOP PERFORM pg_sleep(0.05); PERFORM pg_cancel_backend(pid) FROM pg_stat_activity "
        "WHERE wait_event = 'SyncRep'; EXIT WHEN FOUND; END LOOP; END $$"
    )
    try:
        with subprocess.Popen(
            ["psql", "-h", str(folder), "-p", str(number), "-d", "postgres", "-qc", cancel], user="postgres", cwd="/"
        ) as cancelling:
            with pytest.raises(NoAnswer, match="canceling wait for synchronous replication"):
                make_test_write(login(number), KEYS, 30)
            assert cancelling.wait(30) == 0
    finally:
        ask(folder, number, "ALTER SYSTEM RESET synchronous_standby_names")
        ask(folder, number, "SELECT pg_reload_conf()")


def test_rejected_write_is_no_answer(server: tuple[Path, int]) -> None:
    """The error includes the server's message."""
    folder, number = server
    ask(folder, number, f"ALTER ROLE {USER} PASSWORD 'another'")
    try:
        with pytest.raises(NoAnswer, match="password authentication failed"):
            make_test_write(login(number), KEYS, 5)
    finally:
        ask(folder, number, f"ALTER ROLE {USER} PASSWORD 'secret'")


@pytest.mark.parametrize("has_proxy", [False, True], ids=["no proxy", "the probe's role is not deployed"])
def test_database_without_a_login_is_written_over_ssh(server, monkeypatch, has_proxy):
    """Its failover can be verified like any other."""
    folder, port = server
    missing = DatabaseLogin("127.0.0.1", "govcloud_probe", "govcloud_probe", port, proxied=True, secret_name=USER)
    logins = {ProxyEndpoint("door", "anxi", "127.0.0.1", port): missing} if has_proxy else {}

    class Here:
        def run(self, host, argv, seconds):
            environ = {**os.environ, "PGHOST": str(folder), "PGPORT": str(port)}
            return subprocess.check_output(argv, env=environ, cwd="/", text=True, timeout=seconds)

    monkeypatch.setattr(ActionTools, "proxy_logins", logins)
    action_tools = tools()
    action_tools.hosts, action_tools.credentials = Here(), KEYS
    verify_write(action_tools, LOST, PlanContext(("donghai",), "anxi"), step(VERIFY_WRITE, "anxi"))

    assert action_tools.service_evidence.wrote == VerifiedWrite("anxi", 1)
