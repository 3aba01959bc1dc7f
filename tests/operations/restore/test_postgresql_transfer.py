"""Tests piping the hosts' dump tool into their load tool, on a real PostgreSQL server."""

import sys
import time
from collections.abc import Iterator
from dataclasses import replace
from datetime import UTC, datetime
from functools import partial

import psycopg
import pytest

from govcloud.errors import OutcomeUnknown, OutsideFailed
from inventories.certificates import create_ca
from operations.restore.plan import plan_changes, plan_rehearsal_load
from operations.restore.postgresql_transfer import FOREIGN_OBJECTS, relay_script
from playbooks.host.backup import restore_scratch
from playbooks.host.backup.restore_locks import retry_locking
from playbooks.host.backup.restore_tables import PARALLEL_SCAN, Server, list_checksum_queries
from playbooks.host.backup.restore_types import (
    PutBack,
)
from playbooks.host.calls import Failed
from playbooks.host.program_call import RunProgram
from tests.dr_drills.workloads.server import running
from tests.operations.restore.local_service import OneServer
from tests.playbooks.host.local_calls import LocalHosts, build_service

ODD_NAME = '"Odd\'s 表 $$ *"'
SCHEMA = f"""SET search_path = public;
CREATE TABLE people (id serial PRIMARY KEY, t text); INSERT INTO people (t) VALUES ('王'), (E'a\\n\\\\.'), (NULL);
CREATE TABLE pets (owner int REFERENCES people ON DELETE CASCADE); INSERT INTO pets VALUES (1);
CREATE TABLE {ODD_NAME} (n int) PARTITION BY LIST (n); CREATE TABLE part PARTITION OF {ODD_NAME} DEFAULT;
INSERT INTO part VALUES (7); GRANT SELECT ON {ODD_NAME} TO permits;
ALTER DATABASE past SET search_path = "$user", public; ALTER DATABASE past SET work_mem = '5MB';
REVOKE ALL ON DATABASE past FROM PUBLIC;
CREATE TABLE scans (id int PRIMARY KEY, body oid, pages oid[]);
SET ROLE permits; SELECT lo_from_bytea(9001, 'a scan'), lo_create(9002), lo_put(9002, 600000, 'after a hole'); RESET ROLE;
SELECT lo_create(9003), lo_from_bytea(9004, 'not referenced'); GRANT SELECT ON LARGE OBJECT 9003 TO permits;
INSERT INTO scans VALUES (1, 9001, '{{9002, 9003}}'), (2, 12, NULL);
CREATE FUNCTION digits(t text) RETURNS bool IMMUTABLE LANGUAGE sql AS $$SELECT t ~ '^[0-9]+$'$$;
CREATE FUNCTION valid_id(t text) RETURNS bool IMMUTABLE LANGUAGE plpgsql AS $$BEGIN RETURN digits(t); END$$;
CREATE TABLE cards (id text CHECK (valid_id(id)), ok bool GENERATED ALWAYS AS (valid_id(id)) STORED);
INSERT INTO cards VALUES ('123456');
"""


@pytest.fixture(scope="module")
def installed() -> Iterator[Server]:
    with running(create_ca("test", datetime.now(UTC))) as started, pytest.MonkeyPatch.context() as patch:
        patch.setenv("PGPORT", str(started.port))
        patch.setenv("PGUSER", "postgres")
        patch.setenv("PATH", str(started.programs), prepend=":")
        started.admin("ALTER ROLE postgres SET synchronous_commit = local")
        server = Server(str(started.folder))
        server.ask("CREATE DATABASE past OWNER permits")
        server.ask(SCHEMA, "past")
        yield server


@pytest.fixture
def server(installed: Server) -> Server:
    installed.ask("DROP DATABASE IF EXISTS govcloud_kept_1_live")
    installed.ask("DROP DATABASE IF EXISTS live WITH (FORCE); CREATE DATABASE live TEMPLATE past")
    return installed


