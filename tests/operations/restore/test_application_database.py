"""Restoring and migrating one application's database in a shared cluster, on real PostgreSQL servers."""

from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from threading import Event

import psycopg
import pytest

from govcloud.errors import OutsideFailed
from operations.maintenance.migrate import MigrationDatabase, copy_snapshot
from operations.restore.plan import plan_changes, plan_rehearsal_load
from playbooks.host.backup import restore_access, restore_check, restore_scratch
from playbooks.host.backup.restore_tables import Server
from playbooks.host.backup.restore_types import (
    PutBack,
)
from playbooks.host.database import patroni_limits
from tests.operations.restore.local_service import OneServer, connect_to_server
from tests.playbooks.host.database.application_databases import (
    SharedCluster,
    build_declaration,
    derive_variables,
    shared_cluster,
)
from tests.playbooks.host.local_calls import build_service

pytestmark = pytest.mark.slow
OWN, OTHER = "roads_own_db", "roads_other_db"
DECLARATION = build_declaration(derive_variables({"own": {}, "other": {}}))
SCHEMA = """
CREATE EXTENSION pg_trgm;
CREATE TABLE cases (id serial PRIMARY KEY, title text, scan oid);
INSERT INTO cases (title, scan) VALUES ('then', lo_from_bytea(0, 'a scan'));
CREATE INDEX ON cases USING gin (title gin_trgm_ops); CREATE MATERIALIZED VIEW titles AS SELECT title FROM cases;
CREATE TABLE hidden AS SELECT 1 AS n; ALTER TABLE hidden ENABLE ROW LEVEL SECURITY, FORCE ROW LEVEL SECURITY;
CREATE TABLE sliced AS SELECT generate_series(1, 5000) AS n; CREATE INDEX ON sliced (n);
REVOKE INSERT ON sliced FROM CURRENT_USER;
CREATE SCHEMA govcloud;
CREATE TABLE govcloud.leases (name text PRIMARY KEY, renewals int); INSERT INTO govcloud.leases VALUES ('run', 0);
CREATE TABLE govcloud.migrations AS SELECT 'v1' AS version;
"""
# A constraint that fails for a superuser, however the loader tried to step down.
REFUSE_SUPERUSER = """
CREATE FUNCTION is_unprivileged() RETURNS bool LANGUAGE sql AS
    'SELECT NOT bool_or(rolsuper) FROM pg_roles WHERE rolname IN (session_user, current_user)';
ALTER TABLE cases ADD CHECK (public.is_unprivileged());
ALTER TABLE IF EXISTS sliced ADD CHECK (n > 1 OR public.is_unprivileged());
"""


def point_tools_at(cluster: SharedCluster, monkeypatch: pytest.MonkeyPatch) -> Server:
    monkeypatch.setenv("PGPORT", str(cluster.server.port))
    monkeypatch.setenv("PGUSER", "postgres")
    monkeypatch.setenv("PATH", str(cluster.server.programs), prepend=":")
    return Server(str(cluster.server.folder))


@pytest.fixture
def cluster(monkeypatch: pytest.MonkeyPatch) -> Iterator[SharedCluster]:
    """Yield a cluster of two applications, in which the database `past` stands for the restored copy of the first."""
    with shared_cluster() as started:
        server = point_tools_at(started, monkeypatch)
        started.deploy(DECLARATION)
        started.query(OWN, SCHEMA + REFUSE_SUPERUSER)
        started.query(OTHER, "CREATE TABLE notes (n int)")
        server.ask("CREATE EXTENSION pageinspect SCHEMA public", OWN)
        server.ask(f"CREATE DATABASE past OWNER {OWN} TEMPLATE {OWN}; REVOKE ALL ON DATABASE past FROM PUBLIC")
        yield started


