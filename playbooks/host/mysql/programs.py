"""Reads and creates a database's views, routines and triggers, with the settings under which they were defined."""

from __future__ import annotations

from collections.abc import Sequence
from typing import NamedTuple

import pymysql

from playbooks.host.mysql.server import Server, quote

READ_PROGRAMS = """SELECT routine_type, routine_name, definer, 0, '' FROM information_schema.routines
    WHERE routine_schema = %s
    UNION ALL SELECT 'VIEW', table_name, definer, 0, '' FROM information_schema.views WHERE table_schema = %s
    UNION ALL SELECT 'TRIGGER', trigger_name, definer, action_order, event_object_table
    FROM information_schema.triggers WHERE trigger_schema = %s ORDER BY 4, 1, 2"""


class StoredProgram(NamedTuple):
    """A view, routine or trigger. Its literals have `collation`, and its variables `database_collation`."""

    kind: str
    name: str
    definer: str
    sql_mode: str
    statement: str
    collation: str
    database_collation: str


def read_collation(server: Server, database: str) -> str:
    query = "SELECT default_collation_name FROM information_schema.schemata WHERE schema_name = %s"
    return str(server.read_value(query, database))


def set_collation(server: Server, database: str, collation: str) -> None:
    if collation and collation != read_collation(server, database):
        server.run(f"ALTER DATABASE {quote(database)} COLLATE {quote(collation)}")


def read_programs(server: Server, database: str, table: str = "") -> list[StoredProgram]:
    """Return a database's programs, or only the triggers of `table`."""
    server.run("SET sql_mode = ''")
    server.run(f"USE {quote(database)}")  # a view's statement then omits the database's name
    programs, found = [], server.run(READ_PROGRAMS, database, database, database)
    for kind, name, definer, *_ in (one for one in found if table in {"", one[4]}):
        row = server.run(f"SHOW CREATE {kind} {quote(name)}")[0]
        definition = ("", row[1], row[3], "") if kind == "VIEW" else (row[1], row[2], row[4], row[5])
        programs.append(StoredProgram(kind, name, definer, *definition))
    return programs


def drop_programs(server: Server, database: str, programs: Sequence[StoredProgram]) -> None:
    for program in programs:
        server.run(f"DROP {program.kind} IF EXISTS {quote(database, program.name)}")


def create_programs(server: Server, database: str, programs: Sequence[StoredProgram]) -> str:
    """Create as many as possible, and describe the failures. This can change the database's collation."""
    failed = {}
    for program in programs:
        set_collation(server, database, program.database_collation)
        server.run(f"USE {quote(database)}")
        server.run("SET sql_mode = %s, collation_connection = %s", program.sql_mode, program.collation)
        try:
            server.run(program.statement)
        except pymysql.Error as error:
            failed[program] = f"{program.name} cannot be created: {error}"
        server.run("SET NAMES utf8mb4, sql_mode = DEFAULT")
    if 0 < len(failed) < len(programs):  # a view may need one that comes later
        return create_programs(server, database, list(failed))
    return "; ".join(failed.values())[:600]
