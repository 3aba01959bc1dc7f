"""SQL that checksums and copies large objects, which are stored outside the tables that refer to them."""

from __future__ import annotations

from collections.abc import Iterable

CATALOG = "pg_largeobject"
"""The table name under which all large objects of a database appear together in its list of table checksums."""
ALL_OBJECTS = "SELECT oid FROM pg_largeobject_metadata"
# For the pg_class row `c`: an expression for each column of type oid, oid[] or a domain over these, such as lo.
REFERENCES = """(
    SELECT json_agg(format(CASE base WHEN 'oid'::regtype THEN '%I::oid' ELSE 'unnest(%I)::oid' END, attname)
        ORDER BY attnum)
    FROM pg_attribute JOIN pg_type t ON t.oid = atttypid, coalesce(nullif(typbasetype, 0), t.oid) AS base
    WHERE attrelid = c.oid AND attnum > 0 AND NOT attisdropped AND base IN ('oid'::regtype, 'oid[]'::regtype)
)"""
CHUNK = 1 << 18
# Objects are read in chunks: they can exceed the size limit of a value, and a copy stores their holes as zeros.
SIZE = """coalesce((SELECT pageno::bigint * (current_setting('block_size')::int / 4) + length(data)
    FROM pg_largeobject WHERE loid = m.oid ORDER BY pageno DESC LIMIT 1), 0)"""
OBJECTS = f"""
SELECT m.oid, lomowner, lomacl, size, (
    SELECT md5(concat(m.oid, ' ', string_agg(md5(lo_get(m.oid, start, {CHUNK})), '' ORDER BY start)))
    FROM generate_series(0, size - 1, {CHUNK}) AS start) AS hash
FROM pg_largeobject_metadata m, LATERAL (SELECT {SIZE} AS size OFFSET 0) AS sized WHERE m.oid IN ({{}}) OFFSET 0
"""
# An object that exists is never overwritten, because other tables may refer to it. It is created as its owner: ALTER
# LARGE OBJECT would hold one lock for each object, and the lock table is small.
COPY_SCRIPT = f"""
SELECT line FROM ({{}}) AS objects, LATERAL (
SELECT format(E'SELECT NOT EXISTS (SELECT FROM pg_largeobject_metadata WHERE oid = %s) AS missing \\\\gset\\n'
    '\\\\if :missing\\nSET ROLE %s; SELECT lo_create(%1$s); SET ROLE none;', oid, lomowner::regrole)
UNION ALL SELECT format('GRANT %s ON LARGE OBJECT %s TO %s %s;', privilege_type, oid,
    CASE grantee WHEN 0 THEN 'PUBLIC' ELSE grantee::regrole::text END,
    CASE WHEN is_grantable THEN 'WITH GRANT OPTION' END) FROM aclexplode(lomacl)
UNION ALL SELECT format('COMMENT ON LARGE OBJECT %s IS %L;', oid, description) FROM pg_description
    WHERE objoid = oid AND classoid = 'pg_largeobject'::regclass
UNION ALL SELECT format('SELECT lo_put(%s, %s, decode(''%s'', ''hex''));', oid, start,
    encode(lo_get(oid, start, {CHUNK}), 'hex')) FROM generate_series(0, size - 1, {CHUNK}) AS start
UNION ALL SELECT format(E'\\\\else\\nSELECT pg_temp.require_object(%s, %L);\\n\\\\endif', oid, hash)
) AS lines (line)
"""
REQUIRE_OBJECT = f"""
SET search_path = pg_catalog;
CREATE FUNCTION pg_temp.require_object(wanted oid, checksum text) RETURNS void LANGUAGE plpgsql AS $$ BEGIN
    IF checksum <> (SELECT hash FROM ({OBJECTS.format("wanted")}) AS objects) THEN
        RAISE 'large object % was changed since then; use --database, or read it from a copy made with --keep', wanted;
    END IF;
END $$;
"""


def select_references(table: str, expressions: Iterable[str]) -> list[str]:
    """Return one query for each column of a table that may hold the OIDs of large objects."""
    return [f"SELECT {expression} FROM ONLY {table}" for expression in expressions]


def select_objects(oid_queries: Iterable[str]) -> str:
    """Return SQL for the owner, grants, size and hash of the large objects whose OIDs the `oid_queries` return."""
    return OBJECTS.format(" UNION ALL ".join(oid_queries))
