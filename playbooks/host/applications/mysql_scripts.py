"""Runs a vendor's SQL script in an application's live database. Unlike a dump, it gets the server's own SQL mode."""

from __future__ import annotations

from typing import Any

import pymysql

from playbooks.host.applications.records import ScriptFailed
from playbooks.host.mysql import dump_definitions as definitions
from playbooks.host.mysql.dump_definitions import ParsedStatement
from playbooks.host.mysql.dump_report import DumpReport
from playbooks.host.mysql.dump_statements import Dialect, StatementReader

COLLATION = "utf8mb4_0900_ai_ci"
HINTS = {
    **dict.fromkeys((1068, 1075, 4109, 4111), "If the table has a generated key, set `generated_keys: false`."),
    3098: "A table needs a primary key before it can take rows.",
}


def run_statements(cursor: Any, database: str, script: str) -> None:
    """Run a script up to its first error, in `database` instead of the one that it names. Raises ScriptFailed."""
    reader, former = StatementReader([script.encode(), b"\n;"]), set[str]()
    try:
        reader.dialect = _read_dialect(cursor)
        for statement in (one for one in reader if not one.is_comment):
            sql = ParsedStatement(statement.text, reader.dialect)
            if sql.verb == "USE":
                former.add(sql.read_used_database().lower())
            elif (sql.verb, sql.kind) == ("CREATE", "DATABASE"):
                former.add(sql.name.lower())
            if len(former) > 1:
                raise ScriptFailed(reader.line, "the file names a second database. Give each its own file and need.")
            if _adapt_statement(sql, former, database):
                cursor.execute(sql.render())
                while cursor.nextset():  # a procedure can fail after its first result
                    pass
            if sql.verb == "SET":
                reader.dialect = _read_dialect(cursor)
    except pymysql.Error as error:
        code, message = error.args[0], str(error.args[-1]).replace("\n", " ")
        raise ScriptFailed(reader.line, f"{message} ({code}). {HINTS.get(code, '')}".strip()) from None
    if reader.rest.strip(b"\r\n ;"):
        raise ScriptFailed(reader.line, "this statement has no end.")


def _adapt_statement(sql: ParsedStatement, former: set[str], database: str) -> bool:
    """Edit a statement for this server, and return whether it should run."""
    if sql.kind == "DATABASE":
        return definitions.adapt_database(sql)
    definitions.rename_database(sql, former, database)
    if sql.verb == "SET":
        definitions.adapt_settings(sql, COLLATION)
    elif sql.verb in {"CREATE", "ALTER"}:
        definitions.adapt_definition(sql, 0, COLLATION, DumpReport())
    return sql.verb not in {"", "USE"}


def _read_dialect(cursor: Any) -> Dialect:
    """Return how the session reads quotes. The script is UTF-8, even if it was converted and still names GBK."""
    cursor.execute("SET character_set_client = utf8mb4, character_set_results = utf8mb4")
    cursor.execute("SELECT @@sql_mode LIMIT 1")
    (mode,) = cursor.fetchone()
    return Dialect.from_session("utf8mb4", mode)
