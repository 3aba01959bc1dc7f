"""Finds, before a wave copies anything, what would stop the migration or change the application's results."""

from __future__ import annotations

from collections.abc import Iterator

from playbooks.host.database.patroni_limits import Connection
from playbooks.host.flows.replicator import Replicator
from playbooks.host.flows.settings import FlowProblem, fetch_value, name_table_in_errors
from playbooks.host.flows.tables import NOT_IN_EXTENSION, USER_SCHEMA, list_table_problems, read_tables
from playbooks.host.source_settings import LOCALE, ROLE_NAME_READERS, DatabaseLocale, is_same_zone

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
# The flow writes as the tables' owner, so it cannot force the policies that bind another role on the application.
BOUND_ROLES = f"""
SELECT format('%s.%s (%s)', nspname, relname, string_agg(rolname, ' ' ORDER BY rolname))
FROM pg_class c JOIN pg_namespace n ON n.oid = relnamespace, pg_roles r
WHERE relrowsecurity AND {USER_SCHEMA} AND {NOT_IN_EXTENSION} AND rolname !~ '^pg_' AND NOT rolbypassrls
AND NOT pg_has_role(r.oid, relowner, 'USAGE')
AND (NOT rolcanlogin OR has_database_privilege(r.oid, current_database(), 'CONNECT'))
AND (has_any_column_privilege(r.oid, c.oid, 'SELECT, INSERT, UPDATE') OR has_table_privilege(r.oid, c.oid, 'DELETE'))
GROUP BY nspname, relname
"""
# The flow's sessions are replicas, so these would change each row a second time.
REPLICA_TRIGGERS = """
SELECT tgname || ' on ' || tgrelid::regclass FROM pg_trigger WHERE tgenabled IN ('A', 'R')
AND tgrelid::regclass::text !~ '^govcloud_flows[.]'
UNION SELECT rulename || ' on ' || ev_class::regclass FROM pg_rewrite WHERE ev_enabled IN ('A', 'R')
"""
UNLOGGED_SEQUENCES = """
SELECT oid::regclass::text FROM pg_class c WHERE relkind = 'S' AND relpersistence = 'u' AND NOT EXISTS (
    SELECT FROM pg_depend JOIN pg_class t ON t.oid = refobjid WHERE objid = c.oid AND t.relpersistence = 'u')
"""
OWNER = "SELECT pg_get_userbyid(datdba) FROM pg_database WHERE datname = current_database()"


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
        "trigger-on-replica": _read_names(source, REPLICA_TRIGGERS),
        "sequence-unlogged": _read_names(source, UNLOGGED_SEQUENCES),
        "not-owner": unowned | _read_names(source, UNREADABLE_OBJECTS),
    }
    yield from (FlowProblem(code, ", ".join(sorted(names))) for code, names in offenders.items() if names)
    yield from list_changed_results(forward)
    # Only SQL_ASCII stores bytes without checking them.
    for name in sorted(tables.keys() - forced - unowned) if _read_encoding(source) == "SQL_ASCII" else ():
        query = f"SELECT count(convert_to(ROW(t.*)::text, 'UTF8')) FROM ONLY {tables[name].quoted_name} t"
        try:
            with name_table_in_errors(name):
                source.execute(query)
        except FlowProblem:
            yield FlowProblem("text-not-utf8", name)


def list_changed_results(forward: Replicator) -> Iterator[FlowProblem]:
    """Yield what would show the application other rows or times. It can appear without any change to the schema."""
    source, declared = forward.source, forward.flow.time_zone
    if bound := _read_names(source, BOUND_ROLES):
        yield FlowProblem("row-security-bypassed", ", ".join(sorted(bound)))
    views = _read_names(source, f"SELECT relation FROM ({ROLE_NAME_READERS}) AS readers WHERE NOT is_policy")
    if views and fetch_value(source, OWNER) != fetch_value(forward.target, OWNER):
        yield FlowProblem("role-name-used", ", ".join(sorted(views)))
    if declared and not is_same_zone(zone := fetch_value(source, "SHOW govcloud.timezone"), declared):
        yield FlowProblem("time-zone-differs", f"`time_zone: {zone}`")


def list_collation_problems(source: Connection, target: Connection) -> Iterator[FlowProblem]:
    if not (old := _read_locale(source)).is_met_by(_read_locale(target)):
        yield FlowProblem("collation-differs", f"`collation: {old.name_collation()[0]}`")


def list_warnings(source: Connection, target: Connection) -> Iterator[tuple[str, str]]:
    """Yield the code and the detail of each difference that does not stop the migration."""
    if (encoding := _read_encoding(source)) != "UTF8":
        yield "encoding-narrower", encoding
    old, new = _read_locale(source), _read_locale(target)
    if not (old.is_met_by(new) and old.name_collation()[1]):
        yield "collation-approximated", f"{old.icu_locale or old.collate}, {new.name_collation()[0]}"


def _read_locale(connection: Connection) -> DatabaseLocale:
    return DatabaseLocale(*connection.execute(LOCALE).fetchall()[0])


def _read_encoding(connection: Connection) -> str:
    return str(fetch_value(connection, "SHOW server_encoding"))


def _read_names(connection: Connection, query: str) -> set[str]:
    return {name for (name,) in connection.execute(query)}
