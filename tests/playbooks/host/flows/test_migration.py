"""The migration of a database between real PostgreSQL databases: one side is open, and it has every row."""

from contextlib import ExitStack, suppress
from dataclasses import replace
from itertools import count
from unittest.mock import Mock

import psycopg
import pytest

from playbooks.host.flows.migration import open_migration
from playbooks.host.flows.objects import CHUNK_BYTES
from playbooks.host.flows.replicator import Replicator
from playbooks.host.flows.rows import TablePair
from playbooks.host.flows.settings import FlowProblem
from tests.playbooks.host.flows.conftest import build_wave, create_database, dump_database

pytestmark = pytest.mark.slow
INSERT = "INSERT INTO visits (scan) VALUES (lo_from_bytea(0, 'scan')) RETURNING id"


class Killed(BaseException):
    """Ends an operation without running its error handlers."""


@pytest.fixture
def target(server):
    return create_database(server, "SELECT")


@pytest.fixture
def flow(source, target):
    """A started migration, whose account at the old server is no superuser."""
    source.run(f"""CREATE TABLE visits (id serial PRIMARY KEY, scan oid) PARTITION BY RANGE (id);
        CREATE TABLE visits_all PARTITION OF visits DEFAULT; CREATE EXTENSION citext;
        CREATE MATERIALIZED VIEW total AS SELECT count(*) FROM people; {INSERT}""")
    spec = build_wave(source, target)
    with open_migration(spec, is_starting=True) as migration:
        assert migration.start_copy()["rows"] == 3
    return spec


def list_open(*databases):
    found = []
    for database in databases:
        with suppress(psycopg.OperationalError), database.connect():
            found.append(database)
    return found


def test_rollback_keeps_rows_sequences_and_large_objects(flow, source, target):
    """A transaction that is open at the cut-over cannot commit afterwards."""
    with open_migration(flow) as migration, source.connect() as late:
        source.run(INSERT)
        late.execute("BEGIN")
        migration.switch_to(migration.new)
        with pytest.raises(psycopg.OperationalError):
            late.execute(f"{INSERT}; COMMIT")
        assert (list_open(source, target), migration.catch_up()) == ([target], "cut-over")
        assert (target.run(INSERT), target.run("TABLE total")) == ([(3,)], [(2,)])
        with pytest.raises(FlowProblem, match="already-cut-over"):
            migration.start_copy()
        migration.switch_to(migration.old)
        source.run(INSERT)
        assert (list_open(source, target), migration.catch_up()) == ([source], "following")
    assert source.run("SELECT id, lo_get(scan) FROM visits ORDER BY 1") == [(n, b"scan") for n in (1, 2, 3, 4)]
    assert source.read("visits") == target.read("visits")


def test_refused_cut_over_leaves_the_old_database_open(flow, source, target, monkeypatch):
    """The table and the prepared transaction appear at the last moment, after the comparison."""
    with open_migration(flow) as migration:
        with source.connect("postgres"), pytest.raises(FlowProblem, match="privileged-client: postgres"):
            migration.switch_to(migration.new)
        for late, problem, undo in (
            ("CREATE TABLE late (id int PRIMARY KEY)", "objects-differ.*public.late", "DROP TABLE late"),
            (f"BEGIN; {INSERT}; PREPARE TRANSACTION 'xa'", "prepared-transaction: xa", "COMMIT PREPARED 'xa'"),
        ):
            monkeypatch.setattr(
                "playbooks.host.flows.gates.DatabaseGate.check_clients", lambda _, late=late: source.run(late)
            )
            with pytest.raises(FlowProblem, match=problem):
                migration.switch_to(migration.new)
            source.run(undo)
            assert list_open(source, target) == [source]
        target.run(f"GRANT CONNECT ON DATABASE {target.name} TO PUBLIC", "postgres")
        with pytest.raises(FlowProblem, match="both-open"):
            migration.catch_up()
        target.run(f"INSERT INTO people VALUES (99); REVOKE CONNECT ON DATABASE {target.name} FROM PUBLIC")
        with pytest.raises(FlowProblem, match=r"target-ahead: public.people \(1\)"):
            migration.catch_up()


def test_death_before_any_commit_leaves_one_writer(flow, source, target, monkeypatch):
    """A cut-over is killed before each write of a record in turn. The agent's next step opens exactly one side."""
    execute, acknowledged, seen = psycopg.Connection.execute, [(1,)], set()
    for fatal in count():
        calls = count()

        def die(connection, query, *args, calls=calls, fatal=fatal, **keys):
            if "INSERT INTO govcloud_flows" in query and next(calls) == fatal:
                raise Killed
            return execute(connection, query, *args, **keys)

        with suppress(Killed), open_migration(flow) as migration, monkeypatch.context() as patch:
            patch.setattr(psycopg.Connection, "execute", die)
            patch.setattr(
                "playbooks.host.flows.gates.DatabaseGate.check_clients",
                lambda _: acknowledged.extend(source.run(INSERT)),
            )
            migration.switch_to(migration.new)
        seen.add(tuple(list_open(source, target)))
        with open_migration(flow) as migration:
            migration.catch_up()
        (writer,) = list_open(source, target)
        acknowledged.extend(writer.run(INSERT))
        assert writer.run("SELECT id FROM visits ORDER BY 1") == acknowledged
        if writer is target:
            break
    assert seen == {(source,), (), (target,)}


