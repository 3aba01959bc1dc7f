"""Copies what logical replication leaves out: sequences, large objects and the contents of materialized views."""

from __future__ import annotations

from collections.abc import Mapping

from psycopg import sql

from playbooks.host.database.patroni_limits import Connection
from playbooks.host.flows.settings import fetch_value, use_application_settings
from playbooks.host.flows.tables import NOT_IN_EXTENSION, USER_SCHEMA
from playbooks.host.source_settings import CLIENT_SETTINGS

CHUNK_BYTES = 1 << 20
RELATIONS = f"""
SELECT format('%%I.%%I', nspname, relname) FROM pg_class c JOIN pg_namespace n ON n.oid = relnamespace
WHERE relkind = %s AND relispopulated AND {USER_SCHEMA} AND {NOT_IN_EXTENSION} ORDER BY c.oid
"""
# An object can exceed the size limit of a value. Only a large one is opened for its size, because it then stays open.
LARGE_OBJECTS = f"""
SELECT oid, size, CASE WHEN size < {CHUNK_BYTES} THEN md5(head) ELSE (
    SELECT md5(string_agg(md5(lo_get(oid, start, {CHUNK_BYTES})), '' ORDER BY start))
    FROM generate_series(0, size - 1, {CHUNK_BYTES}) start) END
FROM pg_largeobject_metadata, lo_get(oid, 0, {CHUNK_BYTES}) head, LATERAL (
    SELECT CASE WHEN length(head) < {CHUNK_BYTES} THEN length(head) ELSE lo_lseek64(lo_open(oid, 262144), 0, 2) END
    OFFSET 0) AS sized (size)
"""


def refresh_views(source: Connection, target: Connection, settings: Mapping[str, str]) -> None:
    """Refresh each materialized view at the target that is populated at the source, with the application's settings."""
    populated = set(source.execute(RELATIONS, ["m"]))
    # pg_restore has created the views in the order of their dependencies.
    views = target.execute(RELATIONS.replace(" AND relispopulated", ""), ["m"]).fetchall()
    with use_application_settings(target):
        for view in (view for view in views if view in populated):
            with target.transaction():
                for name in settings.keys() - CLIENT_SETTINGS:
                    target.execute("SELECT set_config(%s, %s, true)", [name, settings[name]])
                target.execute(f"REFRESH MATERIALIZED VIEW {view[0]}")


def analyze_tables(target: Connection) -> None:
    """Collect planner statistics, which autovacuum does late, and never for a partitioned table."""
    with use_application_settings(target):
        target.execute("ANALYZE")


def copy_sequences(source: Connection, target: Connection) -> None:
    names = [name for (name,) in source.execute(RELATIONS, ["S"])]
    if query := " UNION ALL ".join(f"SELECT {sql.quote(name)}, last_value, is_called FROM {name}" for name in names):
        target.cursor().executemany("SELECT setval(%s::regclass, %s, %s)", source.execute(query).fetchall())


def copy_large_objects(source: Connection, target: Connection) -> None:
    owner = fetch_value(target, "SELECT datdba::regrole::text FROM pg_database WHERE datname = current_database()")
    with source.transaction():
        source.execute("SET TRANSACTION ISOLATION LEVEL REPEATABLE READ")
        wanted, found = set(source.execute(LARGE_OBJECTS)), set(target.execute(LARGE_OBJECTS))
        for oid, _, _ in found - wanted:
            target.execute("SELECT lo_unlink(%s::oid)", [oid])
        for oid, size, _ in wanted - found:
            with target.transaction():
                target.execute(f"SELECT lo_create({oid}::oid); ALTER LARGE OBJECT {oid} OWNER TO {owner}")
                for start in range(0, size, CHUNK_BYTES):
                    [(chunk,)] = source.execute(f"SELECT lo_get({oid}::oid, %s, {CHUNK_BYTES})", [start], binary=True)
                    target.execute("SELECT lo_put(%s::oid, %s, %b)", [oid, start, chunk])
