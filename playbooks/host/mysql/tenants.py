"""Names the account that overuses a shared resource, and ends its sessions if it is about to stop the others."""

from __future__ import annotations

import shutil
import time
from collections import Counter
from collections.abc import Iterable, Iterator, Sequence
from typing import Any, NamedTuple

from playbooks.host.mysql.accounts import end_session
from playbooks.host.mysql.server import Server
from playbooks.host.mysql.settings import HOME, Settings

CHECK_S = 1.0
SHOWN_S = {"reported": 30, "ended": 3600}
REPORTED_TRANSACTION_S, MAX_IDLE_TRANSACTION_S, MAX_TRANSACTION_S = 60, 600, 12 * 3600
REPORTED_LOG_BYTES_PER_S, MIN_S_TO_FULL_VOLUME = 8 << 20, 20
ORDINARY_SESSION_BYTES = 4 << 20
"""Memory that any session may use without being counted."""
SPARE_MEMORY_BYTES = 256 << 20
"""A host has this much for sessions, and half the size of the buffer pool."""
SESSION, THREADS = "SELECT processlist_user, processlist_id", "performance_schema.threads"
READ_LIMITS = """SELECT @@innodb_buffer_pool_size, @@max_prepared_stmt_count, variable_value
    FROM performance_schema.global_status WHERE variable_name = 'Prepared_stmt_count'"""
READ_PREPARED = f"""{SESSION}, COUNT(*) FROM {THREADS}
    JOIN performance_schema.prepared_statements_instances ON owner_thread_id = thread_id GROUP BY 1, 2"""
# A session's total also counts every message that it has ever sent to the group. For the same reason,
# connection_memory_limit must stay off: it would end every connection that lives long enough.
SQL_BYTES, IS_SQL = "SUM(current_number_of_bytes_used)", "event_name LIKE 'memory/sql/%'"
READ_ALL_MEMORY = f"SELECT {SQL_BYTES} FROM performance_schema.memory_summary_global_by_event_name WHERE {IS_SQL}"  # noqa: S608 - constants
READ_MEMORY = f"""{SESSION}, CAST({SQL_BYTES} AS SIGNED) AS size FROM {THREADS}
    JOIN performance_schema.memory_summary_by_thread_by_event_name USING (thread_id)
    WHERE total_memory > {ORDINARY_SESSION_BYTES} AND {IS_SQL} GROUP BY 1, 2 HAVING size > {ORDINARY_SESSION_BYTES}"""
READ_TEMPORARY = f"""{SESSION}, size FROM {THREADS}
    JOIN information_schema.innodb_session_temp_tablespaces ON id = processlist_id"""
# MySQL does not count log bytes by account, but each commit allocates a buffer of its size for the group.
READ_LOGGED = """SELECT user, sum_number_of_bytes_alloc FROM performance_schema.memory_summary_by_user_by_event_name
    WHERE event_name = 'memory/group_rpl/Gcs_message_data::m_buffer'"""
READ_TRANSACTIONS = f"""{SESSION}, timer_wait / 1e12, IF(processlist_command = 'Sleep', processlist_time, 0)
    FROM {THREADS} JOIN performance_schema.events_transactions_current USING (thread_id)
    WHERE state = 'ACTIVE' AND timer_wait > %s * 1e12"""
READ_EXEMPT = "SELECT 1 FROM information_schema.user_attributes WHERE user = %s AND attribute->>'$.watch' = 'off'"
READ_TABLE_LOCKS = f"""{SESSION}, object_schema, object_name FROM performance_schema.metadata_locks
    JOIN {THREADS} ON owner_thread_id = thread_id WHERE object_type = 'TABLE' AND connection_type IS NOT NULL
    AND lock_type IN ('SHARED_UPGRADABLE', 'SHARED_READ_ONLY', 'SHARED_NO_WRITE', 'SHARED_NO_READ_WRITE', 'EXCLUSIVE')
    ORDER BY processlist_time DESC, object_name LIKE '#%' LIMIT 1"""


class Overuse(NamedTuple):
    """An account's excessive use of a resource, and the sessions to end for it, if any."""

    owner: str
    resource: str
    sessions: Sequence[int] = ()


