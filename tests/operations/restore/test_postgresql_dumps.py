"""Loads real pg_dump files into an application's database on a real server. Only SSH is left out."""

import gzip
import random
import subprocess
import time
from collections.abc import Iterator

import psycopg
import pytest

from govcloud.errors import InputInvalid, OutsideFailed
from govcloud.polling import wait_until
from operations.restore import dumps, postgresql_dumps
from operations.restore.dump_files import DumpFile
from playbooks.host.backup import restore_import, restore_scratch
from playbooks.host.backup.import_script import FOOTER, HEADER, ImportScript
from playbooks.host.backup.restore_import import ImportDump
from playbooks.host.backup.restore_tables import STAGING, Server
from tests.dr_drills.error_codes import raises_code
from tests.operations.restore.dump_loader import DumpLoader
from tests.operations.restore.test_application_database import OTHER, OWN, REFUSE_SUPERUSER, point_tools_at
from tests.operations.restore.test_engines import permits  # noqa: F401 - a fixture
from tests.playbooks.host.backup.test_import_splitter import build_text, quote_text
from tests.playbooks.host.database.application_databases import (
    SharedCluster,
    build_declaration,
    derive_variables,
    shared_cluster,
)

pytestmark = pytest.mark.slow
DECLARATION = build_declaration(derive_variables({"own": {"extensions": ["earthdistance"]}, "other": {}}))
SOURCE = """
CREATE EXTENSION pg_trgm; CREATE EXTENSION earthdistance CASCADE; CREATE EXTENSION pg_buffercache;
ALTER DATABASE source SET timezone = 'Asia/Shanghai'; ALTER DATABASE source SET work_mem = '9MB';
ALTER DATABASE source SET search_path = "$user", public; ALTER SCHEMA public OWNER TO vendor;
COMMENT ON SCHEMA public IS 'ours'; SET ROLE vendor; CREATE TYPE mood AS ENUM ('好', '');
CREATE FUNCTION is_long(t text) RETURNS bool IMMUTABLE BEGIN ATOMIC SELECT CASE WHEN length(t) > 9 THEN true END; END;
CREATE FUNCTION fits(t text) RETURNS bool IMMUTABLE LANGUAGE plpgsql AS $$BEGIN RETURN is_long(t); END$$;
CREATE TABLE cases (id serial PRIMARY KEY, title text CHECK (fits(title)), at timestamptz DEFAULT clock_timestamp(),
    share float8 DEFAULT random(), mood mood DEFAULT '好', place earth DEFAULT ll_to_earth(24.9, 118.6),
    raw bytea DEFAULT '\\x005c27', age interval DEFAULT '-1 day +2 hours', size int GENERATED ALWAYS AS (length(title)) STORED);
CREATE INDEX ON cases USING gin (title gin_trgm_ops); CREATE MATERIALIZED VIEW titles AS SELECT title FROM cases;
CREATE VIEW grouped AS SELECT id, title FROM cases GROUP BY id;
CREATE TABLE "誠; OWNER TO x" (n int REFERENCES cases, t text DEFAULT ' OWNER TO x;') PARTITION BY LIST (n);
CREATE TABLE part PARTITION OF "誠; OWNER TO x" DEFAULT; INSERT INTO part (n) VALUES (NULL);
CREATE RULE twice AS ON DELETE TO cases DO ALSO (INSERT INTO part VALUES (1); INSERT INTO part VALUES (2));
SELECT lo_from_bytea(9001, 'a scan'); CREATE PUBLICATION feed FOR TABLE cases;
CREATE SCHEMA vendor; CREATE TABLE vendor.hidden AS SELECT 1 AS n;
ALTER TABLE vendor.hidden ENABLE ROW LEVEL SECURITY, FORCE ROW LEVEL SECURITY;
GRANT SELECT ON cases TO reader; ALTER DEFAULT PRIVILEGES GRANT SELECT ON TABLES TO reader;
"""
FORMS = {
    "plain": "",
    "custom": "--format=custom",
    "inserts": "--column-inserts --clean --encoding=GBK --use-set-session-authorization",
    "create": "--create --clean --if-exists --rows-per-insert=9 --quote-all-identifiers",
}


