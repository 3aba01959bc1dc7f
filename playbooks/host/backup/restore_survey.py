"""Describes all that a put-back compares in a restored or a live database: rows, definitions and sequences."""

from __future__ import annotations

import json
import re
from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import Any

from playbooks.host.backup.restore_definitions import checksum_definitions, describe_dependencies
from playbooks.host.backup.restore_tables import (
    KEPT,
    LIVE,
    PARALLEL_SCAN,
    RELATIONS,
    ScanMeter,
    Server,
    checksum_query,
    literal,
    select_family,
)
from playbooks.host.backup.restore_types import (
    PostgresCall,
    TableStats,
)
from playbooks.host.calls import Channel

TABLE_NAMES = f"""
SELECT coalesce(json_agg(json_build_array(nspname, relname, c.oid::regclass)), '[]')
FROM json_object_keys(({RELATIONS} AND relkind <> 'm')) AS name
JOIN pg_class c ON c.oid = name::regclass JOIN pg_namespace n ON n.oid = relnamespace
"""
# `family` has the chosen tables, or all relations. Materialized views are listed after those that they read; the
# limit on the depth ends a cycle of views.
CATALOG_FACTS = f"""
SET jit = off;
WITH RECURSIVE family (id) AS ({{family}}),
ancestors AS (SELECT id FROM family UNION SELECT inhparent FROM ancestors JOIN pg_inherits ON inhrelid = id),
readers AS (
    SELECT id, 0 AS depth FROM ancestors UNION SELECT ev_class, depth + 1 FROM readers
    JOIN pg_depend ON (refclassid, refobjid, classid) = ('pg_class'::regclass, id, 'pg_rewrite'::regclass)
    JOIN pg_rewrite r ON r.oid = objid WHERE ev_class <> id AND ev_type = '1' AND depth < {{depth}}),
used AS (
    SELECT objid FROM pg_depend WHERE classid = 'pg_class'::regclass AND refobjid IN (TABLE ancestors)
    UNION SELECT refobjid FROM pg_depend JOIN pg_attrdef d ON d.oid = objid
    WHERE classid = d.tableoid AND adrelid IN (TABLE ancestors) UNION TABLE family)
SELECT json_build_object(
    'ancestors', ARRAY(SELECT id::regclass FROM (TABLE ancestors EXCEPT TABLE family) AS above),
    'unlogged', ({{relations}} AND relkind = 'r' AND relpersistence = 'u' AND c.oid IN (TABLE family)),
    'materialized', ({{relations}} AND relkind = 'm' AND c.oid IN (SELECT id FROM readers)),
    'populated', (SELECT coalesce(json_object_agg(id::regclass, relispopulated ORDER BY depth, id), '{{{{}}}}')
        FROM (SELECT id, max(depth) AS depth FROM readers GROUP BY id) AS deepest JOIN pg_class c ON c.oid = id
        WHERE relkind = 'm'),
    'sequences', (SELECT coalesce(json_object_agg(c.oid::regclass, json_build_object('oid', c.oid::bigint,
            'is_logged', relpersistence = 'p', 'step', seqincrement, 'cycles', seqcycle)), '{{{{}}}}')
        FROM pg_sequence JOIN pg_class c ON c.oid = seqrelid JOIN pg_namespace n ON n.oid = relnamespace
        WHERE c.oid IN (TABLE used) AND nspname !~ '^(pg_|govcloud$|{KEPT}$)'),
    'sequence_files', (SELECT coalesce(json_object_agg(seqrelid::regclass, pg_relation_filepath(seqrelid)), '{{{{}}}}')
        FROM pg_sequence),
    'settings', (SELECT md5(concat_ws(' ', encoding, datcollate, datctype, to_json(d) ->> 'daticulocale',
            to_json(d) ->> 'datlocale', ARRAY(SELECT setrole || ' ' || lower(option_name) || '=' || option_value
                FROM pg_db_role_setting, pg_options_to_table(setconfig) WHERE setdatabase = d.oid ORDER BY 1)))
        FROM pg_database d WHERE datname = current_database()))
"""
# The WAL, and so a restored copy, has a sequence at `logged`, which is up to 32 values ahead of the last one issued.
# An unlogged sequence that was created by WAL replay can be without its row.
POSITION = """
SELECT jsonb_build_object('last', max(last), 'logged', max(last + log_cnt * {step}::numeric))
FROM {name}, CAST(last_value - (NOT is_called)::int * {step}::numeric AS numeric) AS last
"""
ALL_RELATIONS = "SELECT oid FROM pg_class WHERE relkind IN ('r', 'p', 'm', 'S')"
SETTINGS_LABEL = "DATABASE settings and collation"
ObjectGraph = Mapping[str, Mapping[str, Any]]
"""The `kind`, `owner` and `needs` of each object of a database, by its label and in the order of loading."""
_PART = r'(?:"((?:[^"]|"")+)"|([^".]+))'


