"""The hosts' dump and load tools, joined by the transfer, on a real PostgreSQL."""

from __future__ import annotations

import os
import sys
from collections.abc import Iterator
from dataclasses import asdict, replace
from datetime import UTC, datetime

import pytest

import restore_load
import restore_scratch
from dr_drills.restore.plan import changes
from dr_drills.restore.transfer import transfer
from failures import OutcomeUnknown, OutsideFailed
from inventories.authority import new_authority
from restore_tables import Server
from tests.dr_drills.clients.server import running

ODD = '"Odd\'s 表 $$ *"'
SCHEMA = f"""SET search_path = public;
CREATE TABLE people (id serial PRIMARY KEY, t text); INSERT INTO people (t) VALUES ('王'), (E'a\\n\\\\.'), (NULL);
CREATE TABLE pets (owner int REFERENCES people ON DELETE CASCADE); INSERT INTO pets VALUES (1);
CREATE TABLE {ODD} (n int) PARTITION BY LIST (n); CREATE TABLE part PARTITION OF {ODD} DEFAULT;
INSERT INTO part VALUES (7); GRANT SELECT ON {ODD} TO permits;
ALTER DATABASE past SET search_path = "$user", public; ALTER DATABASE past SET work_mem = '5MB';
REVOKE ALL ON DATABASE past FROM PUBLIC;
"""


@pytest.fixture(scope="module")
def installed() -> Iterator[Server]:
    with running(new_authority("test", datetime.now(UTC))) as started, pytest.MonkeyPatch.context() as patch:
        patch.setenv("PGPORT", str(started.port))
        patch.setenv("PGUSER", "postgres")
        patch.setenv("PATH", str(started.programs), prepend=":")
        patch.setattr("dr_drills.restore.transfer.environment", os.environ.copy)
        started.admin("ALTER ROLE postgres SET synchronous_commit = local")
        found = Server(str(started.folder))
        found.ask("CREATE DATABASE past OWNER permits")
        found.ask(SCHEMA, "past")
        yield found


@pytest.fixture
def server(installed: Server) -> Server:
    installed.ask("DROP DATABASE IF EXISTS live WITH (FORCE); CREATE DATABASE live TEMPLATE past")
    return installed


def live(server: Server, text: str) -> str:
    return server.ask(f"SET search_path = public; {text}", "live")


def put_back(server: Server, table: str, through: str = "", **changed) -> list[str]:
    then, now = ({"live": server.tables(name, table)[1]} for name in ("past", "live"))
    change = replace(changes(then, now, table)[0], **changed)
    order = asdict(change) | {"stamp": "1", "definition": restore_scratch.definition(server.socket, "past")}
    dump = [sys.executable, restore_scratch.__file__, "dump", server.socket, "past", change.action]
    dump = ["sh", "-c", f'"$@" {through}', "-", *dump, *(change.tables if table else ())]
    return transfer(dump, [sys.executable, restore_load.__file__, "load", server.socket], order, print)


@pytest.mark.parametrize("accident", ["DROP TABLE", "TRUNCATE"])
def test_lost_table_comes_back_with_partitions_and_grants(server: Server, accident: str) -> None:
    """Its name is only data, whatever is in it."""
    live(server, f"{accident} {ODD}")

    assert put_back(server, ODD) == []
    assert live(server, f"SET ROLE permits; TABLE {ODD}") == "7"


def test_replaced_rows_are_kept_and_nothing_cascades(server: Server) -> None:
    """The sequence does not go back either."""
    live(server, "INSERT INTO people (t) VALUES ('new'); UPDATE people SET t = 'wrong'")

    (kept,) = put_back(server, "people")

    asked = (
        f"SELECT t FROM people WHERE id = 1; SELECT count(*) FROM {kept}; TABLE pets; SELECT nextval('people_id_seq')"
    )
    assert live(server, asked).split() == ["王", "4", "1", "5"]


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
        ("pets", {"through": "; exit 1"}, "unchanged: $"),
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


def test_connection_lost_after_the_whole_dump_is_unknown() -> None:
    """The commit may have happened."""
    with pytest.raises(OutcomeUnknown):
        transfer(["true"], ["sh", "-c", "cat >/dev/null; exit 255"], {"database": "db"}, print)