def wrap(script: str) -> bytes:
    """Return a dump in which `script` begins on line 3."""
    return HEADER + f"CREATE TABLE public.t (n int, v text); SET search_path = public;\n{script}\n".encode() + FOOTER


class Site(DumpLoader):
    """A cluster with two applications, and the dumps of a database whose roles no longer exist."""

    def __init__(self, cluster: SharedCluster, server: Server) -> None:
        super().__init__(cluster, server)
        rng = random.Random(1)
        cluster.deploy(DECLARATION)
        server.ask("CREATE ROLE vendor; CREATE ROLE reader; CREATE DATABASE source OWNER vendor")
        with psycopg.connect(cluster.conninfo, dbname="source") as source:
            source.execute(SOURCE)
            source.execute(
                "INSERT INTO cases (title) SELECT unnest(%s::text[])", [[build_text(rng) for _ in range(500)]]
            )
        self.dumps = {form: self.dump("source", *options.split()) for form, options in FORMS.items()}
        server.ask("ALTER ROLE vendor RENAME TO gone; ALTER ROLE reader RENAME TO gone_too")

    def checksum(self, database: str) -> dict[str, str]:
        return {name: table["checksum"] for name, table in self.server.tables(database)[1].items()}

    def list_databases_and_roles(self) -> list:
        query = "SELECT oid, datname FROM pg_database WHERE datname !~ '_kept_' UNION SELECT oid, rolname FROM pg_roles"
        return sorted(self.cluster.server.admin(query))


@pytest.fixture(scope="module")
def site() -> Iterator[Site]:
    with shared_cluster() as cluster, pytest.MonkeyPatch.context() as patch:
        yield Site(cluster, point_tools_at(cluster, patch))


@pytest.fixture
def unchanged(site: Site) -> Iterator[Site]:
    """The site, in which the test must swap no database and leave nothing behind."""
    before = site.list_databases_and_roles()
    yield site
    assert site.list_databases_and_roles() == before


@pytest.mark.parametrize("form", FORMS)
def test_an_ordinary_dump_is_loaded_with_every_value(site: Site, form: str) -> None:
    """The application owns all of it, its leases go on, and the old database is kept."""
    site.cluster.query(OWN, "CREATE TABLE earlier AS SELECT 7 AS n; CREATE SCHEMA IF NOT EXISTS govcloud")
    site.cluster.query(
        OWN, f"DROP TABLE IF EXISTS govcloud.leases; CREATE TABLE govcloud.leases AS SELECT '{form}' AS name"
    )
    dump = site.dumps[form]
    if form == "create":  # as a newer pg_dump writes it on Windows
        newer = b"SET transaction_timeout = 0;\nSELECT * FROM pg_catalog.pg_restore_relation_stats(\n'version', 1);\n"
        dump = b"\xef\xbb\xbf" + dump.replace(b"SET lock_timeout", newer + b"SET lock_timeout").replace(b"\n", b"\r\n")

    findings, change = site.load(dump)

    assert site.checksum(OWN) == site.checksum("source")
    assert (change.state, change.second_person, site.server.ask("TABLE public.earlier", *change.kept)) == (
        "done",
        True,
        "7",
    )
    wanted = {
        "rows": "502",
        "extension": "pg_buffercache",
        "missing": "public.earlier",
        "grant": "reader",
        "schema": "vendor",
    }
    assert all(name in findings[kind] for kind, name in wanted.items()), findings
    read = "SELECT concat(nextval('cases_id_seq'), name, encode(lo_get(9001), 'escape')) FROM govcloud.leases"
    assert site.cluster.query(OWN, read) == f"501{form}a scan"
    if form in {"custom", "create"}:
        assert site.cluster.query(OWN, "SHOW timezone") == "Asia/Shanghai"
    site.cluster.query(OWN, f"DROP EXTENSION pg_trgm CASCADE; DROP TYPE mood CASCADE; ALTER DATABASE {OWN} RESET ALL")
    with pytest.raises(psycopg.OperationalError, match="permission denied"):
        site.cluster.log_in(OTHER, OWN)
    assert site.cluster.deploy(DECLARATION) == []


