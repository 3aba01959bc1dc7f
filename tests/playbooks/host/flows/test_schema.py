"""A cut-over passes only if the two databases have the same definitions and give the same answers."""

from contextlib import contextmanager
from dataclasses import replace

import pytest

from playbooks.host.flows.migration import open_migration
from playbooks.host.flows.settings import FlowProblem
from tests.playbooks.host.flows.conftest import build_wave, create_database, dump_database

pytestmark = pytest.mark.slow
SCHEMA = """
CREATE TABLE fees (id serial PRIMARY KEY, net numeric, tax numeric GENERATED ALWAYS AS (net * 0.17) STORED,
    kind varchar(9) DEFAULT 'a' CHECK (kind IN ('a', 'b')));
INSERT INTO fees (net) VALUES (100);
CREATE FUNCTION rate() RETURNS numeric RETURN 0.17;
CREATE VIEW large AS SELECT id FROM fees WHERE kind IN ('a', 'b');
CREATE VIEW grouped AS SELECT id, net FROM fees GROUP BY id;
CREATE TABLE log (id int, year int) PARTITION BY LIST (year);
CREATE TABLE log_2025 PARTITION OF log (PRIMARY KEY (id)) FOR VALUES IN (2025);
CREATE TABLE log_2026 (id int PRIMARY KEY, year int)
"""
FORGET_NEW_RECORDS = "DELETE FROM govcloud_flows.records WHERE name ~ 'first copy|equivalent|rewritten'"
CHANGES = {
    "log_2026": "ALTER TABLE log ATTACH PARTITION log_2026 FOR VALUES IN (2026)",
    "pgcrypto": "CREATE EXTENSION pgcrypto",
    "code": "CREATE DOMAIN code AS text",
    "archive": "CREATE SCHEMA archive",
    "keep": "CREATE RULE keep AS ON DELETE TO log_2026 DO INSTEAD NOTHING",
    "rate": "CREATE OR REPLACE FUNCTION rate() RETURNS numeric RETURN 0.13",
    "fees_id_seq": "ALTER SEQUENCE fees_id_seq INCREMENT 50",
    "large": "CREATE OR REPLACE VIEW large AS SELECT id FROM fees WHERE kind IN ('a', 'c')",
    "row security": "ALTER TABLE fees ENABLE ROW LEVEL SECURITY",
    "table public.fees": "ALTER TABLE fees DROP tax, ADD tax numeric GENERATED ALWAYS AS (net * 0.13) STORED",
}


@pytest.fixture
def target(server):
    return create_database(server, "SELECT")


@contextmanager
def start(source, target):
    with open_migration(build_wave(source, target), is_starting=True) as migration:
        migration.start_copy()
        yield migration


def test_each_changed_definition_is_named_until_both_ends_have_it(server, target):
    """The control is a CHECK and a view with IN, which are printed differently after they have been copied."""
    source = create_database(server, SCHEMA)
    with start(source, target) as migration:
        assert dump_database(source) != dump_database(target)
        migration.schemas.require_equal()
        for name, change in list(CHANGES.items())[:-1]:
            source.run(change)
            with pytest.raises(FlowProblem, match=f"objects-differ: .*{name}"):
                migration.schemas.require_equal()
            target.run(f"SET ROLE {target.name}; {change}", "postgres")
        migration.switch_to(migration.new)
        name, change = list(CHANGES.items())[-1]
        target.run(change)
        with pytest.raises(FlowProblem, match=f"objects-differ: {name}"):
            migration.switch_to(migration.old)
        with pytest.raises(FlowProblem, match=r"rows-differ: public\.fees"):
            migration.new.outflow.compare_tables()


def test_wave_of_an_earlier_release_can_be_rolled_back(server, target):
    """Its databases have only the records of format 1. A missing object is still refused."""
    source = create_database(server, SCHEMA)
    with start(source, target) as migration:
        migration.switch_to(migration.new)
        for side in (source, target):
            side.run(f"SET transaction_read_only = off; {FORGET_NEW_RECORDS}", "postgres")
        target.run("INSERT INTO fees (net) VALUES (1); CREATE INDEX late ON fees (net)")
        with pytest.raises(FlowProblem, match=r"objects-differ: index public\.late$"):
            migration.switch_to(migration.old)
        target.run("DROP INDEX late")
        migration.switch_to(migration.old)
    assert source.read("fees") == target.read("fees")