def put_back(cluster: SharedCluster, table: str = "", *, rehearse: bool = False) -> list[str]:
    server = Server(str(cluster.server.folder))
    then, now = ({OWN: server.tables(name, table)[1]} for name in ("past", OWN))
    change = plan_rehearsal_load(OWN, then[OWN]) if rehearse else plan_changes(then, now, table)[0]
    definition = restore_scratch.define_database(server, "past")
    request = PutBack(**vars(change), stamp="1", keeps_leases=True, definition=definition, sequence_oids={})
    return OneServer(server.socket).copy("past", request)


def renew_lease(cluster: SharedCluster, stop: Event) -> list[int]:
    """Count up in the lease table as an agent would, reconnecting when needed; return the acknowledged values."""
    values: list[int] = []
    while not stop.is_set():
        with suppress(psycopg.OperationalError), cluster.log_in(OWN) as agent:
            while not stop.wait(0.01):
                values += (
                    agent.execute("UPDATE govcloud.leases SET renewals = renewals + 1 RETURNING renewals").fetchone()
                    or ()
                )
    return values


def test_one_database_goes_back_while_leases_and_others_go_on(cluster: SharedCluster) -> None:
    """No lease renewal is lost, the record of migrations goes back, and the application owns what it owned."""
    cluster.query(OWN, "UPDATE cases SET title = 'now'; UPDATE govcloud.migrations SET version = 'v2'")
    cluster.query(OWN, "CREATE TABLE govcloud.jobs AS SELECT 'ran' AS state")
    stop = Event()
    with cluster.log_in(OTHER) as other, ThreadPoolExecutor() as pool:
        other.execute("INSERT INTO notes VALUES (1)")
        renewing = pool.submit(renew_lease, cluster, stop)
        try:
            (kept,) = put_back(cluster)
            stop.wait(0.5)
        finally:
            stop.set()
        assert other.execute("TABLE notes").fetchall() == [(1,)]

    values = renewing.result()
    assert values
    assert values == sorted(set(values))
    assert cluster.query(OWN, "SELECT renewals FROM govcloud.leases") >= values[-1]
    read = "SELECT array[title, version, state, convert_from(lo_get(scan), 'UTF8')]"
    assert cluster.query(OWN, f"{read} FROM cases, govcloud.migrations, govcloud.jobs") == [
        "then",
        "v1",
        "ran",
        "a scan",
    ]
    cluster.query(OWN, "ALTER TABLE cases ADD more int; DROP EXTENSION pg_trgm CASCADE; DROP SCHEMA govcloud CASCADE")
    with pytest.raises(psycopg.errors.InsufficientPrivilege):
        cluster.query(OWN, "DROP EXTENSION pageinspect")
    for database in (OWN, kept):
        with pytest.raises(psycopg.OperationalError, match="permission denied"):
            cluster.log_in(OTHER, database)
    assert cluster.server.admin("SELECT rolname FROM pg_roles WHERE rolname ~ 'loader'") == []
    assert cluster.deploy(DECLARATION) == []


@pytest.mark.parametrize("is_sample", [False, True])
def test_a_postgis_database_comes_back_with_its_own_coordinate_system(
    monkeypatch: pytest.MonkeyPatch, *, is_sample: bool
) -> None:
    """The dump has only that row of the extension's table. The restore test loads a sample of a large database."""
    with shared_cluster() as cluster:
        server = point_tools_at(cluster, monkeypatch)
        cluster.deploy(build_declaration(derive_variables({"own": {"extensions": ["postgis"]}})))
        cluster.query(OWN, "INSERT INTO spatial_ref_sys (srid) VALUES (990001)")
        cluster.query(OWN, "CREATE TABLE plots AS SELECT st_point(1, 2, 990001) AS corner")
        server.ask(f"CREATE DATABASE past OWNER {OWN} TEMPLATE {OWN}; REVOKE ALL ON DATABASE past FROM PUBLIC")
        cluster.query(OWN, "DELETE FROM plots; DELETE FROM spatial_ref_sys WHERE srid = 990001")
        monkeypatch.setattr("operations.restore.plan.REHEARSAL_MAX_BYTES", 1)

        put_back(cluster, rehearse=is_sample)

        read = "SELECT st_astext(corner) FROM plots JOIN spatial_ref_sys ON srid = st_srid(corner)"
        assert cluster.query(OWN, "DELETE FROM spatial_ref_sys WHERE srid = 2000", read) == (
            None if is_sample else "POINT(1 2)"
        )