def test_random_literals_reach_the_server_as_written(site: Site) -> None:
    """The GRANT after each one would fail if the splitter and the server disagreed about where it ends."""
    rng, script, values = random.Random(2), b"", []
    for number in range(2000):
        encoding, mode = rng.choice(["UTF8", "GBK"]), rng.choice(["on", "off"])
        values.append(build_text(rng))
        script += (
            f"SET client_encoding = '{encoding}'; SET standard_conforming_strings = {mode}; SET backslash_quote = on;\n"
            f"INSERT INTO t VALUES ({number}, {quote_text(rng, values[-1], escapes=mode == 'off')}); GRANT ALL ON t TO x;\n"
        ).encode(encoding)

    site.load(wrap(f"CREATE TABLE cases AS SELECT 1; {REFUSE_SUPERUSER}").replace(FOOTER, script + FOOTER))

    assert site.cluster.query(OWN, "SELECT array_agg(v ORDER BY n) FROM t") == values


REFUSED = {
    "line 5: .*COPY t, column n: invalid input": wrap("COPY t (n) FROM stdin;\n1\nx\n3\n\\."),
    "line 4: .*declared encoding": wrap("COPY t (v) FROM stdin;\n?\n\\.").replace(b"?", "民政局".encode("gbk")),
    "(?s)line 4: .*TABLE u: type.*`extensions`.*postgis": wrap(
        "CREATE EXTENSION postgis;\nCREATE TABLE u (\ng geometry);"
    ),
    "(?s)line 3: .*echo.*line 4: .*TRIGGER e.*line 5: .*gexec": wrap(
        "\\echo\nCREATE EVENT TRIGGER e;\nSELECT 1 \\gexec"
    ),
    "fewer rows": wrap("COPY t (v) FROM stdin;\na\\.\nb\n\\."),
    "truncated": wrap("BEGIN; INSERT INTO t VALUES (1);"),
    "several databases": wrap("\\connect a\n\\connect b"),
    "line 3: .*zero byte": wrap("INSERT INTO t VALUES (1, 'a\0b\n');"),
    "pg_dump did not write": b"CREATE TABLE t (n int);",
    "no table": HEADER + FOOTER,
    "newer pg_dump": b"PGDMP\1\x63\0\4\x08\1" + bytes(1 << 20),
    "permission denied for table pg_authid": wrap("RESET ROLE; RESET SESSION AUTHORIZATION; TABLE pg_authid;"),
    "permission denied to set session": wrap("DO 'BEGIN SET SESSION AUTHORIZATION postgres; END';"),
    "must be owner of database": wrap(f"DROP\nDATABASE {OWN};"),
}


@pytest.mark.parametrize("why", REFUSED)
def test_an_obstacle_is_named_before_asking(unchanged: Site, why: str) -> None:
    """A dump can become neither the superuser nor the owner of the live database."""
    with raises_code(InputInvalid, "dump-invalid", match=why):
        unchanged.load(REFUSED[why], review=pytest.fail)


def test_psql_refuses_a_command_that_the_splitter_missed(site: Site, tmp_path, monkeypatch) -> None:
    """The script reaches psql unfiltered here."""
    monkeypatch.setattr(restore_import, "IMPORTER", OWN)
    monkeypatch.setattr(restore_import, "STAGING", OWN)
    space, script = restore_import.StagingSpace(site.server, str(tmp_path), 1 << 40, print), ImportScript(iter(()), {})

    restore_import._run_script(space, {"PGPASSWORD": f"of {OWN}"}, script, iter([f"\\o {tmp_path}/ran\n".encode()]))

    assert "restricted" in script.obstacles[0].args[2]
    assert not (tmp_path / "ran").exists()


