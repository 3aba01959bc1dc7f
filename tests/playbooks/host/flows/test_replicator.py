"""Data flows between real PostgreSQL servers: every row arrives, or the flow says why not."""

from concurrent.futures import ThreadPoolExecutor
from dataclasses import replace
from threading import Event

import psycopg
import pytest

from playbooks.host.flows import settings
from playbooks.host.flows.agent import drop_unused_slots
from playbooks.host.flows.replicator import open_replicator
from playbooks.host.flows.rows import TablePair
from playbooks.host.flows.settings import FlowProblem
from playbooks.host.flows.slots import FlowSlot
from tests.playbooks.host.database.database_host import replicated_pair, wait_for
from tests.playbooks.host.flows.conftest import LOGICAL, PEOPLE, build_flow, create_database

pytestmark = pytest.mark.slow
BYPASS = "SET session_replication_role = replica;"
LARGE = "(SELECT string_agg(md5(n::text), '') FROM generate_series(1, 500) n)"


def catch_up(source, target, **keys):
    with open_replicator(build_flow(source, target, **keys)) as replicator:
        replicator.catch_up()


def test_stream_carries_every_kind_of_change(server, monkeypatch):
    """Large values, changed keys, identity columns and duplicate rows arrive in batches, without a resynchronisation."""
    schema = f"""{PEOPLE}; CREATE TABLE "odd %s" ("a""b" json, at timestamptz, n float8[], raw bytea, code char(3));
        ALTER TABLE "odd %s" REPLICA IDENTITY FULL;
        CREATE TABLE cases (id int GENERATED ALWAYS AS IDENTITY PRIMARY KEY, twice int GENERATED ALWAYS AS (id * 2) STORED,
            person int REFERENCES people ON UPDATE CASCADE, note text)"""
    source, target = create_database(server, schema), create_database(server, schema)
    for module in ("slots", "replicator"):
        monkeypatch.setattr(f"playbooks.host.flows.{module}.BATCH_MESSAGES", 9)
    monkeypatch.setattr("playbooks.host.flows.changes.COMMIT_MESSAGES", 2)
    with open_replicator(build_flow(source, target)) as replicator:
        replicator.catch_up()
        for statement in (
            "INSERT INTO people VALUES (1); TRUNCATE people CASCADE",
            f"INSERT INTO people VALUES (1, '晋江', {LARGE}), (2, NULL, ''), (3, E'\\\\\\n''', NULL)",
            f"INSERT INTO cases (person, note) VALUES (1, {LARGE})",
            "UPDATE people SET id = 9 WHERE id = 1; DELETE FROM people WHERE id = 2; UPDATE cases SET id = DEFAULT",
            """INSERT INTO "odd %s" SELECT '{ }', now(), '{0.1,NaN}', '\\x00ff', 'a' FROM generate_series(1, 3)""",
            """DELETE FROM "odd %s" WHERE ctid = '(0,1)'; UPDATE "odd %s" SET n = NULL WHERE ctid = '(0,2)'""",
        ):
            source.run(statement)
        replicator.apply_changes()
    assert f'decoding for slot "{replicator.slot.name}"' not in (server.root / f"{server.port}.log").read_text(
        errors="replace"
    )
    for table in ("people", "cases", '"odd %s"'):
        assert target.read(table) == source.read(table) != []


def test_filter_delivers_only_its_own_rows(source, target):
    """Rows enter and leave the filter. A narrower filter deletes nothing by itself."""
    where = {"county": ["a", "x') OR ('1'='1"]}
    with pytest.raises(FlowProblem, match=r"filter-outside-key: public\.people"):
        catch_up(source, target, where=where)
    source.run("UPDATE people SET note = 'n'; ALTER TABLE people REPLICA IDENTITY FULL")
    catch_up(source, target, where=where)
    assert target.read() == [("(1,a,n)",)]
    source.run("UPDATE people SET county = translate(county, 'ab', 'ba'); INSERT INTO people VALUES (3, 'c')")
    catch_up(source, target, where=where)
    assert target.read() == [("(2,a,n)",)]
    with pytest.raises(FlowProblem, match="target-ahead"):
        catch_up(source, target, where={"county": ["c"]})


def test_gap_in_the_stream_is_repaired(source, target):
    """After each of these events, reading on from the slot would leave the target wrong."""
    slot = build_flow(source, target).slot
    catch_up(source, target)
    for event in (
        f"SELECT pg_drop_replication_slot('{slot}'), pg_create_logical_replication_slot('{slot}', 'pgoutput')",
        f"SELECT pg_replication_slot_advance('{slot}', pg_current_wal_lsn())",
        f"ALTER PUBLICATION {slot} DROP TABLE people; DELETE FROM people WHERE id = 2; ALTER PUBLICATION {slot} ADD TABLE people",
        "ALTER TABLE people ALTER note TYPE text USING upper(note)",
        "TRUNCATE people; INSERT INTO people VALUES (7)",
    ):
        source.run("UPDATE people SET note = note || 'x'")
        source.run(event, "postgres")
        catch_up(source, target)
        assert target.read() == source.read(), event


