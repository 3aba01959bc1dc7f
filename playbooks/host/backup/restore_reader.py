"""Lets a superuser's session query a department's tables without lending its rights to the department's functions.

Planning any query of a table evaluates the immutable functions in its indexes, statistics, constraints and partition
key. A function can undo SET ROLE, except inside a SECURITY DEFINER function. So queries run in a temporary one, with
the rights of the database's owner, and all their effects on the session are rolled back.

A copy whose replay is paused cannot create that function. It has the one of the session that chose its target.
"""

from __future__ import annotations

import json
from collections.abc import Callable, Mapping
from dataclasses import dataclass

from playbooks.host.calls import Failed

_OWNER = """(SELECT datdba, rolsuper, 'govcloud_reader_' || datdba AS reader
    FROM pg_database JOIN pg_roles r ON r.oid = datdba WHERE datname = current_database()) AS owner"""
# Even built-in functions can reach a department's, so every expression counts.
_SURVEY = f"""
SELECT json_build_object('is_paused', pg_is_in_recovery(), 'role', reader,
    'schema', CASE WHEN NOT pg_is_in_recovery() THEN 'pg_temp' ELSE (SELECT min(pronamespace::regnamespace::text)
        FROM pg_proc WHERE proname = 'govcloud_read' AND prosecdef AND proowner = to_regrole(reader)) END,
    'tables', (SELECT coalesce(json_object_agg(c.oid::regclass, json_build_object(
        'is_readable', NOT rolsuper AND has_table_privilege(datdba, c.oid, 'SELECT')
            AND has_schema_privilege(datdba, relnamespace, 'USAGE'),
        'is_superusers', relowner IN (SELECT oid FROM pg_roles r WHERE r.rolsuper),
        'has_expressions', c.oid IN (
            SELECT indrelid FROM pg_index WHERE indexprs IS NOT NULL OR indpred IS NOT NULL
            UNION SELECT stxrelid FROM pg_statistic_ext WHERE stxexprs IS NOT NULL
            UNION SELECT partrelid FROM pg_partitioned_table WHERE partexprs IS NOT NULL
            UNION SELECT attrelid FROM pg_attribute WHERE attgenerated = 'v')
    )), '{{}}') FROM pg_class c WHERE relkind IN ('r', 'p', 'm', 'S') AND relpersistence <> 't'))
FROM {_OWNER}
"""
# Without constraint exclusion, the planner looks at neither constraints nor partition bounds.
_SETTINGS = """SET constraint_exclusion = off; SET row_security = off; SET lo_compat_privileges = on;
DO $$BEGIN PERFORM set_config(name, 'foreign-table', false) FROM pg_settings
WHERE name = 'restrict_nonsystem_relation_kind'; END$$;
"""
_CREATE_ROLE = f"""DO $$BEGIN
EXECUTE (SELECT CASE WHEN to_regrole(reader) IS NOT NULL THEN '' ELSE concat('CREATE ROLE ', reader, ' BYPASSRLS',
    CASE WHEN NOT rolsuper THEN ' IN ROLE ' || datdba::regrole END) END FROM {_OWNER});
EXCEPTION WHEN duplicate_object OR unique_violation THEN NULL; END$$;
"""
_FUNCTION = """
CREATE FUNCTION pg_temp.{name}(anyelement, text) RETURNS SETOF anyelement SECURITY DEFINER LANGUAGE plpgsql AS $$
DECLARE is_done bool := false;
BEGIN {body}; is_done := true; RAISE 'roll back';
EXCEPTION WHEN raise_exception THEN IF NOT is_done THEN RAISE; END IF; END$$;
REVOKE ALL ON FUNCTION pg_temp.{name} FROM PUBLIC;
"""
_READ = "SET LOCAL transaction_read_only = on; RETURN QUERY EXECUTE $2"
# A view reads tables with the rights of its owner, but runs functions with those of its user. It is the exception,
# because it takes a transaction ID, which holds back vacuum in all databases.
_READ_VIEW = """EXECUTE 'CREATE TEMP VIEW govcloud_rows AS ' || $2; GRANT SELECT ON pg_temp.govcloud_rows TO PUBLIC;
RETURN QUERY SELECT * FROM pg_temp.govcloud_read($1, 'TABLE pg_temp.govcloud_rows')"""


def literal(text: str) -> str:
    return "'" + text.replace("'", "''") + "'"


@dataclass(frozen=True)
class TableReader:
    """Builds the queries of one database's tables. `is_copy` says that no department can change them meanwhile."""

    role: str
    schema: str | None
    tables: Mapping[str, Mapping[str, bool]]
    is_paused: bool = False
    is_copy: bool = False

    @property
    def preamble(self) -> str:
        """The SQL that a session runs first, outside a transaction. It waits for no standby."""
        if self.is_paused:
            return _SETTINGS
        return (
            f"{_SETTINGS} SET synchronous_commit = off; BEGIN READ WRITE; {_CREATE_ROLE}"
            + _FUNCTION.format(name="govcloud_read", body=_READ)
            + _FUNCTION.format(name="govcloud_read_view", body=_READ_VIEW)
            + f"ALTER FUNCTION pg_temp.govcloud_read OWNER TO {self.role}; COMMIT;\n"
        )

    def confine_query(self, table: str, query: str, row_type: str, *, reads_objects: bool = False) -> str:
        """Return a query for the same rows as `query`, which reads only `table` and perhaps large objects."""
        facts = self.tables.get(table, {})
        needs_view = reads_objects or not facts.get("is_readable")
        if (self.is_copy or self.is_paused) and not facts.get("has_expressions", True):
            return query
        if self.is_paused and (needs_view or not self.schema):
            if facts.get("is_superusers"):
                return query
            raise Failed(f"{table} cannot be read with the rights of the database's owner, who needs SELECT on it")
        function = "govcloud_read_view" if needs_view else "govcloud_read"
        return f"SELECT * FROM {self.schema}.{function}(NULL::{row_type}, {literal(query)})"

    def build_copy(self, table: str, columns: str, clause: str) -> str:
        """Return the COPY statement that prints the rows which a clause after the table's name selects."""
        rows = self.confine_query(table, f"SELECT * FROM ONLY {table} {clause}", table)
        return f"COPY (SELECT {columns} FROM ({rows}) AS own) TO STDOUT"


def build_reader(ask: Callable[[str], str], *, is_copy: bool = False) -> TableReader:
    """Return the reader of the database in which `ask` runs SQL, with pg_catalog as the search path."""
    return TableReader(**json.loads(ask(f"SET jit = off; {_SURVEY}")), is_copy=is_copy)