def test_repeated_start_copies_new_objects(source, target):
    """The new database gets statistics before it opens, also for a partitioned table."""
    with start(source, target) as migration:
        source.run("""CREATE TABLE log (id int PRIMARY KEY) PARTITION BY RANGE (id);
            CREATE TABLE log_all PARTITION OF log DEFAULT; INSERT INTO log VALUES (1); CREATE INDEX ON people (note)""")
        migration.start_copy()
        migration.switch_to(migration.new)
    assert dump_database(source) == dump_database(target)
    assert target.run("SELECT count(*) FROM pg_stats WHERE tablename = 'log'") == [(1,)]


@pytest.mark.parametrize("scope", ["DATABASE", "ROLE"])
def test_results_are_those_of_the_application_time_zone(server, target, scope):
    """The function is wrongly declared IMMUTABLE, as is common, and another one has an unqualified call."""
    source = create_database(server, "SELECT")
    source.run(f"ALTER {scope} {source.name} SET timezone = 'Asia/Shanghai'")
    source.run("""CREATE FUNCTION local_day(timestamptz) RETURNS date IMMUTABLE LANGUAGE sql AS 'SELECT $1::date';
        CREATE FUNCTION is_dated(timestamptz) RETURNS bool LANGUAGE plpgsql AS 'BEGIN RETURN isfinite(local_day($1)); END';
        CREATE TABLE pay (id int PRIMARY KEY, at timestamptz CHECK (is_dated(at)),
            day date GENERATED ALWAYS AS (local_day(at)) STORED);
        CREATE INDEX ON pay (local_day(at)); INSERT INTO pay VALUES (1, '2026-01-01 07:00+08');
        CREATE MATERIALIZED VIEW yearly AS SELECT extract(year FROM at)::int, count(*) FROM pay GROUP BY 1""")
    answers = """SELECT count(*), (SELECT min(day)::text FROM pay), (SELECT string_agg(y::text, '') FROM yearly y)
        FROM pay WHERE local_day(at) = '2026-01-01'"""
    with start(source, target) as migration:
        for number, (writer, reader, side) in enumerate(
            [(source, target, migration.new), (target, source, migration.old)], 2
        ):
            writer.run(f"INSERT INTO pay VALUES ({number}, '2026-01-01 06:00+08')")
            migration.switch_to(side)
            with reader.connect() as session:
                session.execute("SET enable_seqscan = off")
                assert session.execute(answers).fetchall() == [(number, "2026-01-01", f"(2026,{number})")]


def test_extensions_and_invalid_checks_are_migrated(server, target):
    """PostGIS was installed beforehand in its own schema. A coordinate system that a user added is not overlooked."""
    source = create_database(server, "CREATE EXTENSION ltree; CREATE EXTENSION citext")
    for side in (source, target):
        side.run(
            "CREATE SCHEMA gis; GRANT USAGE ON SCHEMA gis TO PUBLIC; CREATE EXTENSION postgis SCHEMA gis", "postgres"
        )
    source.run("""CREATE TABLE plots (path ltree, owner citext, area gis.geometry(Point, 4490), age int, PRIMARY KEY (path, owner));
        CREATE INDEX ON plots USING gist (area); INSERT INTO plots VALUES ('a.b', 'Li', 'SRID=4490;POINT(118 24)', -1);
        ALTER TABLE plots ADD CHECK (age >= 0) NOT VALID""")
    own_system = "INSERT INTO gis.spatial_ref_sys VALUES (990001, 'local')"
    with start(source, target) as migration:
        source.run(
            "INSERT INTO plots VALUES ('c', 'Wu', 'SRID=4490;POINT(1 2)', 1); UPDATE plots SET age = 2 WHERE age = 1"
        )
        source.run(own_system, "postgres")
        with pytest.raises(FlowProblem, match=r"objects-differ: the rows of gis\.spatial_ref_sys"):
            migration.switch_to(migration.new)
        target.run(own_system, "postgres")
        migration.switch_to(migration.new)
        assert dump_database(source) == dump_database(target)
        target.run("UPDATE plots SET area = gis.ST_Translate(area, 0.1, 0.1) WHERE owner = 'wu'")
        migration.switch_to(migration.old)
    assert dump_database(source) == dump_database(target)