def test_switch_is_abandoned_when_its_downtime_is_over(flow, source, target, monkeypatch):
    """The last change waits for a lock that is never released, so only the deadline can end the cut-over."""
    with open_migration(replace(flow, max_downtime_s=2)) as migration, ExitStack() as stack:

        def block(_):
            source.run("INSERT INTO people VALUES (9)")
            blocker = stack.enter_context(target.connect("postgres"))
            blocker.execute("BEGIN; LOCK people IN SHARE MODE")

        monkeypatch.setattr("playbooks.host.flows.gates.DatabaseGate.check_clients", block)
        with pytest.raises(FlowProblem, match="downtime-exceeded") as caught:
            migration.switch_to(migration.new)
        assert list_open(source, target) == [source]
    assert float(caught.value.detail.split()[0]) < 30  # the lock's own timeout is 60 s
    with open_migration(flow) as migration:
        migration.catch_up()
    assert target.read() == source.read()


def test_large_objects_are_copied_in_chunks(flow, source, target):
    """One object ends exactly with a chunk, and the other changes only in its third chunk after the cut-over."""
    source.run(f"SELECT lo_put(lo_create(7), {CHUNK_BYTES - 1}, 'x'), lo_put(lo_create(8), {2 * CHUNK_BYTES}, 'x')")
    with open_migration(flow) as migration:
        migration.switch_to(migration.new)
        target.run(f"SELECT lo_put(8, {2 * CHUNK_BYTES}, 'y'), lo_create(9)")
        migration.switch_to(migration.old)
    objects = "SELECT oid, md5(lo_get(oid)) FROM pg_largeobject_metadata ORDER BY 1"
    assert source.run(objects) == target.run(objects, "postgres")
    assert source.run(f"SELECT lo_get(8, {2 * CHUNK_BYTES}, 9)") == [(b"y",)]


@pytest.mark.parametrize(
    "change",
    [
        "UPDATE visits SET id = 5; TRUNCATE visits; INSERT INTO visits VALUES (6)",
        "CREATE TABLE added (id int PRIMARY KEY); INSERT INTO added VALUES (1)",
    ],
)
def test_first_copy_survives_a_change_to_the_tables(source, target, monkeypatch, change):
    """The change commits after the first table was copied. That table is not copied again."""
    source.run("CREATE TABLE visits (id int PRIMARY KEY); INSERT INTO visits VALUES (1)")
    fill, filled = TablePair.fill_target, []

    def fill_and_change(pair):
        found = fill(pair)
        source.run(f"SET lock_timeout = '5s'; {change}; LOCK people" if not filled else "SELECT")
        filled.append(pair.table.quoted_name)
        return found

    monkeypatch.setattr(TablePair, "fill_target", fill_and_change)
    with open_migration(build_wave(source, target), is_starting=True) as migration:
        migration.start_copy()
        migration.old.outflow.apply_changes()
        migration.switch_to(migration.new)
    assert filled.count("public.people") == 1
    assert dump_database(source) == dump_database(target)


def test_interrupted_first_copy_is_reported_and_continued(source, target, monkeypatch):
    """Until then, neither the agent nor a cut-over takes the copy for complete."""
    flow = build_wave(source, target)
    with open_migration(flow, is_starting=True) as migration, monkeypatch.context() as patch:
        patch.setattr(Replicator, "record_start", Mock(side_effect=Killed))
        with pytest.raises(Killed):
            migration.start_copy()
    source.run("DELETE FROM people WHERE id = 1")
    with open_migration(flow) as migration:
        for action in (migration.catch_up, lambda: migration.switch_to(migration.new)):
            with pytest.raises(FlowProblem, match="start-unfinished"):
                action()
        migration.start_copy()
        migration.switch_to(migration.new)
    assert dump_database(source) == dump_database(target)


@pytest.mark.parametrize(("encoding", "address"), [("SQL_ASCII", "泉州市丰泽区东海街道"), ("EUC_CN", "王喆")])
def test_row_that_the_old_database_cannot_store_blocks_the_rollback(server, encoding, address):
    """It is not cut off, and the reverse flow continues by itself once the row is corrected."""
    schema = "CREATE TABLE 居民 (id int PRIMARY KEY, address varchar(12)); INSERT INTO 居民 VALUES (1, '泉州')"
    source = create_database(server, schema, f"TEMPLATE template0 ENCODING '{encoding}' LOCALE 'C'")
    pinyin = "TEMPLATE template0 LOCALE_PROVIDER icu ICU_LOCALE 'zh'"  # the order of GB 2312
    target = create_database(server, "SELECT", pinyin if encoding == "EUC_CN" else "")
    with open_migration(build_wave(source, target), is_starting=True) as migration:
        assert ("encoding-narrower", encoding) in migration.start_copy()["warnings"]
        migration.switch_to(migration.new)
        target.run(f"INSERT INTO 居民 VALUES (2, '{address}')")
        for action in (migration.catch_up, lambda: migration.switch_to(migration.old)):
            with pytest.raises(FlowProblem, match=r"rows-refused: public.\"?居民"):
                action()
        assert target.run("SELECT address FROM 居民 WHERE id = 2") == [(address,)]
        target.run("UPDATE 居民 SET address = '东海' WHERE id = 2")
        migration.switch_to(migration.old)
    assert source.run("SELECT address FROM 居民 ORDER BY id") == [("泉州",), ("东海",)]