def judge_amounts(resource: str, rows: Iterable[Sequence[Any]], limit: float) -> Iterator[Overuse]:
    """Judge rows of account, session and amount by their sum.

    From half of `limit`, the largest user is reported. Above it, that user's largest sessions end, up to half its use.
    """
    sessions, totals = sorted(rows, key=lambda row: -row[2]), Counter[str]()
    for user, _, amount in sessions:
        totals[user] += amount
    if totals.total() <= limit / 2:
        return
    [(owner, used)], ended, freed = totals.most_common(1), [], 0
    for user, session, amount in sessions:
        if user == owner and totals.total() > limit and freed < used / 2:
            ended.append(session)
            freed += amount
    yield Overuse(owner, resource, ended)


def describe_table_lock(server: Server) -> str:
    """Name a session that alters or locks a table, or return "". A switchover stops everyone until it has ended."""
    rows = server.run(READ_TABLE_LOCKS)
    return next((f"{schema}.{table} (account {user}, session {session})" for user, session, schema, table in rows), "")


class TenantWatch:
    """Checks the primary's sessions. It compares all accounts, but reports and ends only those of applications."""

    def __init__(self, server: Server, settings: Settings) -> None:
        self._server, self._users = server, {one.user for one in settings.databases}
        self._times: dict[tuple[str, str, str], float] = {}
        self._logged: tuple[float, dict[str, int]] = 0.0, {}
        self._prepared_since: dict[tuple[Any, ...], float] = {}

    def list_recent(self) -> list[dict[str, Any]]:
        return [
            {"owner": owner, "resource": resource, "action": action, "at": at}
            for (owner, resource, action), at in self._times.items()
            if time.time() - at < SHOWN_S[action]
        ]

    def check(self) -> None:
        """Check every resource once. Raises pymysql.Error."""
        for owner, resource, sessions in self._find_overuses():
            if owner in self._users:
                must_end = sessions and not self._server.run(READ_EXEMPT, owner)
                self._record(owner, resource, "ended" if must_end else "reported")
                for session in sessions if must_end else ():
                    end_session(self._server, session)
        now = time.monotonic()
        self._prepared_since = {
            one: self._prepared_since.get(one, now) for one in self._server.run("XA RECOVER CONVERT XID")
        }
        if now - min(self._prepared_since.values(), default=now) > REPORTED_TRANSACTION_S:
            self._record("?", "xa", "reported")  # MySQL does not keep the account of a prepared transaction

    def _record(self, owner: str, resource: str, action: str) -> None:
        if time.time() - self._times.get((owner, resource, action), 0) > SHOWN_S["reported"]:
            print(f"account {owner} overuses a shared resource ({resource}): sessions {action}", flush=True)
        self._times[owner, resource, action] = time.time()

    def _find_overuses(self) -> Iterator[Overuse]:
        run, (size, _, free) = self._server.run, shutil.disk_usage(HOME)
        pool, max_prepared, prepared = run(READ_LIMITS)[0]
        if int(prepared) > max_prepared / 2:
            yield from judge_amounts("prepared-statements", run(READ_PREPARED), 0.9 * max_prepared)
        if self._server.read_value(READ_ALL_MEMORY) > (memory := SPARE_MEMORY_BYTES + pool // 2) // 2:
            yield from judge_amounts("memory", run(READ_MEMORY), memory)
        yield from judge_amounts("temporary-tables", run(READ_TEMPORARY), min(size / 4, max(free, size / 100)))
        for user, session, age_s, idle_s in run(READ_TRANSACTIONS, REPORTED_TRANSACTION_S):
            must_end = age_s > MAX_TRANSACTION_S or idle_s > MAX_IDLE_TRANSACTION_S
            yield Overuse(user, "transaction", [session] if must_end else ())
        yield from self._judge_log_rates(free)

    def _judge_log_rates(self, free: int) -> Iterator[Overuse]:
        (then, before), self._logged = self._logged, (time.monotonic(), dict(self._server.run(READ_LOGGED)))
        for user, total in self._logged[1].items():
            if (rate := (total - before.get(user, total)) / (self._logged[0] - then)) > REPORTED_LOG_BYTES_PER_S:
                rows = self._server.run(f"{SESSION} FROM {THREADS} WHERE processlist_user = %s", user)
                yield Overuse(user, "logs", [session for _, session in rows if free < rate * MIN_S_TO_FULL_VOLUME])