def live(server: Server, text: str) -> str:
    return server.ask(f"SET search_path = public; {text}", "live")


def put_back(server: Server, table: str, through: str = "", **changed) -> list[str]:
    then, now = ({"live": server.tables(name, table)[1]} for name in ("past", "live"))
    change = replace(plan_changes(then, now, table)[0], **changed)
    return load(server, change, table, through)


def load(server: Server, change, table: str = "", through: str = "", source: str = "past") -> list[str]:
    request = PutBack(**vars(change), stamp="1", definition=restore_scratch.define_database(server, "past"))
    one = OneServer(server.socket)
    if not through:
        return one.copy(source, request)
    dump = [f"{server.socket}/programs/restore_scratch.py", "dump", server.socket, source, change.action]
    dump = ["sh", "-c", f'"$@" {through}', "-", *dump, *(change.tables if table else ())]
    with one.hosts.start("store", RunProgram(dump)) as dumping:
        return relay_script(one.service, "primary", request, dumping.read_output())


@pytest.mark.parametrize("accident", ["DROP TABLE", "TRUNCATE"])
def test_lost_table_comes_back_with_partitions_and_grants(server: Server, accident: str) -> None:
    """Quotes and other special characters in the table's name are handled."""
    live(server, f"{accident} {ODD_NAME}")

    assert put_back(server, ODD_NAME) == []
    assert live(server, f"SET ROLE permits; TABLE {ODD_NAME}") == "7"


def test_replaced_rows_are_kept_and_nothing_cascades(server: Server) -> None:
    """The sequence does not go back either."""
    live(server, "INSERT INTO people (t) VALUES ('new'); UPDATE people SET t = 'wrong'")

    (kept,) = put_back(server, "people")

    query = (
        f"SELECT t FROM people WHERE id = 1; SELECT count(*) FROM {kept}; TABLE pets; SELECT nextval('people_id_seq')"
    )
    assert live(server, query).split() == ["王", "4", "1", "5"]


def test_restarted_sequence_moves_past_the_restored_rows(server: Server) -> None:
    """The next insert would collide otherwise."""
    live(server, "TRUNCATE people RESTART IDENTITY CASCADE")

    put_back(server, "people")

    assert live(server, "SELECT nextval('people_id_seq')") == "4"


@pytest.mark.parametrize(
    ("table", "how", "why"),
    [
        ("people", {}, "foreign key"),
        ("pets", {"overwrites": False}, "no longer empty"),
        ("pets", {"through": "| sed s/^1$/2/"}, "differs from the restored"),
        ("pets", {"through": "; exit 1"}, "unchanged: exit code 1"),
        ("pets", {"room": 1 << 60}, "MB free"),
        ("", {"overwrites": False}, "already exists"),
    ],
)
def test_load_that_fails_changes_nothing(server: Server, table, how, why) -> None:
    """Orphans, unapproved overwrites, damaged or broken-off dumps and a full disk all roll back."""
    live(server, "INSERT INTO people (t) VALUES ('new'); INSERT INTO pets VALUES (4)")

    with pytest.raises(OutsideFailed, match=why):
        put_back(server, table, **how)

    left = "SELECT to_regnamespace('govcloud_kept'); SELECT datname FROM pg_database WHERE datname ~ 'restoring'"
    assert live(server, f"SELECT count(*) FROM people, pets; {left}") == "8"


def test_replaced_database_is_kept_and_its_settings_return(server: Server) -> None:
    """Owner, grants and settings belong to the database, not to its dump."""
    live(server, "UPDATE pets SET owner = 2")

    (kept,) = put_back(server, "")

    assert (live(server, "TABLE pets"), server.ask("TABLE public.pets", kept)) == ("1", "2")
    query = "SELECT datdba, datacl, setconfig FROM pg_database JOIN pg_db_role_setting ON setdatabase = oid"
    past, now = server.ask(query).splitlines()
    assert past == now
    assert kept not in server.databases()