def test_lease_renewals_alone_are_no_reason_to_restore(cluster: SharedCluster) -> None:
    """A different record of migrations is one."""
    server = Server(str(cluster.server.folder))
    counts = []
    for change in ("UPDATE govcloud.leases SET renewals = 5", "DELETE FROM govcloud.migrations"):
        cluster.query(OWN, change)
        counts.append(len(plan_changes({OWN: server.tables("past")[1]}, {OWN: server.tables(OWN)[1]}, "")))

    assert counts == [0, 1]


@pytest.mark.parametrize("accident", ["UPDATE cases SET title = 'now'", "DROP TABLE cases CASCADE"])
def test_table_is_loaded_without_superuser_rights(cluster: SharedCluster, accident: str) -> None:
    """The application can read the replaced rows."""
    cluster.query(OWN, accident)

    kept = put_back(cluster, "cases")

    assert [cluster.query(OWN, f"SELECT title FROM {name}") for name in ("cases", *kept)] == ["then", "now"][
        : 1 + len(kept)
    ]


def test_rehearsal_runs_no_function_of_an_application_as_superuser(cluster: SharedCluster) -> None:
    """Nor one of any other unprivileged owner. If the owner is a superuser, the same load trips the constraint."""
    put_back(cluster, rehearse=True)
    assert restore_access.APPLICATION_COMMENT == patroni_limits.APPLICATION_COMMENT
    cluster.server.admin(f"COMMENT ON ROLE {OWN} IS NULL")
    put_back(cluster, rehearse=True)
    cluster.server.admin(f"ALTER ROLE {OWN} SUPERUSER")

    with pytest.raises(OutsideFailed, match="check constraint"):
        put_back(cluster, rehearse=True)


def test_backup_check_ignores_an_applications_casts_and_names(cluster: SharedCluster) -> None:
    """The owner's cast of a row to text is not called, and a table name cannot end its quotation."""
    cluster.query(
        OWN,
        "CREATE FUNCTION fail(cases) RETURNS text LANGUAGE plpgsql AS $$BEGIN RAISE 'called'; END$$",
        "CREATE CAST (cases AS text) WITH FUNCTION fail(cases)",
        """CREATE TABLE "it's $name$ TABLE" ()""",
    )
    tables = ["public.cases", '''public."it's $name$ TABLE"''']

    reader = Server(str(cluster.server.folder)).build_reader(OWN)
    script = reader.preamble + restore_check.build_mark_script(reader, tables, "point")
    output = restore_check.query(OWN, script, cluster.server.folder)

    assert {name: rows for name, (rows, _) in restore_check.parse_checksums(output).items()} == dict(
        zip(tables, (1, 0), strict=True)
    )


def test_migrated_database_is_closed_and_then_adopted(cluster: SharedCluster) -> None:
    """The role is created in the target cluster without a login, and the next deployment takes it over."""

    def open_database(at: SharedCluster) -> MigrationDatabase:
        hosts = connect_to_server(str(at.server.folder), PGPORT=str(at.server.port))
        return MigrationDatabase(build_service(hosts), "host", OWN)

    with shared_cluster() as target:
        copy_snapshot(open_database(cluster), open_database(target))
        target.deploy(DECLARATION)
        with pytest.raises(psycopg.OperationalError, match="too many connections for database"):
            target.log_in(OWN)
        target.server.admin(f"ALTER DATABASE {OWN} CONNECTION LIMIT -1")

        assert target.query(OWN, "SELECT title || name FROM cases, govcloud.leases") == "thenrun"