@dataclass(frozen=True)
class DatabaseSurvey:
    """The contents of a database, or of one table and its descendants.

    `tables` are those whose rows are in a backup. `definitions` has a checksum for each object's label. `ancestors`
    are the tables from which the chosen one inherits.
    """

    tables: TableStats = field(default_factory=dict)
    unlogged: TableStats = field(default_factory=dict)
    materialized: TableStats = field(default_factory=dict)
    sequences: TableStats = field(default_factory=dict)
    sequence_files: Mapping[str, str] = field(default_factory=dict)
    definitions: Mapping[str, str] = field(default_factory=dict)
    ancestors: list[str] = field(default_factory=list)

    @property
    def contents(self) -> TableStats:
        """The tables and materialized views whose rows can be compared."""
        views = {name: {"rows": None, "checksum": "", **own} for name, own in self.materialized.items()}
        return {**self.tables, **views}


def rank_name(wanted: str, schema: str, name: str) -> int | None:
    """Return how well a user's text names a table, from 0 for the best match, or None if it does not.

    The text may be the plain name or its SQL form. Schemas other than public, and another case, count for less.
    """
    readings = [("", wanted), *([(schema, name)] if wanted == f"{schema}.{name}" else [])]
    if parts := re.fullmatch(rf"(?:{_PART}\.)?{_PART}", wanted):
        quoted, plain = parts.groups("")[::2], parts.groups("")[1::2]
        in_schema, own = (one.replace('""', '"') or other.lower() for one, other in zip(quoted, plain, strict=True))
        readings.append((in_schema, own))
    ranks = [
        2 * ((in_schema or schema, own) != (schema, name)) + (not in_schema and schema != "public")
        for in_schema, own in readings
        if ((in_schema or schema).lower(), own.lower()) == (schema.lower(), name.lower())
    ]
    return min(ranks, default=None)


@dataclass(frozen=True)
class FindTable(PostgresCall[list[tuple[str, str]]]):
    """Finds the database and the SQL name of each table that matches a user's text best."""

    socket: str
    database: str
    table: str

    def run(self, _: Channel, /) -> list[tuple[str, str]]:
        server = Server(self.socket)
        ranked = [
            (rank, name, sql_name)
            for name in server.databases()
            if self.database in {"", name}
            for schema, own, sql_name in json.loads(server.ask(TABLE_NAMES, name))
            if (rank := rank_name(self.table, schema, own)) is not None
        ]
        return [(name, sql_name) for rank, name, sql_name in ranked if rank == min(ranked)[0]]


def _read_contents(server: Server, database: str, facts: Mapping[str, Any]) -> None:
    """Add to `facts` the checksums of materialized views, the rows of unlogged tables and the sequences' positions."""
    queries = [
        (own, name, checksum_query(name, own)) for name, own in facts["materialized"].items() if own["is_populated"]
    ]
    count = "SELECT jsonb_build_object('rows', count(*)) FROM ONLY {}"
    queries += ((own, name, count.format(name)) for name, own in facts["unlogged"].items())
    queries += ((own, name, POSITION.format(name=name, step=own["step"])) for name, own in facts["sequences"].items())
    if queries:
        reader = server.build_reader(database)
        script = ";\n".join(reader.confine_query(name, query, "jsonb") for _, name, query in queries)
        # A refresh of a materialized view blocks its readers, and may take long.
        output = server.ask(f"{reader.preamble} {PARALLEL_SCAN}; SET lock_timeout = 0; {script}", database)
        for (own, _, _), line in zip(queries, output.splitlines(), strict=True):
            own.update(json.loads(line))


def survey_database(server: Server, database: str, table: str = "") -> DatabaseSurvey:
    """Describe a database, or one table with its descendants, sequences and the materialized views that read it."""
    tables = server.tables(database, table)[1]
    family = select_family(f"to_regclass({literal(table)})") if table else ALL_RELATIONS
    query = CATALOG_FACTS.format(family=family, relations=RELATIONS, depth=50 if table else 0)
    facts = json.loads(server.ask(query, database))
    views, settings = facts["materialized"], facts.pop("settings")
    facts["materialized"] = {
        name: views[name] | {"is_populated": is_populated, "references": None}
        for name, is_populated in facts.pop("populated").items()
        if name in views
    }
    _read_contents(server, database, facts)
    facts["sequences"] = {name: own for name, own in facts["sequences"].items() if own["last"] is not None}
    if not table:
        definitions = checksum_definitions(server, database) | {SETTINGS_LABEL: settings}
    else:
        chosen = [*tables, *facts["unlogged"]]
        definitions = checksum_definitions(server, database, chosen) if chosen else {}
    return DatabaseSurvey(tables=tables, definitions=definitions, **facts)


@dataclass(frozen=True)
class SurveyDatabases(PostgresCall[dict[str, DatabaseSurvey]]):
    """Surveys a database, or all if `database` is empty. Without a `socket`, they are the live ones."""

    database: str
    table: str
    socket: str = ""

    def run(self, channel: Channel, /) -> dict[str, DatabaseSurvey]:
        server = Server(self.socket or LIVE)
        channel.watch(ScanMeter(server).measure)
        names = [name for name in server.databases() if self.database in {"", name}]
        return {name: survey_database(server, name, self.table) for name in names}


@dataclass(frozen=True)
class ListDependencies(PostgresCall[ObjectGraph]):
    """Lists all objects of a database, each with those that it needs."""

    database: str
    socket: str = ""

    def run(self, _: Channel, /) -> ObjectGraph:
        return describe_dependencies(Server(self.socket or LIVE), self.database)
