"""SQL that moves sequences forward during a restore, so that no identifier is issued twice."""

from __future__ import annotations

import json
from collections.abc import Iterable, Sequence
from typing import Any

from playbooks.host.backup.restore_reader import literal
from playbooks.host.backup.restore_rules import build_text_array
from playbooks.host.backup.restore_session import PsqlSession
from playbooks.host.backup.restore_types import (
    PutBack,
)

# Unlike a query of the sequence, this function cannot be redirected to a department's view. It fails for an unlogged
# sequence that a failover has left without its row.
_LAST_VALUES = """
SELECT coalesce(json_agg(json_build_array(c.oid::regclass, c.oid::bigint, pg_sequence_last_value(c.oid))), '[]')
FROM pg_class c WHERE relkind = 'S' AND (relpersistence = 'p' OR c.oid::regclass::text = ANY ({}))
"""
# An unused sequence shows its position only to nextval, whose effect is then undone. One that has gone beyond the
# restored limits is left exhausted.
_ADVANCE = """
SELECT CASE WHEN (wanted - next) * seqincrement >= 0 OR (wanted - used) * seqincrement > 0
    THEN setval(seqrelid, least(seqmax, greatest(seqmin, wanted))::bigint)
    WHEN used IS NULL THEN setval(seqrelid, next, false) END
FROM (SELECT *, CASE WHEN used IS NULL THEN nextval(seqrelid) END AS next FROM (
    SELECT DISTINCT ON (seqrelid) s.*, wanted, pg_sequence_last_value(seqrelid) AS used
    FROM json_array_elements({}) AS pair, CAST(pair ->> 1 AS numeric) AS wanted, pg_sequence s
    WHERE seqrelid = to_regclass(pair ->> 0) AND wanted IS NOT NULL ORDER BY seqrelid, wanted * seqincrement DESC
) AS farthest OFFSET 0) AS positions;
"""
_ADVANCE_PAST_ROWS = """
SELECT format('SELECT setval(%1$L, max(%2$I)) FROM %3$s HAVING max(%2$I) >= (SELECT last_value FROM %1$s)',
    seqrelid::regclass, attname, attrelid::regclass)
FROM pg_depend JOIN pg_sequence ON classid = 'pg_class'::regclass AND objid = seqrelid AND seqincrement > 0
JOIN pg_attribute ON attrelid = refobjid AND attnum = refobjsubid AND atttypid::regtype::text ~ 'int$|^integer$'
WHERE attrelid = {}::regclass \\gexec
"""


def build_advance(issued: Iterable[Sequence[Any]]) -> str:
    """Return the SQL that moves sequences past values, given as pairs of a name and a value. None moves back."""
    return _ADVANCE.format(literal(json.dumps(list(issued))))


def build_advance_past_rows(table: str) -> str:
    """Return the SQL that moves a table's own sequences past the values in their columns."""
    return _ADVANCE_PAST_ROWS.format(literal(table))


def read_last_values(session: PsqlSession, request: PutBack) -> list[tuple[str, int | None]]:
    """Return the pairs for `build_advance` from a live database. The request's OIDs find renamed sequences."""
    last_values = session.ask(_LAST_VALUES.format(build_text_array(name for name, _ in request.issued)))
    names = {oid: name for name, oid in (request.sequence_oids or {}).items()}
    return [(own, last) for name, oid, last in json.loads(last_values) for own in (name, names.get(oid, name))]
