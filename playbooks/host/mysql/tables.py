"""Computes the checksums of a database's tables, and replaces a live database with that of the temporary server."""

from __future__ import annotations

import signal
import time
from contextlib import suppress
from hashlib import sha256
from typing import Any

import pymysql

from playbooks.host.mysql.accounts import lock_account, read_sizes
from playbooks.host.mysql.backup import require_room
from playbooks.host.mysql.server import Server, build_command, feed_client, quote, stream_output
from playbooks.host.mysql.settings import Database, ToolFailed

LEASES = "govcloud_coordination"
"""The table of an application's lease and job runs. It describes the present, so it is never restored."""
PROGRAMS = "(views, routines and triggers)"
STAGING, LOADER = "govcloud_loading", "govcloud_loader"
DUMP_OPTIONS = (
    "--user=root", "--default-character-set=utf8mb4", "--hex-blob", "--skip-triggers", "--skip-comments",
    "--skip-lock-tables", "--skip-add-locks", "--no-tablespaces", "--set-gtid-purged=OFF", "--max-allowed-packet=1G",
    "--complete-insert",
)  # fmt: skip
READ_PROGRAMS = """SELECT routine_type, routine_name, definer, 0, '' FROM information_schema.routines
    WHERE routine_schema = %s
    UNION ALL SELECT 'VIEW', table_name, definer, 0, '' FROM information_schema.views WHERE table_schema = %s
    UNION ALL SELECT 'TRIGGER', trigger_name, definer, action_order, event_object_table
    FROM information_schema.triggers WHERE trigger_schema = %s ORDER BY 4, 1, 2"""
READ_FOREIGN_KEYS = """SELECT 1 FROM information_schema.referential_constraints
    WHERE constraint_schema = %s AND %s IN (table_name, referenced_table_name)"""
READ_FLOATS = """SELECT table_name, column_name FROM information_schema.columns
    WHERE table_schema = %s AND data_type = 'float' AND generation_expression = ''"""


def list_tables(server: Server, database: str) -> list[str]:
    query = "SELECT table_name FROM information_schema.tables WHERE table_schema = %s AND table_type = 'BASE TABLE'"
    return sorted(name for (name,) in server.run(query, database) if name != LEASES)


def survey_database(server: Server, database: str) -> dict[str, dict[str, Any]]:
    """Return the row count, checksum and columns of each table. Views, routines and triggers count as one more."""
    server.run("SET time_zone = '+00:00', sql_mode = ''")
    found = {table: _survey_table(server, database, table) for table in list_tables(server, database)}
    if programs := _read_programs(server, database):
        found[PROGRAMS] = {
            "rows": len(programs),
            "checksum": sha256(repr(programs).encode()).hexdigest(),
            "columns": "",
        }
    return found


def _survey_table(server: Server, database: str, table: str) -> dict[str, Any]:
    columns = server.run(
        "SELECT column_name, column_type, collation_name FROM information_schema.columns "
        "WHERE table_schema = %s AND table_name = %s ORDER BY ordinal_position",
        *(database, table),
    )
    # CHECKSUM TABLE differs between two servers with the same JSON values.
    values = (f"CAST({quote(name)} AS DOUBLE)" if kind[:5] == "float" else quote(name) for name, kind, _ in columns)
    row = ", ".join(f"IFNULL(SHA1({value}), '-')" for value in values)
    total = f"SUM(CAST(CONV(LEFT(SHA1(CONCAT({row})), 15), 16, 10) AS UNSIGNED))"
    rows, checksum = server.run(f"SELECT COUNT(*), {total} FROM {quote(database, table)}")[0]  # noqa: S608 - quoted
    return {"rows": rows, "checksum": str(checksum or 0), "columns": sha256(repr(columns).encode()).hexdigest()[:16]}


def _read_programs(server: Server, database: str, table: str = "") -> list[tuple[str, str, str, str, str]]:
    """Return the kind, name, definer, SQL mode and CREATE statement of each view, routine and trigger.

    With `table`, return only its triggers.
    """
    programs, found = [], server.run(READ_PROGRAMS, database, database, database)
    for kind, name, definer, *_ in (one for one in found if table in {"", one[4]}):
        row = server.run(f"SHOW CREATE {kind} {quote(database, name)}")[0]
        programs.append((kind, name, definer, *(("", row[1]) if kind == "VIEW" else row[1:3])))
    return programs


