"""Reads the definitions of a data flow's tables, checks that they can be replicated, and publishes them."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from dataclasses import dataclass

from psycopg import sql

from playbooks.host.database.patroni_limits import Connection
from playbooks.host.flows.settings import FlowProblem, FlowSpec

USER_SCHEMA = "nspname !~ '^(pg_|information_schema$|govcloud_flows$)'"
TABLES = f"""
SELECT nspname || '.' || relname, format('%%I.%%I', nspname, relname), c.oid, relfilenode, relpersistence = 'p',
    relreplident = 'f', coalesce(a.types, '{{}}'), a.numbers, coalesce(a.fixed, '{{}}'),
    ARRAY(SELECT attname::text FROM pg_index JOIN pg_attribute ON attrelid = indrelid
            AND attnum = ANY ((indkey::int2[])[0:indnkeyatts - 1])
        WHERE indrelid = c.oid AND indimmediate AND indisvalid
            AND CASE relreplident WHEN 'i' THEN indisreplident WHEN 'n' THEN false ELSE indisprimary END ORDER BY 1)
FROM pg_class c JOIN pg_namespace n ON n.oid = relnamespace, LATERAL (
    SELECT json_object_agg(attname, format_type(atttypid, atttypmod) ORDER BY attnum) AS types,
        array_agg(attnum ORDER BY attnum) AS numbers, array_agg(attname::text) FILTER (WHERE attidentity = 'a') AS fixed
    FROM pg_attribute WHERE attrelid = c.oid AND attnum > 0 AND NOT attisdropped AND attgenerated = '') a
WHERE relkind = 'r' AND {USER_SCHEMA} AND (%s OR nspname || '.' || relname = ANY (%s)) ORDER BY 1
"""


@dataclass(frozen=True)
class FlowTable:
    """The definition of a table in a data flow's source or target database.

    `columns` maps column names to types, without generated columns. `key` lists the columns of the replica identity
    index or primary key, and `identity_columns` those that are GENERATED ALWAYS AS IDENTITY.

    `file` (the relfilenode) and `column_numbers` reveal a table rewrite or a re-created column. Both can alter rows
    without appearing in the replication stream.
    """

    quoted_name: str
    oid: int
    file: int
    is_logged: bool
    has_full_identity: bool
    columns: dict[str, str]
    column_numbers: list[int]
    identity_columns: list[str]
    key: list[str]


def quote_names(names: Iterable[str]) -> str:
    return ", ".join('"' + name.replace('"', '""') + '"' for name in names)


def read_tables(connection: Connection, flow: FlowSpec) -> dict[str, FlowTable]:
    rows = connection.execute(TABLES, [not flow.tables, list(flow.tables)])
    return {name: FlowTable(*values) for name, *values in rows}


def check_source_tables(flow: FlowSpec, tables: Mapping[str, FlowTable]) -> None:
    """Raise FlowProblem if a table cannot be published, or if publishing it would make its updates fail."""
    partial = {name: set(table.key) for name, table in tables.items() if not table.has_full_identity}
    offenders = {
        "source-table-missing": [name for name in flow.tables if name not in tables]
        if tables or flow.tables
        else ["*"],
        "table-unlogged": [name for name, table in tables.items() if not table.is_logged],
        "key-missing": [name for name, key in partial.items() if not key or key - tables[name].columns.keys()],
        "filter-outside-key": [name for name, key in partial.items() if flow.where.keys() - key],
    }
    for code, names in offenders.items():
        if names:
            raise FlowProblem(code, ", ".join(names))


def check_target_tables(source: Mapping[str, FlowTable], target: Mapping[str, FlowTable]) -> None:
    """Raise FlowProblem if a source table is missing at the target, or is unlogged or has other columns there."""
    for name, table in source.items():
        if name not in target:
            raise FlowProblem("target-table-missing", name)
        if not target[name].is_logged:
            raise FlowProblem("table-unlogged", name)
        if differing := sorted(table.columns.items() ^ target[name].columns.items()):
            raise FlowProblem("columns-differ", ", ".join(f"{name}.{column} {kind}" for column, kind in differing))


def build_row_filter(flow: FlowSpec) -> str:
    """Return a data flow's `where` setting as an SQL condition."""
    tests = (
        f"{quote_names([column])} IN ({', '.join(map(sql.quote, values))})" for column, values in flow.where.items()
    )
    return " AND ".join(sorted(tests)) or "true"


def publish_tables(connection: Connection, flow: FlowSpec, tables: Mapping[str, FlowTable]) -> None:
    where = f" WHERE ({build_row_filter(flow)})" if flow.where else ""
    listed = ", ".join(f"ONLY {table.quoted_name}{where}" for table in tables.values())
    connection.execute(f"DROP PUBLICATION IF EXISTS {flow.slot}; CREATE PUBLICATION {flow.slot} FOR TABLE {listed}")