def test_a_truncated_dump_is_refused_wherever_it_ends(unchanged: Site, tmp_path) -> None:
    """Values hold pg_dump's closing comment too. The gzip file lacks only its checksum."""
    for dump in (unchanged.dumps["plain"], unchanged.dumps["inserts"]):
        for end in random.Random(3).sample(range(50, dump.rindex(FOOTER)), 50):
            list((script := ImportScript(iter([dump[:end]]), {})).adapt())
            assert script.obstacles[-1].args[0] == "truncated"
    plain = unchanged.dumps["plain"]
    (tmp_path / "cut").write_bytes(gzip.compress(plain + b"\n" * (2 << 20))[:-4])
    for cut in (
        plain.rpartition(FOOTER)[0],
        unchanged.dumps["custom"][:-3],
        DumpFile(tmp_path / "cut", 1 << 30, print).read_chunks(),
    ):
        with raises_code(InputInvalid, "dump-invalid", match="truncated"):
            unchanged.load(cut)


@pytest.mark.parametrize("then", ["", pytest.param("SELECT pg_sleep(3600);", marks=pytest.mark.extended)])
def test_a_small_dump_cannot_outgrow_the_size_limit(unchanged: Site, then: str) -> None:
    """The size is also watched while a statement runs."""
    with raises_code(InputInvalid, "dump-invalid", match="size_gb"):
        unchanged.load(wrap(f"INSERT INTO t SELECT generate_series(1, 9999), repeat('x', 999); {then}"), limit=15 << 20)


def test_a_killed_load_changes_nothing(unchanged: Site) -> None:
    """The next load removes what it left. That one is refused, because the empty database gets a table meanwhile."""
    with unchanged.hosts.start("db-1", ImportDump(OTHER, 1 << 30, "1"), chunks=[wrap("")]) as loader:
        assert not loader.wait_for_pause().overwrites
        loader.process.kill()
    assert STAGING in dict(unchanged.list_databases_and_roles()).values()

    with raises_code(OutsideFailed, "dump-load-failed", match="no longer empty"):
        unchanged.load(wrap(""), OTHER, review=lambda: unchanged.cluster.query(OTHER, "CREATE TABLE new ()"))


def test_only_an_empty_database_needs_no_second_person(site: Site, permits, tmp_path, monkeypatch) -> None:  # noqa: F811 - a fixture
    """The plan to sign depends on the dump's content, and on the role whose rows the application gets."""
    mark = "COMMENT ON ROLE pg1 IS 'application role managed by govcloud'"
    site.server.ask(f"CREATE ROLE pg1; {mark}; CREATE DATABASE pg1 OWNER pg1")
    monkeypatch.setattr(postgresql_dumps, "require_primary", lambda _: "db-1")
    permits.deployed.hosts = site.hosts
    reports, file = [], tmp_path / "dump"
    for number in (1, 2, 2):
        file.write_bytes(gzip.compress(wrap(f"INSERT INTO t VALUES ({number});")))
        reports.append(dumps.load_dump(permits, dumps.find_dump_target(permits, "pg1", file), file, None, print))

    assert [(one.exit_code, one.changes[0].state) for one in reports] == [(0, "done"), (4, "not-done"), (4, "not-done")]
    assert reports[0].plan_sha256 != reports[1].plan_sha256 == reports[2].plan_sha256
    file.write_bytes(wrap("GRANT ALL ON t TO web;"))
    need = dumps.find_dump_target(permits, "pg1", file)
    plans = {dumps.load_dump(permits, need, file, None, print, roles).plan_sha256 for roles in ([], ["web"])}
    assert len(plans - {None}) == 2
    assert site.server.ask("SELECT n FROM public.t", "pg1") == "1"
    assert STAGING not in dict(site.list_databases_and_roles()).values()


