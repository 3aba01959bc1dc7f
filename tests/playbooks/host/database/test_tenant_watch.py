"""One department's accidents on a real PostgreSQL server, with and without the tenant watch."""

import os
import shutil
import struct
import subprocess
import sys
import time
from collections.abc import Iterator
from contextlib import ExitStack, closing, contextmanager, suppress
from functools import partial
from pathlib import Path

import psycopg
import pytest

from govcloud.polling import wait_until
from health.probes.exporter import parse_samples
from playbooks.host.paths import PROGRAMS
from tests.lab import tenant_accidents as accidents
from tests.playbooks.host.database.application_databases import (
    SharedCluster,
    build_declaration,
    derive_variables,
    shared_cluster,
)
from tests.playbooks.host.database.test_patroni_application_databases import run_pooler, write_pooler_files
from tests.ports import free_port

pytestmark = pytest.mark.slow
NEEDS = {"offender": {"connections": 4}, "victim": {}}
OFFENDER, VICTIM = "roads_offender_db", "roads_victim_db"
MAX_PAUSE_SECONDS = 10


@pytest.fixture(scope="module")
def cluster() -> Iterator[SharedCluster]:
    """A server with a small lock table, which is quick to fill."""
    with shared_cluster() as started:
        started.server.admin("ALTER SYSTEM SET max_connections = 30")
        started.server.admin("ALTER SYSTEM SET cluster_name = 'citizen-db'")
        started.server.stop()
        started.server.start()
        started.deploy(build_declaration(derive_variables(NEEDS)))
        for role in (OFFENDER, VICTIM):
            started.query(role, "CREATE TABLE records (n int)")
        yield started


@contextmanager
def run_watch(conninfo: str, folder: Path, *options: str) -> Iterator[None]:
    """Run the watch as on a host with 400 MB, as the server's user once Python has loaded it."""
    become = "" if os.geteuid() else "u = pwd.getpwnam('postgres'); os.setgid(u.pw_gid); os.setuid(u.pw_uid); "
    program = f"import os, pwd, encodings.ascii; from playbooks.host.database import tenant_watch; {become}tenant_watch.main()"
    argv = [sys.executable, "-Bc", program, str(folder), "--memory-mb=400", f"--server={conninfo}", *options]
    (folder / "tenants.prom").unlink(missing_ok=True)
    with subprocess.Popen(argv) as watch:
        try:
            assert wait_until((folder / "tenants.prom").exists, 60, 0.05)
            yield
            assert watch.poll() is None
        finally:
            watch.kill()


@pytest.fixture
def watched(cluster: SharedCluster) -> Iterator[SharedCluster]:
    with run_watch(cluster.conninfo, cluster.server.folder):
        yield cluster


def read_overuses(folder: Path) -> set[tuple[str, ...]]:
    return {tuple(labels.values()) for _, labels, _ in parse_samples((folder / "tenants.prom").read_text()) if labels}


def expect_overuse(cluster: SharedCluster, resource: str, action: str, seconds: float = MAX_PAUSE_SECONDS) -> None:
    read = partial(read_overuses, cluster.server.folder)
    assert wait_until(lambda: (OFFENDER, resource, action) in read(), seconds, 0.05), read()
    assert {role for role, *_ in read()} == {OFFENDER}


def can_write(cluster: SharedCluster, port: int = 0) -> bool:
    with suppress(psycopg.OperationalError), cluster.log_in(VICTIM, port=port) as session:
        return session.execute("INSERT INTO records VALUES (1)").rowcount == 1
    return False


def test_leaked_locks_keep_others_out_without_the_watch(cluster: SharedCluster) -> None:
    """This is the negative control: the locks outlast the failed statement."""
    with cluster.log_in(OFFENDER) as session:
        with pytest.raises(psycopg.errors.OutOfMemory):
            session.execute(accidents.LEAK_ADVISORY_LOCKS)
        assert not wait_until(lambda: can_write(cluster), 1, 0.2)
    assert wait_until(lambda: can_write(cluster), 30, 0.05)