@pytest.mark.parametrize(
    ("accident", "table"),
    [("DELETE FROM scans", "scans"), ("DROP TABLE scans", "scans"), ("", "scans"), ("", "")],
    ids=["rows deleted", "table dropped", "only objects deleted", "whole database"],
)
def test_large_objects_come_back_with_their_table(server: Server, accident: str, table: str) -> None:
    """They keep their OIDs, owners and grants. An OID that is no large object is left alone."""
    live(server, f"SELECT lo_unlink(oid) FROM pg_largeobject_metadata; {accident}")

    put_back(server, table)

    read = "SELECT convert_from(lo_get(9001) || lo_get(9002, 600000, 99) || lo_get(9003), 'UTF8')"
    assert live(server, f"SET ROLE permits; {read}") == "a scanafter a hole"
    assert live(server, "SELECT count(*) FROM pg_largeobject_metadata") == ("3" if table else "4")


def test_changed_large_object_is_never_overwritten(server: Server) -> None:
    """Another table may refer to it. Objects that are still the same do not get in the way."""
    live(server, "DELETE FROM scans; SELECT lo_put(9001, 0, 'A')")

    with pytest.raises(OutsideFailed, match="9001"):
        put_back(server, "scans")

    assert live(server, "SELECT count(*) FROM scans; SELECT lo_put(9001, 0, 'a')") == "0"
    put_back(server, "scans")
    assert live(server, "SELECT count(*) FROM scans") == "2"


@pytest.mark.parametrize("accident", ["DROP TABLE", "TRUNCATE"])
def test_check_that_calls_an_unqualified_function_loads(server: Server, accident: str) -> None:
    """pg_dump's empty search path would hide the inner function."""
    live(server, f"{accident} cards")

    put_back(server, "cards")

    assert live(server, "TABLE cards") == "123456|t"


@pytest.mark.parametrize("size", [0, 1 << 40], ids=["whole", "sample"])
def test_rehearsal_load_finds_a_dump_that_cannot_be_loaded(server: Server, size: int) -> None:
    """A sound dump loads and leaves nothing behind; one whose rows break a constraint fails."""
    live(server, "INSERT INTO people SELECT generate_series(10, 300); INSERT INTO pets VALUES (300)")
    live(server, "CREATE INDEX ON cards (valid_id(id))" if server.ask("SHOW server_version_num") < "17" else "")
    tables = server.tables("live")[1]
    tables["public.cards"]["bytes"] = size
    change = plan_rehearsal_load("live", tables)

    load(server, change, source="live")
    live(server, "CREATE OR REPLACE FUNCTION digits(t text) RETURNS bool IMMUTABLE LANGUAGE sql AS 'SELECT false'")

    with pytest.raises(OutsideFailed, match="cards_id_check"):
        load(server, change, source="live")
    assert server.ask("SELECT datname FROM pg_database WHERE datname ~ 'restoring'") == ""


def test_operators_objects_beside_the_owners_code_are_refused_with_a_remedy(server: Server) -> None:
    live(server, "CREATE FUNCTION own() RETURNS int LANGUAGE sql AS 'SELECT 1'; ALTER FUNCTION own OWNER TO permits")

    with pytest.raises(OutsideFailed) as refused:
        load(server, plan_rehearsal_load("live", server.tables("live")[1]), source="live")

    assert refused.value.fix == FOREIGN_OBJECTS


def test_larger_sample_has_its_share_of_rows_and_indexes_them(server: Server) -> None:
    """A table with a foreign key is emptied only after its indexes have been built."""
    live(server, "INSERT INTO pets SELECT 2 FROM generate_series(1, 100000); CREATE INDEX ON pets (owner)")
    argv = [sys.executable, restore_scratch.__file__, "dump", server.socket, "live", "rehearse-sample", "0.5"]

    script = restore_scratch.run(argv)

    assert 30000 < script.splitlines().count("2") < 70000
    assert script.index("CREATE INDEX") < script.index("TRUNCATE ONLY public.pets") < script.index("FOREIGN KEY")


