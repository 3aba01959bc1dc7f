"""SQL that suspends, within one transaction, what would reject or change rows that a table once held."""

from __future__ import annotations

from collections.abc import Iterable

from playbooks.host.backup.restore_reader import literal

# session_replication_role stops only the triggers and rules in the default mode. A NOT VALID check tolerates older
# rows, but not their loading. An inherited check can be dropped only from the top, and for all descendants.
# Constants are printed in ISO form, because the abbreviation of a time zone can be read as another zone.
_SUSPEND = """
SET LOCAL DateStyle = ISO; SET LOCAL IntervalStyle = postgres; SET LOCAL extra_float_digits = 1;
WITH RECURSIVE named AS (SELECT to_regclass(name)::oid AS id FROM unnest({tables}) AS name),
related AS (
    SELECT to_regclass(name)::oid AS id, 0 AS depth FROM unnest({tables}) AS name
    UNION SELECT inhrelid, depth + 1 FROM related JOIN pg_inherits ON inhparent = id
), checks AS (
    SELECT c.oid, conname, conislocal, convalidated, conrelid::regclass::text AS name,
        format('TABLE %s', conrelid::regclass) AS subject, '' AS kind,
        (SELECT max(depth) FROM related WHERE id = conrelid) AS depth
    FROM pg_constraint c WHERE contype = 'c' AND conrelid IN (SELECT id FROM related) AND conname IN (
        SELECT conname FROM pg_constraint WHERE contype = 'c' AND NOT convalidated AND conrelid IN (TABLE named))
    UNION ALL SELECT c.oid, conname, true, false, contypid::regtype::text,
        format('DOMAIN %s', contypid::regtype), 'DOMAIN', 0
    FROM pg_constraint c JOIN pg_type t ON t.oid = contypid WHERE NOT convalidated AND pg_has_role(typowner, 'USAGE')
), actions AS (
    SELECT tgrelid AS id, 'TRIGGER' AS kind, tgname AS name, tgenabled AS mode FROM pg_trigger
    UNION ALL SELECT ev_class, 'RULE', rulename, ev_enabled FROM pg_rewrite
), steps (step, suspend, resume) AS (
    SELECT depth, format('ALTER %s DROP CONSTRAINT %I;', subject, conname), format('ALTER %s ADD CONSTRAINT %I %s %s;',
        subject, conname, pg_get_constraintdef(oid), CASE WHEN convalidated THEN 'NOT VALID' END)
    FROM checks WHERE conislocal
    UNION ALL SELECT 1000, NULL, format('ALTER %s VALIDATE CONSTRAINT %I;', subject, conname) FROM checks
    WHERE convalidated
    UNION ALL SELECT 1000, NULL, format('COMMENT ON CONSTRAINT %I ON %s %s IS %L;', conname, kind, name, description)
    FROM checks JOIN pg_description ON objoid = oid AND classoid = 'pg_constraint'::regclass
    UNION ALL SELECT 1000, format('ALTER TABLE ONLY %s DISABLE %s %I;', id::regclass, kind, name), format(
        'ALTER TABLE ONLY %s ENABLE %s %s %I;', id::regclass, CASE mode WHEN 'A' THEN 'ALWAYS' ELSE 'REPLICA' END, kind,
        name) FROM actions WHERE mode IN ('A', 'R') AND id IN (SELECT to_regclass(own) FROM unnest({filled}) AS own)
)
SELECT concat(string_agg(suspend, '' ORDER BY step)) AS suspend, concat(string_agg(resume, '' ORDER BY step)) AS resume
FROM steps \\gset govcloud_
RESET DateStyle; RESET IntervalStyle; RESET extra_float_digits;
SELECT :'govcloud_suspend' \\gexec
"""
RESUME_RULES = "SELECT :'govcloud_resume' \\gexec\n"


def build_text_array(names: Iterable[str]) -> str:
    return f"ARRAY[{', '.join(map(literal, names))}]::text[]"


def build_suspension(filled: Iterable[str], ancestors: Iterable[str]) -> str:
    """Return the SQL that lets any earlier row into the tables `filled`, until the session runs RESUME_RULES.

    They need not exist yet. `ancestors` are the tables from which they inherit.
    """
    own, above = build_text_array(filled), build_text_array(ancestors)
    return _SUSPEND.format(filled=own, tables=f"{own} || {above}")