@pytest.mark.parametrize("name", ["advisory-locks", "advisory-locks-repeated", "table-locks"])
def test_only_the_session_that_fills_the_lock_table_is_ended(watched: SharedCluster, name: str) -> None:
    """Other holders of advisory locks stay, also those of the same role."""
    with watched.log_in(VICTIM) as victim, watched.log_in(OFFENDER) as colleague:
        for session in (victim, colleague):
            session.execute("SELECT pg_advisory_lock(-n) FROM generate_series(1, 50) n")
        with accidents.ACCIDENTS[name](partial(watched.log_in, OFFENDER)):
            expect_overuse(watched, "locks", "ended", 60 if name == "table-locks" else MAX_PAUSE_SECONDS)
            assert wait_until(lambda: can_write(watched), MAX_PAUSE_SECONDS, 0.05)
        for session in (victim, colleague):
            session.execute("SELECT 1")


def test_large_migration_bulk_load_and_dump_are_left_alone(watched: SharedCluster) -> None:
    """The migration holds more locks than the server is configured for, but they fit."""
    with watched.log_in(OFFENDER) as session:
        session.execute("BEGIN;" + "".join(f"CREATE SEQUENCE s{n};" for n in range(2000)))
        expect_overuse(watched, "locks", "reported")
        session.execute("ROLLBACK")
    login = f"host=127.0.0.1 port={watched.server.port} user={OFFENDER}"
    for program, *options in (("pgbench", "-iqs3"), ("pg_dump", "-f/dev/null", "--no-sync"), ("pgbench", "-iId")):
        subprocess.run(
            [PROGRAMS / program, *options, login], env={"PGPASSWORD": f"of {OFFENDER}"}, check=True, timeout=99
        )

    assert "ended" not in {action for *_, action in read_overuses(watched.server.folder)}


def test_memory_is_bounded_for_one_session_and_for_several(watched: SharedCluster) -> None:
    """The victim's session survives, so the server did not crash."""
    with watched.log_in(VICTIM) as victim:
        with pytest.raises(psycopg.errors.OutOfMemory):
            watched.query(OFFENDER, "SELECT length(repeat('x', 300 << 20))")
        with accidents.fill_memory(partial(watched.log_in, OFFENDER), 390):
            expect_overuse(watched, "memory", "ended", 60)
        victim.execute("INSERT INTO records VALUES (1)")


@contextmanager
def run_slow_standby(cluster: SharedCluster, bytes_per_second: int) -> Iterator[None]:
    """Act as a synchronous standby that confirms WAL at a limited rate."""
    with closing(psycopg.connect(cluster.conninfo, replication="database", application_name="slow")) as standby:
        [(start,)] = cluster.server.admin("SELECT pg_current_wal_flush_lsn()::text")
        stream = standby.pgconn
        stream.exec_(f"START_REPLICATION PHYSICAL {start}".encode())

        def confirm() -> None:
            size, message = stream.get_copy_data(1)
            time.sleep(max(size / bytes_per_second, 0.002))
            if size <= 0:
                stream.consume_input()
            elif (header := bytes(message[:25])).startswith(b"w"):
                end = struct.unpack("!q", header[1:9])[0] + size - len(header)
                stream.put_copy_data(b"r" + struct.pack("!qqqq?", end, end, end, 0, 0))
                stream.flush()

        try:
            with accidents.repeat_in_threads(confirm, 1, 10**6):
                cluster.server.admin("ALTER SYSTEM SET synchronous_standby_names = slow")
                cluster.server.admin("SELECT pg_reload_conf()")
                yield
        finally:
            cluster.server.admin("ALTER SYSTEM SET synchronous_standby_names = ''")
            cluster.server.admin("SELECT pg_reload_conf()")


def test_import_that_outruns_the_standby_is_ended(watched: SharedCluster) -> None:
    """It writes 20 MB a second, and the standby takes 6. The victim has the older transaction."""
    pace = "pg_sleep_until(now() + n * interval '50ms')"
    rows = f"SELECT repeat('x', 1000), generate_series(1, 1000) FROM generate_series(1, 200) n WHERE {pace} IS NOT NULL"
    with run_slow_standby(watched, 6 << 20), watched.log_in(VICTIM) as victim:
        victim.execute("BEGIN; INSERT INTO records VALUES (1)")
        with accidents.keep_session(f"BEGIN; CREATE TABLE imported AS {rows}", partial(watched.log_in, OFFENDER)):
            expect_overuse(watched, "wal", "ended", 30)
        victim.execute("COMMIT")


