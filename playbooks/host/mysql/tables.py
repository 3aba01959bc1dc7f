"""Computes the checksums of a database's tables, and replaces a live database with that of the temporary server."""

from __future__ import annotations

import math
from hashlib import sha256
from typing import Any

import pymysql

from playbooks.host.mysql import rows
from playbooks.host.mysql.accounts import read_sizes
from playbooks.host.mysql.backup import require_room
from playbooks.host.mysql.other_engines import READ_OTHER_ENGINES, list_unsaved_tables
from playbooks.host.mysql.programs import create_programs, read_programs
from playbooks.host.mysql.scratch import SCRATCH_DATA
from playbooks.host.mysql.server import Server, quote
from playbooks.host.mysql.settings import Database, ToolFailed
from playbooks.host.mysql.swap import LOADER, STAGING, open_staging, swap_tables

Survey = dict[str, dict[str, Any]]
"""The number of `rows`, their `checksum` and a digest of the `columns`, by table."""
LEASES = "govcloud_coordination"
"""The table of an application's lease and job runs. It describes the present, so it is never restored."""
PROGRAMS = "(views, routines and triggers)"
ACCEPT_STORED_VALUES = "SET sql_mode = 'NO_AUTO_VALUE_ON_ZERO,ALLOW_INVALID_DATES', foreign_key_checks = OFF"
"""A strict mode refuses values that a table can hold, such as the empty one of an ENUM. Checksums take its place."""
READ_FOREIGN_KEYS = """SELECT 1 FROM information_schema.referential_constraints
    WHERE constraint_schema = %s AND %s IN (table_name, referenced_table_name)"""


def list_tables(server: Server, database: str) -> list[str]:
    query = "SELECT table_name FROM information_schema.tables WHERE table_schema = %s AND table_type = 'BASE TABLE'"
    return sorted(name for (name,) in server.run(query, database) if name != LEASES)


def survey_databases(server: Server, names: list[str], known: dict[str, Survey] | None = None) -> dict[str, Survey]:
    """Survey the databases that exist, except their `known` tables. Views, routines and triggers count as a table."""
    present = {name for (name,) in server.run("SHOW DATABASES")}
    return {name: _survey_database(server, name, (known or {}).get(name, {})) for name in names if name in present}


def _survey_database(server: Server, database: str, known: Survey) -> Survey:
    found = {one: known.get(one) or _survey_table(server, database, one) for one in list_tables(server, database)}
    if programs := read_programs(server, database):
        checksum = sha256(repr(programs).encode()).hexdigest()
        found[PROGRAMS] = {"rows": len(programs), "checksum": checksum, "columns": ""}
    return found


def _survey_table(server: Server, database: str, table: str) -> dict[str, Any]:
    columns = rows.read_columns(server, database, table)
    count, checksum = rows.compute_checksum(server, quote(database, table), columns)
    return {"rows": count, "checksum": checksum, "columns": sha256(repr(columns).encode()).hexdigest()[:16]}


def recompute_generated_columns(live: Server, scratch: Server, database: str) -> None:
    """Compute stored columns in the service's time zone. A dump has no values for them, and often sets UTC."""
    scratch.run(f"{ACCEPT_STORED_VALUES}, time_zone = %s", _read_zone(live))
    for table in list_tables(scratch, database):
        if rows.may_depend_on_zone(rows.read_columns(scratch, database, table)):
            scratch.run(f"ALTER TABLE {quote(database, table)} FORCE, ALGORITHM = COPY")


def require_no_foreign_keys(live: Server, scratch: Server, database: str, table: str) -> None:
    """Raise ToolFailed if `table` cannot be replaced alone, because a foreign key would follow its renaming."""
    if table and any(server.run(READ_FOREIGN_KEYS, database, table) for server in (live, scratch)):
        raise ToolFailed("foreign-key", table)


def replace_database(live: Server, scratch: Server, database: Database, survey: Survey, table: str = "") -> list[str]:
    """Load the temporary server's database, or one table, beside the live one, and swap them if it matches `survey`.

    Return the name of the database that keeps the replaced tables, if there were any. Raises ToolFailed.
    """
    require_no_foreign_keys(live, scratch, database.name, table)
    with open_staging(live):
        new = _stage_tables(live, scratch, database, survey, table, 1)
        old = [one for one in list_tables(live, database.name) if table in {"", one}]
        return swap_tables(live, scratch, database, table, old, new)