def test_unsuitable_table_is_named_and_stays_writable(source, target):
    """The flow continues by itself once the cause is removed."""
    catch_up(source, target)
    for change, problem, side, fix in (
        ("ALTER TABLE people ADD age int DEFAULT 7", "columns-differ: public.people.age", target, "ALTER TABLE people ADD age int"),
        ("ALTER TABLE people DROP CONSTRAINT people_pkey", "key-missing", source, "ALTER TABLE people ADD PRIMARY KEY (id)"),
        ("CREATE UNLOGGED TABLE cache (id int PRIMARY KEY)", "table-unlogged: public.cache", source, "DROP TABLE cache"),
    ):  # fmt: skip
        source.run(change)
        with pytest.raises(FlowProblem, match=problem):
            catch_up(source, target)
        source.run("UPDATE people SET note = note || 'x'")
        side.run(fix)
        catch_up(source, target)
        assert target.read() == source.read()


def test_resynchronisation_saves_the_rows_that_it_replaces(source, target):
    """Someone has bypassed the guard, and then the slot is lost. Rows that come back unchanged are not saved."""
    source.run("INSERT INTO people SELECT generate_series(10, 20000)")
    catch_up(source, target)
    target.run(
        f"{BYPASS} INSERT INTO people SELECT -generate_series(1, 50); UPDATE people SET note = '本地' WHERE id = 1",
        "postgres",
    )
    own = sorted({*target.read()} - {*source.read()})
    source.run(f"SELECT pg_drop_replication_slot('{build_flow(source, target).slot}')", "postgres")

    catch_up(source, target)

    assert (target.read(), len(own)) == (source.read(), 51)
    saved = "SELECT old_row::people::text FROM govcloud_flows.replaced_rows WHERE table_name = 'public.people'"
    assert sorted(target.run(saved)) == own


def test_target_is_read_only_while_its_flow_runs(server):
    """That includes writes through a partitioned table. A removed flow leaves its tables writable."""
    schema = (
        f"{PEOPLE} PARTITION BY RANGE (id); CREATE TABLE part PARTITION OF people DEFAULT; CREATE TABLE own (id int)"
    )
    source, target = (create_database(server, schema) for _ in range(2))
    source.run("INSERT INTO people VALUES (1)")
    catch_up(source, target, tables=["public.people"])
    writes = ("INSERT INTO people VALUES (2)", "UPDATE people SET note = 'x'", "DELETE FROM part", "TRUNCATE people")

    for write in writes:
        with pytest.raises(psycopg.errors.ReadOnlySqlTransaction, match="data flow"):
            target.run(write)
    target.run("INSERT INTO own VALUES (1)")

    target.run("UPDATE govcloud_flows.records SET value = value || '{\"heartbeat\": 1}' WHERE value ? 'heartbeat'")
    for write in writes:
        target.run(write)


def test_write_at_the_target_stops_the_flow(source, target):
    """A comparison finds it, and so does a change that no longer fits."""
    with open_replicator(build_flow(source, target)) as replicator:
        replicator.catch_up()
        target.run(f"{BYPASS} UPDATE people SET note = 'local' WHERE id = 1", "postgres")
        for action in (replicator.compare_tables, replicator.catch_up):
            with pytest.raises(FlowProblem, match=r"rows-differ: public.people \(1\)"):
                action()
        found = replicator.resynchronise(overwrite=True)["public.people"]
        assert (found.rows, found.missing, found.extra, target.read()) == (2, 1, 1, source.read())
        target.run(f"{BYPASS} DELETE FROM people WHERE id = 1", "postgres")
        source.run("UPDATE people SET note = 'new'")
        with pytest.raises(FlowProblem, match="rows-differ"):
            replicator.catch_up()


def test_comparison_is_exact_under_writes(source, target, monkeypatch):
    """The slot is never advanced here, as after a crash, so old transactions are offered again at each step."""
    monkeypatch.setattr(FlowSlot, "advance_to", lambda *_: None)
    stop = Event()

    def write():
        with source.connect() as connection:
            while not stop.wait(0.002):
                connection.execute("INSERT INTO people SELECT max(id) + 1 FROM people")

    with ThreadPoolExecutor() as pool, open_replicator(build_flow(source, target)) as replicator:
        pool.submit(write)
        try:
            counts = [replicator.compare_tables()["public.people"].rows for _ in range(4)]
        finally:
            stop.set()
    assert counts[0] < counts[-1] == len(target.read())


def test_trigger_at_the_target_is_no_superuser(source, target):
    """Leaving the owner's role gains nothing either."""
    target.run("""CREATE FUNCTION rights() RETURNS trigger LANGUAGE plpgsql AS $$BEGIN SET LOCAL ROLE NONE;
        NEW.note = (SELECT rolsuper OR rolreplication FROM pg_roles WHERE rolname = current_user); RETURN NEW; END$$;
        CREATE TRIGGER rights BEFORE INSERT ON people FOR EACH ROW EXECUTE FUNCTION rights();
        ALTER TABLE people ENABLE ALWAYS TRIGGER rights""")
    catch_up(source, target)
    assert target.run("SELECT DISTINCT note FROM people") == [("false",)]


