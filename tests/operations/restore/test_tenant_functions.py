"""No restore runs a department's function as a superuser, on a primary or on a restored copy."""

import re
from collections.abc import Iterator
from datetime import datetime

import pytest

from operations.restore import postgresql
from operations.restore.postgresql_scratch import open_scratch_copy
from playbooks.host.backup import restore_check, restore_import
from playbooks.host.backup.restore_process import start
from playbooks.host.backup.restore_tables import (
    PARALLEL_SCAN,
    SESSION,
    ChecksumTables,
    MarkTables,
    Server,
    checksum_query,
)
from playbooks.host.calls import Failed
from tests.operations.restore.local_service import open_local_service
from tests.operations.restore.test_application_database import DECLARATION, OWN, point_tools_at, put_back
from tests.playbooks.host.database.application_databases import SharedCluster, shared_cluster

pytestmark = pytest.mark.slow
# The function returns to the session's user if it can, and leaves a setting behind.
SCHEMA = """
CREATE FUNCTION reveal() RETURNS int IMMUTABLE LANGUAGE plpgsql AS $$BEGIN
    BEGIN PERFORM set_config('role', 'none', true); EXCEPTION WHEN insufficient_privilege THEN NULL; END;
    IF has_table_privilege('pg_authid', 'SELECT') THEN RAISE 'ran as %', current_user; END IF;
    PERFORM set_config('tenant.was_here', 'yes', false);
    RETURN 1;
END$$;
CREATE DOMAIN amount AS int CHECK (reveal() = 1);
CREATE TABLE indexed (gone int, n int, scan oid, fee amount, body text); ALTER TABLE indexed DROP gone;
INSERT INTO indexed SELECT generate_series(1, 5000);
UPDATE indexed SET scan = lo_from_bytea(0, 'a scan'), body = repeat('王', 500000) WHERE n = 1;
CREATE INDEX ON indexed ((n + reveal()));
ALTER TABLE indexed ENABLE ROW LEVEL SECURITY, FORCE ROW LEVEL SECURITY; CREATE POLICY one ON indexed USING (n = reveal());
CREATE TABLE partial AS SELECT 1 AS n; CREATE INDEX ON partial (n) WHERE n > reveal();
CREATE TABLE measured AS SELECT 1 AS n; CREATE STATISTICS spread ON (n + reveal()) FROM measured;
CREATE TABLE checked (n int CHECK (n >= reveal()), fee amount); INSERT INTO checked VALUES (1);
CREATE TABLE parted (n int) PARTITION BY LIST ((n + reveal())); CREATE TABLE part PARTITION OF parted FOR VALUES IN (2);
INSERT INTO parted VALUES (1);
"""
ROWS = {"indexed": 5000, "partial": 1, "measured": 1, "checked": 1, "part": 1}
EXCLUSION = "ALTER DATABASE {} SET constraint_exclusion = on;"


@pytest.fixture(scope="module")
def cluster() -> Iterator[SharedCluster]:
    with shared_cluster() as started, pytest.MonkeyPatch.context() as patch:
        server = point_tools_at(started, patch)
        started.deploy(DECLARATION)
        started.query(OWN, SCHEMA + EXCLUSION.format(OWN))
        server.ask(f"CREATE DATABASE past OWNER {OWN} TEMPLATE {OWN}; {EXCLUSION.format('past')}")
        yield started


@pytest.fixture
def server(cluster: SharedCluster) -> Server:
    return Server(str(cluster.server.folder))


@pytest.mark.parametrize("table", ROWS)
def test_plain_query_runs_the_function_as_superuser(server: Server, table: str) -> None:
    """This is the negative control. SET ROLE does not help."""
    with pytest.raises(Failed, match="ran as postgres"):
        server.ask(f"SET ROLE {OWN}; SELECT count(*) FROM ONLY public.{table} WHERE n > 0", "past")


