"""Describes what an application's account sees in a PostgreSQL database, by queries that use none of govcloud's code.

The description has neither owners nor the database's name, so databases of different accounts can be compared.
"""

from collections.abc import Collection, Iterator
from typing import Any

import psycopg

from tests.playbooks.host.backup.random_schemas import UNITS

ApplicationView = dict[tuple[str, str], Any]
"""What the account sees, by aspect (such as `rows` or `next`) and by the name of the object."""
SETTINGS = (
    *("TimeZone", "search_path", "DateStyle", "IntervalStyle", "bytea_output", "default_text_search_config"),
    *("extra_float_digits", "work_mem", "app.region", "server_encoding"),
)
OWN = """WITH spaces AS (SELECT oid, nspname FROM pg_namespace WHERE nspname !~ '^(pg_|information_schema|govcloud)'),
members AS (SELECT objid FROM pg_depend WHERE deptype = 'e'),
relations AS (SELECT c.*, format('%I.%I', nspname, relname) AS name FROM pg_class c
    JOIN spaces s ON s.oid = relnamespace WHERE c.oid NOT IN (TABLE members)),
functions AS (SELECT p.*, format('%I.%I', nspname, proname) AS name FROM pg_proc p
    JOIN spaces s ON s.oid = pronamespace WHERE p.oid NOT IN (TABLE members))
"""
DEFINITIONS = f"""{OWN}
SELECT 'relation', name, concat_ws(' ', relkind, oid::regclass, pg_get_expr(relpartbound, oid), pg_get_viewdef(oid),
    obj_description(oid, 'pg_class'), ARRAY(SELECT inhparent::regclass FROM pg_inherits WHERE inhrelid = r.oid))
    FROM relations r WHERE relkind NOT IN ('i', 'I')
UNION ALL SELECT 'persistence', name, relpersistence::text FROM relations WHERE relkind = 'r'
UNION ALL SELECT 'row security', name, row_security_active(oid)::text FROM relations WHERE relkind IN ('r', 'p')
UNION ALL SELECT 'privileges', name, ARRAY(SELECT has_table_privilege(r.oid, verb)
    FROM unnest(ARRAY['SELECT', 'INSERT', 'UPDATE', 'DELETE']) verb)::text FROM relations r WHERE relkind IN ('r', 'p')
UNION ALL SELECT 'columns', name, string_agg(concat_ws(' ', attname, format_type(atttypid, atttypmod), attnotnull,
    attidentity, attgenerated, attcollation::regcollation, pg_get_expr(adbin, adrelid)), ', ' ORDER BY attnum)
    FROM relations r JOIN pg_attribute ON attrelid = r.oid LEFT JOIN pg_attrdef ON (adrelid, adnum) = (r.oid, attnum)
    WHERE attnum > 0 AND NOT attisdropped AND relkind IN ('r', 'p', 'v', 'm') GROUP BY name
UNION ALL SELECT 'constraint', name || ' ' || conname, pg_get_constraintdef(c.oid)
    FROM relations r JOIN pg_constraint c ON conrelid = r.oid WHERE conparentid = 0
UNION ALL SELECT 'index', name, pg_get_indexdef(oid) FROM relations WHERE relkind IN ('i', 'I')
UNION ALL SELECT 'trigger', name || ' ' || tgname, concat(pg_get_triggerdef(t.oid), tgenabled)
    FROM relations r JOIN pg_trigger t ON tgrelid = r.oid WHERE NOT tgisinternal
UNION ALL SELECT 'policy', format('%I.%I %s', schemaname, tablename, policyname), concat(cmd, qual, with_check)
    FROM pg_policies
UNION ALL SELECT 'function', name, pg_get_functiondef(oid) FROM functions
UNION ALL SELECT 'type', typname, concat(typdefault,
    ARRAY(SELECT enumlabel FROM pg_enum WHERE enumtypid = t.oid ORDER BY enumsortorder),
    ARRAY(SELECT pg_get_constraintdef(oid) FROM pg_constraint WHERE contypid = t.oid ORDER BY 1))
    FROM pg_type t JOIN spaces s ON s.oid = typnamespace WHERE typtype IN ('d', 'e')
UNION ALL SELECT 'extension', extname, extnamespace::regnamespace::text FROM pg_extension
UNION ALL SELECT 'setting', name, current_setting(name, true) FROM unnest('{{{",".join(SETTINGS)}}}'::text[]) name
UNION ALL SELECT 'order', '', string_agg(upper(word), ' ' ORDER BY word)
    FROM unnest(ARRAY['b', 'A', 'a', 'C', 'é', 'f', '王', '阿', '张']) word
"""
# For each object: the aspect, its name, and the query that shows it.
QUERIES = f"""{OWN}
SELECT 'rows', name, format('SELECT concat(%s, ROW(t.*)) COLLATE "C" FROM %s t ORDER BY 1',
    CASE relkind WHEN 'v' THEN 'NULL' ELSE 'tableoid::regclass' END, name)
    FROM relations WHERE relkind IN ('r', 'p', 'v', 'm')
UNION ALL SELECT 'order', name, format('SELECT name FROM %s ORDER BY 1', name)
    FROM relations r JOIN pg_attribute ON attrelid = r.oid WHERE attname = 'name' AND relkind IN ('r', 'p')
UNION ALL SELECT 'result', name, format('SELECT %s()::text', name) FROM functions
    WHERE pronargs = 0 AND provolatile <> 'v'
"""
STATES = f"""{OWN}
SELECT 'next', name, format('SELECT last_value + is_called::int * %1$s, %1$s FROM %2$s', seqincrement, name)
    FROM relations r JOIN pg_sequence ON seqrelid = r.oid
UNION ALL SELECT 'large object', oid::text, format('SELECT md5(lo_get(%s))', oid) FROM pg_largeobject_metadata
"""


