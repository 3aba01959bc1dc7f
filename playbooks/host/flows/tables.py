"""Reads the definitions of a data flow's tables, checks that they can be replicated, and publishes them."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping
from dataclasses import dataclass, field

from psycopg import sql

from playbooks.host.database.patroni_limits import Connection
from playbooks.host.flows.settings import FlowProblem, FlowSpec

USER_SCHEMA = "nspname !~ '^(pg_|information_schema$|govcloud_flows$)'"
NOT_IN_EXTENSION = "NOT EXISTS (SELECT FROM pg_depend WHERE (classid, objid, deptype) = (c.tableoid, c.oid, 'e'))"
"""The condition that the relation `c` is not a part of an extension, such as PostGIS's spatial_ref_sys."""
# Strategy 3 of a B-tree is its equality operator.
TABLES = f"""
SELECT nspname || '.' || relname, format('%%I.%%I', nspname, relname), c.oid, relfilenode, relpersistence = 'p',
    relreplident = 'f', coalesce(a.types, '{{}}'), coalesce(a.casts, '{{}}'), coalesce(a.generated, '{{}}'), a.numbers,
    a.versions, coalesce(a.fixed, '{{}}'), coalesce(k.operators, '{{}}'), p.names
FROM pg_class c JOIN pg_namespace n ON n.oid = relnamespace, LATERAL (
    SELECT json_object_agg(attname, format_type(atttypid, atttypmod) ORDER BY attnum) FILTER (WHERE is_plain) AS types,
        json_object_agg(attname, format_type(atttypid, -1) ORDER BY attnum) AS casts,
        array_agg(attname::text ORDER BY attname) FILTER (WHERE NOT is_plain) AS generated,
        array_agg(attnum ORDER BY attnum) AS numbers, array_agg(a.xmin::text ORDER BY attnum) AS versions,
        array_agg(attname::text ORDER BY attnum) FILTER (WHERE attidentity = 'a') AS fixed
    FROM pg_attribute a, LATERAL (SELECT attgenerated = '') AS plain (is_plain)
    WHERE attrelid = c.oid AND attnum > 0 AND NOT attisdropped) a, LATERAL (
    SELECT json_object_agg(attname, format('OPERATOR(%%s.%%s)', oprnamespace::regnamespace, oprname) ORDER BY attname)
    FROM pg_index, unnest(indkey::int2[], indclass::oid[]) AS part (number, class), pg_attribute, pg_opclass o,
        pg_amop, pg_operator e
    WHERE indrelid = c.oid AND indimmediate AND indisvalid
        AND CASE relreplident WHEN 'i' THEN indisreplident WHEN 'n' THEN false ELSE indisprimary END
        AND (attrelid, attnum) = (indrelid, number) AND o.oid = class AND e.oid = amopopr
        AND (amopfamily, amoplefttype, amoprighttype, amopstrategy) = (opcfamily, opcintype, opcintype, 3)
    ) AS k (operators), LATERAL (
    SELECT ARRAY(SELECT s.nspname || '.' || r.relname FROM pg_partition_ancestors(c.oid)
        JOIN pg_class r ON r.oid = relid JOIN pg_namespace s ON s.oid = r.relnamespace
        WHERE r.oid <> c.oid)) AS p (names)
WHERE relkind = 'r' AND {USER_SCHEMA}
    AND ((%s AND {NOT_IN_EXTENSION}) OR (p.names || (nspname || '.' || relname))::text[] && %s::text[])
ORDER BY 1
"""


@dataclass(frozen=True)
class FlowTable:
    """The definition of a table in a data flow's source or target database.

    `columns` maps column names to types, without the `generated` columns. `casts` has the types without their lengths,
    because a cast to a length would cut a longer value off instead of refusing it. `key` maps the columns of the
    replica identity index or primary key to their equality operators. `identity_columns` are GENERATED ALWAYS AS
    IDENTITY, and `parents` are the partitioned tables that the table belongs to.

    `column_numbers` and `column_versions` reveal a re-created or converted column, which alters rows without appearing
    in the replication stream. `file`, the relfilenode, also changes with a TRUNCATE, which does appear there.
    """

    quoted_name: str
    oid: int
    file: int = field(compare=False, repr=False)
    is_logged: bool
    has_full_identity: bool
    columns: dict[str, str]
    casts: dict[str, str]
    generated: list[str]
    column_numbers: list[int]
    column_versions: list[str]
    identity_columns: list[str]
    key: dict[str, str]
    parents: list[str]


def quote_names(names: Iterable[str]) -> str:
    return ", ".join('"' + name.replace('"', '""') + '"' for name in names)


def read_tables(connection: Connection, flow: FlowSpec) -> dict[str, FlowTable]:
    rows = connection.execute(TABLES, [not flow.tables, list(flow.tables)])
    return {name: FlowTable(*values) for name, *values in rows}


def list_table_problems(flow: FlowSpec, tables: Mapping[str, FlowTable]) -> Iterator[FlowProblem]:
    """Yield a problem for the tables that cannot be published, or whose updates would fail if they were."""
    partial = {name: set(table.key) for name, table in tables.items() if not table.has_full_identity}
    found = {*tables, *(parent for table in tables.values() for parent in table.parents)}
    offenders = {
        "source-table-missing": [name for name in flow.tables if name not in found] if found or flow.tables else ["*"],
        "table-unlogged": [name for name, table in tables.items() if not table.is_logged],
        "key-missing": [name for name, key in partial.items() if not key or key - tables[name].columns.keys()],
        "filter-outside-key": [name for name, key in partial.items() if flow.where.keys() - key],
    }
    return (FlowProblem(code, ", ".join(names)) for code, names in offenders.items() if names)


def check_target_tables(flow: FlowSpec, source: Mapping[str, FlowTable], target: Mapping[str, FlowTable]) -> None:
    """Raise FlowProblem if a source table is missing at the target, or is unlogged or has other columns there."""
    for name, table in source.items():
        if name not in target:
            raise FlowProblem("target-table-missing", name)
        if not target[name].is_logged:
            raise FlowProblem("table-unlogged", name)
        if differing := sorted(table.columns.items() ^ target[name].columns.items()):
            raise FlowProblem("columns-differ", ", ".join(f"{name}.{column} {kind}" for column, kind in differing))
        if flow.max_downtime_s is not None and (unshared := {*table.generated} ^ {*target[name].generated}):
            raise FlowProblem("columns-differ", ", ".join(f"{name}.{column}" for column in sorted(unshared)))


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
