"""A real PostgreSQL on loopback with the logging and timeout parameters of the role patroni."""

import time
from collections.abc import Iterator
from contextlib import closing

import psycopg
import pytest

from playbooks.controller.host_package import build_host_package
from tests.playbooks.host.database.database_host import (
    SETTINGS,
    Instance,
    check_as_postgres,
    relocated_programs,
    run_as_postgres,
    wait_for,
)
from tests.playbooks.role_rendering import ROLES, read_role
from tests.ports import free_port

pytestmark = pytest.mark.slow
VARS = read_role("patroni", "vars")


@pytest.fixture(scope="module")
def server() -> Iterator[Instance]:
    with relocated_programs() as root:
        server = Instance(root, root / "main", free_port())
        check_as_postgres("initdb", "-D", server.data, "-U", "postgres", "-A", "trust", "-E", "UTF8", "-N")
        server.configure(f"{SETTINGS}listen_addresses = '127.0.0.1'")
        for name, value in VARS["patroni_managed"]["postgresql"]["parameters"].items():
            if name.startswith(("log_", "tcp_", "wal_sender_")):
                server.configure(f"{name} = '{value}'")
        try:
            server.start()
            yield server
        finally:
            server.stop("immediate")


def connect(server: Instance, options: str = "") -> psycopg.Connection:
    return psycopg.connect(server.conninfo, host="127.0.0.1", options=options, autocommit=True)


@pytest.mark.parametrize(
    "default",
    ["", "-c log_error_verbosity=default", "-c log_min_error_statement=error"],
)
def test_rejected_row_is_logged_only_with_a_postgresql_default(server: Instance, default: str) -> None:
    """The error itself is always logged."""
    log = server.root / f"{server.port}.log"
    start = len(log.read_text())
    with connect(server, default) as connection:
        connection.execute("CREATE TEMP TABLE people (name text UNIQUE)")
        with pytest.raises(psycopg.errors.UniqueViolation):
            connection.execute("INSERT INTO people VALUES ('Zhang San'), ('Zhang San')")

    logged = log.read_text()[start:]
    assert "people_name_key" in logged
    assert ("Zhang San" in logged) == bool(default)


@pytest.mark.parametrize("default", ["", "-c log_parameter_max_length=-1"])
def test_bound_value_is_logged_only_with_the_postgresql_default(server: Instance, default: str) -> None:
    """A DBA can log slow statements in detail without logging their parameters."""
    log = server.root / f"{server.port}.log"
    start = len(log.read_text())
    with connect(server, f"-c log_min_duration_statement=0 -c log_error_verbosity=default {default}") as connection:
        connection.execute("SELECT %s", ["Li Si"])

    assert ("Li Si" in log.read_text()[start:]) == bool(default)


def test_reader_that_pauses_gets_all_rows(server: Instance) -> None:
    """The pause lasts until a later reader with a 5 s tcp_user_timeout has been disconnected."""
    query = b"SELECT repeat('x', 1000) FROM generate_series(1, 40000)"
    with closing(connect(server)) as reader, closing(connect(server, "-c tcp_user_timeout=5000")) as control:
        reader.pgconn.send_query(query)
        activity = "SELECT FROM pg_stat_clear_snapshot(), pg_stat_get_activity({})".format
        wait_for(server, f"EXISTS ({activity(reader.info.backend_pid)} WHERE wait_event = 'ClientWrite')")
        time.sleep(0.5)  # so that the same timeout would end the reader first
        control.pgconn.send_query(query)
        wait_for(server, f"NOT EXISTS ({activity(control.info.backend_pid)})")

        result = reader.pgconn.get_result()

    assert result is not None
    assert result.ntuples == 40000


def test_base_backup_has_its_own_sender_timeout(server: Instance) -> None:
    """The wrapper runs psql in place of pg_basebackup, to show what its replication connection gets."""
    wrapper = build_host_package()["patroni_basebackup"]
    show = ["-XAt", "-d", f"{server.conninfo} replication=true", "-c", "SHOW wal_sender_timeout"]

    assert run_as_postgres("psql", *show).stdout == "5s\n"
    assert run_as_postgres("sh", "-c", wrapper.replace("pg_basebackup", "psql"), "sh", *show).stdout == "10min\n"
    assert (
        "pg_basebackup: {{ patroni_tools }}/patroni_basebackup"
        in (ROLES / "patroni/templates/patroni.yml.j2").read_text()
    )
