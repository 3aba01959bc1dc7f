"""Briefly blocks writes to tables, so that a database snapshot matches one exact point in the WAL."""

from __future__ import annotations

import time
from collections.abc import Callable, Iterable
from typing import TypeVar

from playbooks.host.calls import Failed

T = TypeVar("T")
ATTEMPTS, PAUSE_SECONDS = 20, 3.0
# Only the statement of an autovacuum worker is shown: others may quote personal data.
BLOCKERS = """
SELECT format('process %s (%s) has held %s for up to %s', pid,
    CASE backend_type WHEN 'autovacuum worker' THEN query ELSE concat_ws(', ', usename, nullif(application_name, ''))
    END, min(relation::regclass::text), date_trunc('second', clock_timestamp() - xact_start))
FROM pg_locks l JOIN pg_stat_activity USING (pid) JOIN pg_class c ON c.oid = relation
WHERE l.database = datid AND datname = current_database() AND granted AND relkind IN ('r', 'p') AND mode ~ 'Exclusive'
GROUP BY pid, backend_type, query, usename, application_name, xact_start ORDER BY xact_start LIMIT 3
"""


def lock_out_writers(tables: Iterable[str]) -> str:
    """Return the SQL that blocks writes to `tables` until `ROLLBACK TO held`.

    Autovacuum gives up its locks only to a session that has waited for deadlock_timeout, so the SQL sets
    deadlock_timeout below lock_timeout.
    """
    return (
        "SAVEPOINT held; SET LOCAL deadlock_timeout = '50ms'; SET LOCAL lock_timeout = '500ms';\n"
        f"LOCK TABLE {', '.join(tables)} IN SHARE MODE"
    )


def retry_locking(attempt: Callable[[], T], query: Callable[[str], str], database: str) -> T:
    """Call `attempt`, retrying while it cannot get its table locks.

    After the last retry, raises Failed with the sessions that hold the locks.
    """
    for _ in range(ATTEMPTS):
        try:
            return attempt()
        except Failed as failed:
            if "lock timeout" not in str(failed) and "deadlock detected" not in str(failed):
                raise
            time.sleep(PAUSE_SECONDS)
    holders = "; ".join(query(BLOCKERS).splitlines()) or "short transactions kept taking conflicting locks"
    raise Failed(f"the tables of {database} could not be locked in {ATTEMPTS} attempts: {holders}. Repeat it later")
