"""Finds, before a wave copies anything, what would stop the migration or change the application's results."""

from __future__ import annotations

from collections.abc import Iterator

from playbooks.host.database.patroni_limits import Connection
from playbooks.host.flows.replicator import Replicator
from playbooks.host.flows.settings import FlowProblem, fetch_value, name_table_in_errors
from playbooks.host.flows.tables import NOT_IN_EXTENSION, USER_SCHEMA, list_table_problems, read_tables

SECURED_TABLES = f"""
SELECT nspname || '.' || relname FROM pg_class c JOIN pg_namespace n ON n.oid = relnamespace
WHERE relrowsecurity AND {USER_SCHEMA} AND {NOT_IN_EXTENSION}
"""
POLICY_ROLES = "SELECT rolname FROM pg_roles r WHERE EXISTS (SELECT FROM pg_policy WHERE r.oid = ANY (polroles))"
USABLE_EXTENSIONS = """
SELECT extname FROM pg_extension
UNION SELECT name FROM pg_available_extension_versions WHERE trusted OR NOT superuser
"""
UNREADABLE_OBJECTS = """
SELECT DISTINCT 'large objects of ' || lomowner::regrole FROM pg_largeobject_metadata
WHERE NOT pg_has_role(lomowner, 'USAGE')
"""
UNOWNED_RELATIONS = f"""
SELECT nspname || '.' || relname FROM pg_class c JOIN pg_namespace n ON n.oid = relnamespace
WHERE relkind IN ('r', 'p', 'S', 'm') AND NOT pg_has_role(relowner, 'USAGE') AND {USER_SCHEMA} AND {NOT_IN_EXTENSION}
"""
LOCALE = "SELECT concat_ws(' ', datcollate, to_json(d)->>'daticulocale', to_json(d)->>'datlocale') FROM pg_database d"


def list_obstacles(forward: Replicator) -> Iterator[FlowProblem]:
    """Yield everything that keeps the old database from being migrated."""
    source, target = forward.source, forward.target
    tables = read_tables(source, forward.flow)
    yield from forward.slot.list_server_problems()
    if source.info.server_version // 10000 > target.info.server_version // 10000:
        yield FlowProblem("source-newer", str(source.info.server_version // 10000))
    yield from list_table_problems(forward.flow, tables)
    forced = _read_names(source, f"{SECURED_TABLES} AND relforcerowsecurity")
    unowned = _read_names(source, UNOWNED_RELATIONS)
    offenders = {
        "extension-missing": _read_names(source, "SELECT extname FROM pg_extension")
        - _read_names(target, USABLE_EXTENSIONS),
        "role-missing": _read_names(source, POLICY_ROLES) - _read_names(target, "SELECT rolname FROM pg_roles"),
        "row-security-forced": forced,
        "not-owner": unowned | _read_names(source, UNREADABLE_OBJECTS),
    }
    yield from (FlowProblem(code, ", ".join(sorted(names))) for code, names in offenders.items() if names)
    # Only SQL_ASCII stores bytes without checking them.
    for name in sorted(tables.keys() - forced - unowned) if _read_encoding(source) == "SQL_ASCII" else ():
        query = f"SELECT count(convert_to(ROW(t.*)::text, 'UTF8')) FROM ONLY {tables[name].quoted_name} t"
        try:
            with name_table_in_errors(name):
                source.execute(query)
        except FlowProblem:
            yield FlowProblem("text-not-utf8", name)


def list_warnings(source: Connection, target: Connection) -> Iterator[tuple[str, str]]:
    """Yield the code and the detail of each difference that does not stop the migration."""
    if secured := _read_names(source, SECURED_TABLES):
        yield "row-security-bypassed", ", ".join(sorted(secured))
    if (encoding := _read_encoding(source)) != "UTF8":
        yield "encoding-narrower", encoding
    old, new = (fetch_value(side, f"{LOCALE} WHERE datname = current_database()") for side in (source, target))
    if old != new:
        yield "collation-differs", f"{old}, {new}"


def _read_encoding(connection: Connection) -> str:
    return str(fetch_value(connection, "SHOW server_encoding"))


def _read_names(connection: Connection, query: str) -> set[str]:
    return {name for (name,) in connection.execute(query)}