def test_checksum_is_computed_in_parallel(server: Server) -> None:
    """It equals the serial one, and one changed row changes it."""
    live(server, "CREATE TABLE many AS SELECT generate_series(1, 30000) AS n")
    (query,) = list_checksum_queries(tables := server.tables("live", "many")[1])
    serial = f"SET max_parallel_workers_per_gather = 0; {query}"

    assert "Partial Aggregate" in live(server, f"{PARALLEL_SCAN}; EXPLAIN {query}")
    assert tables["public.many"]["checksum"] in live(server, serial)
    assert tables["public.many"]["checksum"] not in live(server, f"UPDATE many SET n = 0 WHERE n = 7; {serial}")


def test_binary_checksum_tells_similar_rows_apart(server: Server) -> None:
    """Column boundaries, nulls, scale and duplicates count. The order of rows and a dropped column do not."""
    rows = ["('ab', '', 1)", "('a', 'b', 1)", "('ab', NULL, 1)", "('ab', '', 1.0)"]
    rows += [f"{rows[first]}, {rows[second]}" for first, second in ((0, 0), (1, 1), (0, 1), (1, 0))]
    create = "CREATE TABLE v{0} (a text, b text, n numeric); INSERT INTO v{0} VALUES {1};"
    live(
        server,
        "".join(create.format(*one) for one in enumerate(rows)) + "ALTER TABLE v7 ADD x xml; ALTER TABLE v7 DROP x",
    )

    tables = [table for name, table in server.tables("live")[1].items() if name.startswith("public.v")]

    sums = [table["checksum"] for table in tables if table["is_binary"]]
    assert [sums.index(one) for one in sums] == [0, 1, 2, 3, 4, 5, 6, 6]


def test_lock_retry_makes_autovacuum_yield(server: Server) -> None:
    """A plain lock with the same timeout fails."""
    throttle = "autovacuum_vacuum_cost_delay = 100, autovacuum_vacuum_cost_limit = 1"
    live(server, f"CREATE TABLE slow WITH ({throttle}) AS SELECT generate_series(1, 100000)")
    server.ask("ALTER SYSTEM SET autovacuum_naptime = 1; SELECT pg_reload_conf()")
    until = time.monotonic() + 60
    while not live(server, "SELECT pid FROM pg_stat_activity WHERE query ~ '^autovacuum: .*slow'"):
        assert time.monotonic() < until
        time.sleep(0.1)
    with pytest.raises(Failed, match="lock timeout"):
        live(server, "BEGIN; SET lock_timeout = '500ms'; LOCK slow IN SHARE MODE")

    _, tables = retry_locking(lambda: server.tables("live", mark=True), partial(live, server), "live")

    assert tables["public.slow"]["rows"] == 100000


def test_lock_failure_names_the_blocking_session(server: Server, monkeypatch: pytest.MonkeyPatch) -> None:
    """Its statement is not shown, because it may hold personal data."""
    monkeypatch.setattr("playbooks.host.backup.restore_locks.ATTEMPTS", 1)
    monkeypatch.setattr("playbooks.host.backup.restore_locks.PAUSE_SECONDS", 0)
    with psycopg.connect(host=server.socket, dbname="live", application_name="batch") as writer:
        writer.execute("UPDATE people SET t = 'private'")

        with pytest.raises(Failed, match=rf"{writer.info.backend_pid} .*batch.*people") as raised:
            retry_locking(lambda: server.tables("live", mark=True), partial(live, server), "live")

    assert "private" not in str(raised.value)


def test_connection_lost_after_the_whole_dump_is_unknown() -> None:
    """The commit may have happened."""
    hosts = LocalHosts(lambda: ["sh", "-c", "grep -qx end; exit 255"])
    with pytest.raises(OutcomeUnknown):
        relay_script(
            build_service(hosts), "primary", PutBack("replace-rows", "db", {}, overwrites=True, room=0), [b"x\n"]
        )