def test_promotion_of_a_lagging_standby_loses_nothing_silently(server):
    """One flow loses commits at its source, one at its target, and one is held back by its synchronous standby."""
    with replicated_pair(LOGICAL) as (primary, standby), ThreadPoolExecutor() as pool:
        lossy, held, behind = (create_database(primary) for _ in range(3))
        ahead, waiting, upstream = (create_database(server) for _ in range(3))
        for pair in ((lossy, ahead), (held, waiting), (upstream, behind)):
            pair[0].run("INSERT INTO people VALUES (1)")
            catch_up(*pair)
        held.run("UPDATE people SET note = 'acknowledged'")
        wait_for(standby, f"pg_last_wal_replay_lsn() >= '{primary.query('SELECT pg_current_wal_lsn()')}'")
        standby.stop()
        for database in (lossy, held, upstream):
            database.run("INSERT INTO people VALUES (2)")
        catch_up(lossy, ahead)
        catch_up(upstream, behind)
        primary.stop()
        primary.configure("synchronous_standby_names = 'absent'")
        primary.start()
        step = pool.submit(catch_up, held, waiting)
        try:
            wait_for(primary, "SELECT bool_or(wait_event = 'SyncRep') FROM pg_stat_clear_snapshot(), pg_stat_activity")
        finally:
            primary.stop("immediate")
        assert isinstance(step.exception(), psycopg.OperationalError)
        standby.start()
        standby.query("SELECT pg_promote()")
        lossy, held, behind = (replace(one, server=standby) for one in (lossy, held, behind))

        catch_up(held, waiting)
        catch_up(upstream, behind)
        for _ in range(2):
            with pytest.raises(FlowProblem, match=r"target-ahead: public.people \(1\)"):
                catch_up(lossy, ahead)
        assert waiting.read() == [("(1,,acknowledged)",)]
        assert ahead.read() == behind.read() == [("(1,,)",), ("(2,,)",)]


def test_absent_target_retains_limited_wal(server, source, target):
    """The slot is invalidated, the target still catches up, and a removed flow leaves nothing at its source."""
    slot = f"SELECT wal_status FROM pg_replication_slots WHERE database = '{source.name}'"
    server.query("ALTER SYSTEM SET max_slot_wal_keep_size = '16MB'", "SELECT pg_reload_conf()")
    catch_up(source, target)
    for _ in range(4):
        source.run("UPDATE people SET note = note || 'x'")
        server.query("SELECT pg_switch_wal()", "CHECKPOINT")
    server.query("ALTER SYSTEM RESET max_slot_wal_keep_size", "SELECT pg_reload_conf()")
    assert server.query(slot) == "lost"
    catch_up(source, target)
    assert target.read() == source.read()
    with source.connect("postgres") as connection:
        drop_unused_slots(connection, (), is_primary=True)
    assert (server.query(slot), source.read("pg_publication")) == (None, [])


def test_partitioned_table_brings_its_later_partitions(server):
    """The flow names only the parent."""
    schema = """CREATE TABLE t (id int PRIMARY KEY) PARTITION BY LIST (id); CREATE TABLE other (id int PRIMARY KEY);
        CREATE TABLE t_1 PARTITION OF t FOR VALUES IN (1)"""
    source, target = create_database(server, schema), create_database(server, schema)
    catch_up(source, target, tables=["public.t"])
    for side in (source, target):
        side.run("CREATE TABLE t_2 PARTITION OF t FOR VALUES IN (2)")
    source.run("INSERT INTO t VALUES (1), (2); INSERT INTO other VALUES (1)")
    catch_up(source, target, tables=["public.t"])
    assert (target.read("t"), target.read("other")) == ([("(1)",), ("(2)",)], [])


def test_transaction_that_blocks_a_new_slot_is_named(server, source, target, monkeypatch):
    """It is in another database of the source's server."""
    monkeypatch.setattr(settings, "SESSION", settings.SESSION.replace("lock_timeout=60s", "lock_timeout=1s"))
    with create_database(server).connect() as other:
        other.execute("BEGIN; INSERT INTO people VALUES (1)")
        with pytest.raises(FlowProblem, match=f"transaction-open: process {other.info.backend_pid} "):
            catch_up(source, target)


def test_truncation_during_a_comparison_does_not_stop_the_flow(source, target, monkeypatch):
    """The table looks empty in the comparison's snapshot, while the target still has its rows."""
    compare = TablePair.compare_rows

    def truncate_and_compare(pair):
        source.run("TRUNCATE people; INSERT INTO people VALUES (7)")
        return compare(pair)

    with open_replicator(build_flow(source, target)) as replicator:
        replicator.catch_up()
        monkeypatch.setattr(TablePair, "compare_rows", truncate_and_compare)
        replicator.compare_tables()
        replicator.apply_changes()
    assert target.read() == [("(7,,)",)]