@pytest.mark.parametrize(
    ("path", "copied"), [('A;b,"C, ""d",$user', '"a;b", "C, ""d", "$user"'), ('""', '""'), ("", '""')]
)
def test_an_owners_search_path_is_copied_as_data(site: Site, path: str, copied: str) -> None:
    """The superuser runs the definition of the staging database."""
    site.cluster.query(
        OWN, f"SELECT set_config('search_path', '{path}', false)", f"ALTER DATABASE {OWN} SET search_path FROM CURRENT"
    )
    definition = restore_scratch.define_database(site.server, OWN).script
    site.server.ask(f"ALTER DATABASE {OWN} RESET ALL; {definition}")

    assert (
        site.server.ask(f"RESET search_path; SHOW search_path;\n\\c postgres\nDROP DATABASE {STAGING}", STAGING)
        == copied
    )


@pytest.mark.extended
def test_a_load_ends_with_its_controller(unchanged: Site) -> None:
    """The pipes close during a long statement, as they do when SSH ends."""
    shown, dump = [], [wrap("SELECT pg_sleep(3600);")]
    with unchanged.hosts.start("db-1", ImportDump(OWN, 1 << 30, "1"), shown.append, dump) as loader:
        assert wait_until(lambda: bool(shown), 120, 0.1)
        loader.process.stdin.close()
        loader.process.wait(120)


@pytest.mark.extended
@pytest.mark.timeout(900)
def test_many_objects_and_long_values_are_loaded(site: Site) -> None:
    """The objects outnumber the entries of the lock table."""
    script = "".join(f"CREATE TABLE t{number} (n serial PRIMARY KEY, v text);\n" for number in range(3000))
    script += "SELECT lo_create(0);\n" * 30_000
    site.load(
        wrap(
            f"{script}INSERT INTO t VALUES (1, '{'x' * (60 << 20)}');\nCOPY t (v) FROM stdin;\n{'x' * (90 << 20)}\n\\."
        )
    )

    assert site.cluster.query(OWN, "SELECT sum(length(v)) FROM t") == 150 << 20


@pytest.mark.extended
def test_a_postgis_dump_keeps_its_own_coordinate_system(site: Site) -> None:
    """That row belongs to a table of the extension, which the superuser owns."""
    mark = "COMMENT ON ROLE maps IS 'application role managed by govcloud'"
    site.server.ask(f"CREATE ROLE maps; {mark}; CREATE DATABASE maps OWNER maps")
    script = "CREATE EXTENSION postgis; INSERT INTO spatial_ref_sys (srid) VALUES (990001);"
    site.server.ask(
        f"RESET search_path; {script} CREATE TABLE plots AS SELECT st_point(1, 2, 990001) AS corner", "maps"
    )

    site.load(site.dump("maps", "-Fc"), "maps")

    read = "SELECT st_astext(corner) FROM plots JOIN spatial_ref_sys ON srid = st_srid(corner)"
    assert site.server.ask(f"RESET search_path; SET ROLE maps; {read}", "maps") == "POINT(1 2)"


@pytest.mark.bench
@pytest.mark.timeout(1800)
@pytest.mark.parametrize(
    ("option", "rows"),
    [("-Fp", 1_000_000), ("-Fc", 1_000_000), ("--inserts", 50_000), ("--rows-per-insert=500", 400_000)],
)
def test_a_load_takes_little_longer_than_psql(site: Site, option: str, rows: int) -> None:
    """The target is 2.5 times psql's time for the same script, on the Unix socket."""
    site.server.ask("CREATE DATABASE big; CREATE DATABASE by_psql")
    fill = f"SELECT n, md5(n::text), repeat('泉州', 9), now() FROM generate_series(1, {rows}) n"
    site.server.ask(f"CREATE TABLE public.t AS {fill}; ALTER TABLE public.t ADD PRIMARY KEY (n)", "big")
    dump, script = site.dump("big", option), site.dump("big", option, "-Fp")
    began = time.monotonic()
    subprocess.run(site.server.psql("by_psql"), input=script, check=True, timeout=900)
    between = time.monotonic()
    site.load(dump)
    theirs, ours = between - began, time.monotonic() - between
    site.server.ask("DROP DATABASE big; DROP DATABASE by_psql")
    print(f"{option}, {len(script) >> 20} MiB: psql {theirs:.1f} s, load {ours:.1f} s")
    assert ours <= 2.5 * theirs