def test_exempt_role_is_only_reported(cluster: SharedCluster) -> None:
    """A department cannot exempt itself."""
    exempt = f"ALTER ROLE {OFFENDER} SET govcloud.watch = off"
    with pytest.raises(psycopg.errors.InsufficientPrivilege):
        cluster.query(OFFENDER, exempt)
    cluster.server.admin(exempt)
    try:
        with run_watch(cluster.conninfo, cluster.server.folder), cluster.log_in(OFFENDER) as session:
            session.execute("SELECT pg_advisory_lock(n) FROM generate_series(1, 1500) n")
            expect_overuse(cluster, "locks", "reported")
            session.execute("SELECT pg_advisory_unlock_all()")
    finally:
        cluster.server.admin(f"ALTER ROLE {OFFENDER} RESET govcloud.watch")


def test_storm_of_more_logins_than_the_server_has_slots(watched: SharedCluster) -> None:
    """Pending logins take slots before the role's connection limit applies."""
    with accidents.storm_connections(partial(watched.log_in, OFFENDER), threads=60):
        expect_overuse(watched, "connections", "ended", 30)
        assert wait_until(lambda: can_write(watched), MAX_PAUSE_SECONDS, 0.05)


@pytest.mark.skipif(not shutil.which("pgbouncer"), reason="needs PgBouncer: make tools")
def test_clients_that_fill_the_pooler_are_disconnected(cluster: SharedCluster) -> None:
    """Without the watch they keep the others out. Afterwards the offender can connect again."""
    port, folder = free_port(), cluster.server.folder
    write_pooler_files(cluster, port, NEEDS)
    with (folder / "pgbouncer.ini").open("a") as settings:
        settings.write("max_client_conn = 12\nquery_wait_timeout = 60\n")
    console = f"--pooler=host={folder} port={port} user=pgbouncer"
    with run_pooler(cluster, port), cluster.log_in(VICTIM, port=port) as victim, ExitStack() as leaked:
        for _ in range(11):
            leaked.enter_context(closing(cluster.log_in(OFFENDER, port=port)))
        assert not can_write(cluster, port)

        with run_watch(cluster.conninfo, folder, console, "--pooler-clients=12"):
            expect_overuse(cluster, "connections", "ended")

        assert can_write(cluster, port)
        victim.execute("SELECT 1")
        with cluster.log_in(OFFENDER, port=port) as again:
            again.execute("SELECT 1")


@pytest.mark.parametrize("is_checked", [True, False])
def test_statement_of_a_killed_client_does_not_commit(cluster: SharedCluster, *, is_checked: bool) -> None:
    """With PostgreSQL's default, it does."""
    cluster.query(OFFENDER, "TRUNCATE records")
    with closing(cluster.log_in(OFFENDER)) as session:
        if not is_checked:
            session.execute("SET client_connection_check_interval = 0")
        running = f"SELECT pid FROM pg_stat_activity WHERE pid = {session.info.backend_pid}"
        session.pgconn.send_query(b"INSERT INTO records SELECT 1 FROM pg_sleep(%d)" % (20 if is_checked else 2))
        time.sleep(0.1)

    assert wait_until(lambda: not cluster.server.admin(running), 60, 0.1)
    assert cluster.query(OFFENDER, "SELECT count(*) FROM records") == (0 if is_checked else 1)


def test_idle_timeout_yields_to_the_roles_and_the_services_own(cluster: SharedCluster) -> None:
    """The default returns when the service no longer declares a value."""
    name, declaration = "idle_in_transaction_session_timeout", build_declaration(derive_variables(NEEDS))
    cluster.query(OFFENDER, f"ALTER ROLE {OFFENDER} SET {name} = '1h'")

    for declared, expected in (([name], "0"), ([], "10min")):
        cluster.deploy(declaration | {"parameters": declared})
        assert [cluster.query(role, f"SHOW {name}") for role in (OFFENDER, VICTIM)] == ["1h", expected]