def test_every_row_is_counted_without_superuser_rights(server: Server) -> None:
    """The database is closed as in a migration, and its owner may not read one table."""
    server.ask(f"CREATE DATABASE closed OWNER {OWN} TEMPLATE past CONNECTION LIMIT 0; {EXCLUSION.format('closed')}")
    server.ask(f"REVOKE ALL ON public.partial FROM {OWN}", "closed")
    reader, names = server.build_reader("closed"), [f"public.{name}" for name in ROWS]

    compared = server.tables("closed", mark=True)[1]
    checked = server.ask(reader.preamble + restore_check.build_mark_script(reader, names, "point"), "closed")
    imported = server.ask(restore_import.COUNT_ROWS, "closed")

    assert [compared[name]["rows"] for name in names] == [*ROWS.values()]
    assert [rows for rows, _ in restore_check.parse_checksums(checked).values()] == [*ROWS.values()]
    assert sorted(map(int, imported.split()[1::2])) == sorted(ROWS.values())


def test_imported_tables_change_owner_without_running_functions(server: Server) -> None:
    """`app load` hands them over as the superuser."""
    changes = "".join(f"ALTER TABLE public.{name} OWNER TO heir;" for name in ROWS)

    assert not server.ask(f"BEGIN; CREATE ROLE heir; {changes} REASSIGN OWNED BY {OWN} TO heir; ROLLBACK", "past")


@pytest.mark.parametrize("through_view", [False, True])
def test_confined_query_is_parallel_and_leaves_no_setting(server: Server, *, through_view: bool) -> None:
    """A setting such as the search path would redirect the superuser's next statement."""
    reader, name = server.build_reader("past"), "public.indexed"
    query = reader.confine_query(name, checksum_query(name, {}), "jsonb", reads_objects=through_view)
    options = "log_min_duration = 0", "log_nested_statements = on", "log_analyze = on", "log_level = info"
    explain = "LOAD 'auto_explain';" + "".join(f"SET auto_explain.{option};" for option in options)
    script = f"{PARALLEL_SCAN}; SET parallel_setup_cost = 0; {explain} {query}; SHOW tenant.was_here"

    with start(server.psql("past")) as psql:
        output, plans = psql.communicate(SESSION + reader.preamble + script, 120)

    assert re.search("Workers Launched: [1-9]", plans)
    assert output.splitlines()[1:] == [""]


@pytest.mark.parametrize(("table", "is_sample"), [("", True), ("indexed", False), ("", False)])
def test_rows_are_dumped_without_superuser_rights(
    cluster: SharedCluster, monkeypatch: pytest.MonkeyPatch, table: str, *, is_sample: bool
) -> None:
    """A sample, a table's references to large objects, and slices are all read by queries."""
    monkeypatch.setattr("operations.restore.plan.REHEARSAL_MAX_BYTES", 1)
    cluster.query(OWN, "TRUNCATE indexed")

    put_back(cluster, table, rehearse=is_sample)

    assert cluster.query(OWN, "SELECT length(body) FROM indexed") == (None if is_sample else 500000)


@pytest.mark.extended
def test_read_only_copy_of_an_older_backup_is_compared_and_sampled() -> None:
    """The backup has no reader role. Neither has a copy from before the first comparison, which is writable."""
    with open_local_service() as service:
        service.site.sql("CREATE ROLE tenant", "CREATE DATABASE own OWNER tenant", EXCLUSION.format("own"))
        service.query("own", "SET SESSION AUTHORIZATION tenant", SCHEMA)
        service.site.pgbackrest("backup")
        with service.compare("own", service.read_time()) as report:
            assert {table.state for table in report.copies[0].tables} == {"same"}
        at, live = vars(service.hosts.perform("primary", MarkTables("own"))).values()
        source = service.list_backups()["store"], datetime.fromisoformat(at), postgresql._flush_wal(service, "primary")

        with open_scratch_copy(service, "store", *source, pauses=True) as copy:
            restored = service.hosts.perform("store", ChecksumTables("own", copy.socket))
            program = service.site.folder / "bin/restore_scratch.py"
            sample = service.site.run("/usr/bin/python3", program, "dump", copy.socket, "own", "rehearse-sample")

    assert restored["public.indexed"]["rows"] == 5000
    assert [one["checksum"] for one in restored.values()] == [one["checksum"] for one in live.values()]
    assert "\n50\t" in sample