def test_all_obstacles_are_reported_before_anything_is_copied(server, target):
    """The new database stays open and empty. Policies that bind no role are no obstacle."""
    schema = r"""CREATE UNLOGGED TABLE cache (id int PRIMARY KEY); CREATE TABLE keyless (id int);
        CREATE TABLE names (v text PRIMARY KEY); INSERT INTO names VALUES (E'\xd5\xc5\xc8\xfd');
        CREATE TABLE cases (id int PRIMARY KEY); ALTER TABLE cases ENABLE ROW LEVEL SECURITY, FORCE ROW LEVEL SECURITY"""
    source = create_database(server, "SELECT", "TEMPLATE template0 ENCODING 'SQL_ASCII' LOCALE 'C'")
    source.run(schema)
    source.run("CREATE EXTENSION dblink; SELECT lo_create(5)", "postgres")
    with open_migration(build_wave(source, target), is_starting=True) as migration:
        with pytest.raises(FlowProblem) as caught:
            migration.start_copy()
        assert {one.code: one.detail for one in (caught.value, *caught.value.others)} == {
            "table-unlogged": "public.cache",
            "key-missing": "public.keyless",
            "extension-missing": "dblink",
            "row-security-forced": "public.cases",
            "not-owner": "large objects of postgres",
            "text-not-utf8": "public.names",
        }
        assert target.run("SELECT to_regclass('cases')") == [(None,)]
        source.run("DROP TABLE cache, keyless, names; DROP EXTENSION dblink; SELECT lo_unlink(5)", "postgres")
        source.run("ALTER TABLE cases NO FORCE ROW LEVEL SECURITY")
        migration.start_copy()


def test_wave_that_would_change_results_is_refused(server, target):
    """A role that policies bind is also found if it gets its privileges after the start."""
    source = create_database(server, "SELECT", "TEMPLATE template0 LOCALE_PROVIDER icu ICU_LOCALE 'zh-CN'")
    source.run(f"""ALTER DATABASE {source.name} SET timezone = 'PRC'; CREATE SCHEMA {source.name};
        CREATE TABLE cases (id int PRIMARY KEY); ALTER TABLE cases ENABLE ROW LEVEL SECURITY;
        CREATE VIEW mine AS SELECT CURRENT_USER; CREATE UNLOGGED SEQUENCE numbers""")
    source.run(f"CREATE ROLE web_{source.name} LOGIN", "postgres")
    wave = replace(build_wave(source, target), time_zone="UTC")
    with open_migration(wave, is_starting=True) as migration, pytest.raises(FlowProblem) as caught:
        migration.start_copy()
    assert {one.code: one.detail for one in (caught.value, *caught.value.others)} == {
        "collation-differs": "`collation: icu:zh-CN`",
        "time-zone-differs": "`time_zone: PRC`",
        "role-name-used": f"{source.name}.mine",
        "sequence-unlogged": f"{source.name}.numbers",
    }

    source.run("DROP VIEW mine; ALTER SEQUENCE numbers SET LOGGED")
    target = create_database(server, "SELECT", "TEMPLATE template0 LOCALE_PROVIDER icu ICU_LOCALE 'zh-CN'")
    with open_migration(replace(build_wave(source, target), time_zone="Asia/Shanghai"), is_starting=True) as migration:
        migration.start_copy()
        source.run(f"GRANT SELECT (id) ON cases TO web_{source.name}")
        with pytest.raises(FlowProblem, match=f"row-security-bypassed: .*cases .web_{source.name}"):
            migration.switch_to(migration.new)
        source.run(f"REVOKE ALL ON cases FROM web_{source.name}")
        migration.switch_to(migration.new)
    assert target.run("TABLE cases") == []