def require_no_foreign_keys(live: Server, scratch: Server, database: str, table: str) -> None:
    """Raise ToolFailed if `table` cannot be replaced alone, because a foreign key would follow its renaming."""
    if table and any(server.run(READ_FOREIGN_KEYS, database, table) for server in (live, scratch)):
        raise ToolFailed("foreign-key", table)


def replace_database(live: Server, scratch: Server, database: Database, table: str = "") -> list[str]:
    """Load the temporary server's database, or one of its tables, beside the live one, and swap them in one statement.

    Return the name of the database that keeps the replaced tables, if there were any. Raises ToolFailed.
    """
    name, programs = database.name, _read_programs(scratch, database.name, table)
    require_no_foreign_keys(live, scratch, name, table)
    if foreign := [program for _, program, definer, _, _ in programs if definer != f"{database.user}@%"]:
        raise ToolFailed("load", f"{foreign[0]} is defined by another account than {database.user}")
    new = [table] if table else list_tables(scratch, name)
    try:
        _load_staging(live, scratch, name, new)
        # From here on an interruption would leave the account locked and the triggers missing.
        for number in (signal.SIGINT, signal.SIGTERM, signal.SIGHUP):
            signal.signal(number, signal.SIG_IGN)
        lock_account(live, database.user)
        try:
            return _swap_tables(live, name, table, programs)
        finally:
            live.run("ALTER USER %s ACCOUNT UNLOCK", database.user)
    finally:
        with suppress(pymysql.Error):
            live.run(f"DROP DATABASE IF EXISTS {STAGING}")
            live.run(f"DROP USER IF EXISTS {LOADER}@localhost")


def _load_staging(live: Server, scratch: Server, name: str, tables: list[str]) -> None:
    live.run(f"DROP DATABASE IF EXISTS {STAGING}")
    require_room(2 * read_sizes(scratch).get(name, 0))  # the tables, and their binary logs
    collation = scratch.read_value(
        "SELECT default_collation_name FROM information_schema.schemata WHERE schema_name = %s", name
    )
    for schema in (STAGING, name):
        live.run(f"CREATE DATABASE IF NOT EXISTS {quote(schema)} COLLATE {quote(collation)}")
    # A department wrote these definitions, so they are loaded without root's privileges.
    live.run(f"CREATE USER IF NOT EXISTS {LOADER}@localhost")
    live.run(f"GRANT ALL ON {STAGING}.* TO {LOADER}@localhost")

    def load(part: str) -> None:
        dump = build_command("mysqldump", f"--socket={scratch.socket}", *DUMP_OPTIONS, part, "--", name, *tables)
        feed_client(live.socket, LOADER, STAGING, stream_output(dump, "load"), "load")

    if tables:
        load("--no-data")
        # MySQL prints only six digits of a FLOAT, but all digits of a DOUBLE.
        for table, column in (one for one in scratch.run(READ_FLOATS, name) if one[0] in tables):
            scratch.run(f"ALTER TABLE {quote(name, table)} MODIFY {quote(column)} DOUBLE")
        load("--no-create-info")


def _swap_tables(live: Server, name: str, only: str, programs: list[tuple[str, str, str, str, str]]) -> list[str]:
    old, new = [table for table in list_tables(live, name) if only in {"", table}], list_tables(live, STAGING)
    before = _read_programs(live, name, only)
    kept = f"govcloud_kept_{time.strftime('%Y%m%d_%H%M%S', time.gmtime())}_{name}"[:64]
    moves = [f"{quote(name, table)} TO {quote(kept, table)}" for table in old]
    moves += [f"{quote(STAGING, table)} TO {quote(name, table)}" for table in new]
    if old:
        live.run(f"CREATE DATABASE {quote(kept)}")
    for kind, program, *_ in before:  # a table with a trigger cannot move to another database
        live.run(f"DROP {kind} {quote(name, program)}")
    try:
        if moves:
            live.run(f"RENAME TABLE {', '.join(moves)}")
    except pymysql.Error:
        _create_programs(live, name, before)
        raise
    _create_programs(live, name, programs)
    return [kept] if old else []


def _create_programs(live: Server, name: str, programs: list[tuple[str, str, str, str, str]]) -> None:
    live.run(f"USE {quote(name)}")
    while programs:  # a view may need one that comes later
        failed, last = programs[:0], None
        for program in programs:
            try:
                live.run("SET sql_mode = %s", program[3])
                live.run(program[4])
            except pymysql.Error as error:
                failed, last = [*failed, program], error
        if len(failed) == len(programs):
            raise ToolFailed("programs", f"the tables are in place, but {failed[-1][1]} cannot be created: {last}")
        programs = failed