def describe_application_view(session: psycopg.Connection[Any]) -> ApplicationView:
    """Return what a new session in autocommit mode sees. Nothing is changed, and no identifier is used up.

    `rows`, `order` and `result` have one value for each of UNITS. `next` is a sequence's next value and its increment.
    A query that fails is described by its SQLSTATE.
    """
    session.execute("SET jit = off")
    view: ApplicationView = {(aspect, name): value for aspect, name, value in session.execute(DEFINITIONS.encode())}
    for aspect, name, query in session.execute(STATES.encode()).fetchall():
        view[aspect, name] = _read_rows(session, query)[0]
    queries = session.execute(QUERIES.encode()).fetchall()
    for unit in UNITS:
        session.execute(f"SET app.unit = {unit}".encode())
        for aspect, name, query in queries:
            view.setdefault((aspect, name), []).append(_read_rows(session, query))
    return view


def _read_rows(session: psycopg.Connection[Any], query: str) -> list[Any]:
    try:
        return session.execute(query.encode()).fetchall()
    except UnicodeDecodeError as error:
        return [error.object]
    except psycopg.DatabaseError as error:
        if error.sqlstate is None:
            raise
        return [f"error {error.sqlstate}"]


def list_differences(expected: ApplicationView, actual: ApplicationView, ignored: Collection[str] = ()) -> list[str]:
    """Return one line for each object that differs in an aspect other than the `ignored` ones."""
    return [
        f"{aspect} of {name}: expected {expected.get((aspect, name))!r}, got {actual.get((aspect, name))!r}"
        for aspect, name in sorted({*expected, *actual})
        if aspect not in ignored and expected.get((aspect, name)) != actual.get((aspect, name))
    ]


def find_reissued_identifiers(earlier: ApplicationView, later: ApplicationView) -> Iterator[str]:
    """Yield each sequence whose next value in `later` had already been issued in `earlier`."""
    for key in sorted(earlier.keys() & later.keys()):
        if key[0] == "next" and (later[key][0] - earlier[key][0]) * later[key][1] < 0:
            yield f"{key[1]} issues {later[key][0]} although it had reached {earlier[key][0]}"