def rehearse_replacement(live: Server, scratch: Server, database: Database, survey: Survey, share: float) -> None:
    """Do all that `replace_database` does except the swap, with a share of each table's rows."""
    with open_staging(live):
        _stage_tables(live, scratch, database, survey, "", share)
        if failures := create_programs(live, STAGING, read_programs(scratch, database.name)):
            raise ToolFailed("programs", f"in {database.name}, {failures}")


def _stage_tables(
    live: Server, scratch: Server, database: Database, survey: Survey, only: str, share: float
) -> list[str]:
    name, tables = database.name, [one for one in survey if one != PROGRAMS and only in {"", one}]
    if only and not tables:
        raise ToolFailed("load", f"the restored database has no table {only}")
    if foreign := [one.name for one in read_programs(scratch, name, only) if one.definer != f"{database.user}@%"]:
        raise ToolFailed("load", f"{foreign[0]} is defined by another account than {database.user}")
    if unsaved := ", ".join(sorted(list_unsaved_tables(SCRATCH_DATA, name).intersection(tables))):
        remedy = "restore a time at which they were InnoDB, or the other tables with --table"
        raise ToolFailed("engine", f"the backup of {name} lacks the rows of non-InnoDB tables ({unsaved}); {remedy}")
    require_room(int(2 * share * read_sizes(scratch).get(name, 0)))  # the tables, and their binary logs
    other_engines = {row[:2] for row in scratch.run(READ_OTHER_ENGINES)}
    # A department wrote these definitions, so they are loaded without root's privileges.
    with Server(live.socket, user=LOADER) as loader:
        loader.run(f"USE {STAGING}")
        for table in tables:
            try:
                if (name, table) in other_engines:
                    scratch.run(f"{ACCEPT_STORED_VALUES}, time_zone = %s", _read_zone(live))
                    scratch.run(f"ALTER TABLE {quote(name, table)} ENGINE = InnoDB, ROW_FORMAT = DYNAMIC")
                _stage_table(loader, scratch, name, table, survey[table], share)
            except pymysql.Error as error:
                raise ToolFailed("load", f"the table {name}.{table} cannot be loaded: {error}"[:400]) from error
    return tables


def _read_zone(live: Server) -> str:
    return str(live.read_value("SELECT @@GLOBAL.time_zone"))


def _stage_table(loader: Server, scratch: Server, name: str, table: str, stats: dict[str, Any], share: float) -> None:
    source, target, columns = quote(name, table), quote(table), rows.read_columns(scratch, name, table)
    limit = math.ceil(stats["rows"] * share) if share < 1 else None
    expected = rows.compute_checksum(scratch, source, columns, limit) if limit else (stats["rows"], stats["checksum"])
    written = [one for one in columns if not one.generated]
    insert = f"INSERT {target} ({', '.join(quote(one.name) for one in written)}) VALUES ".encode()  # noqa: S608 - quoted
    # MySQL computes generated columns again, in the session's zone. Some drivers set that to UTC.
    for zone in (_read_zone(loader), *(["+00:00"] if rows.may_depend_on_zone(columns) else [])):
        for server in (scratch, loader):
            server.run(f"{ACCEPT_STORED_VALUES}, time_zone = %s", zone)
        loader.run(scratch.run(f"SHOW CREATE TABLE {source}")[0][1])
        for batch in rows.read_batches(scratch, source, written, zone, limit) if stats["rows"] else ():
            loader.run(insert + batch)
        if rows.compute_checksum(loader, target, columns) == expected:
            return
        loader.run(f"DROP TABLE {target}")
    generated = ", ".join(one.name for one in columns if one.generated == "STORED")
    cause = f" (its generated columns {generated} may have been computed in another time zone)" if generated else ""
    detail = f"the loaded table {name}.{table} differs from its source{cause}, so {name} was not changed"
    raise ToolFailed("differs", f"{detail}; restore with --keep to read its rows")
