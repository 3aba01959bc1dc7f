"""Decides which role overuses a shared resource, and which of its sessions must end for the others to go on.

Heavy use alone is only reported. Roles are compared with all others, the platform's included, so a department is never
blamed for what a restore or a data flow takes.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from itertools import pairwise

from playbooks.host.database.tenant_usage import Session, Tenant, WalPosition

ADVISORY_WEIGHT = 4
"""Thousands of advisory locks are a leak, whereas a dump or a migration needs a lock for each table."""
REPORTED_TRANSACTION_SECONDS, MAX_TRANSACTION_SECONDS = 60, 12 * 3600
ORDINARY_SESSION_BYTES = 32 << 20
"""Memory that any session may use without being counted."""
REPORTED_BYTES_PER_SECOND = 8 << 20
"""The rate of WAL or temporary files from which a role is reported."""
MIN_BACKLOG_BYTES, MAX_BACKLOG_SECONDS = 32 << 20, 5.0
MIN_SECONDS_TO_FULL_VOLUME = 20
SPARE_LOGINS = 5


@dataclass(frozen=True)
class Overuse:
    """A role's excessive use of a resource, and the processes to end for it, if any."""

    role: int
    resource: str
    pids: Sequence[int] = ()


def find_largest_user(sessions: Sequence[Session], measure: Callable[[Session], int]) -> tuple[int, int, list[int]]:
    """Return the role that uses the most, its total, and its largest sessions that make up half of that."""
    totals = Counter[int]()
    for session in sessions:
        totals[session.role] += measure(session)
    [(role, total)] = totals.most_common(1) or [(0, 0)]
    pids, freed = [], 0
    for session in sorted(sessions, key=measure, reverse=True):
        if session.role == role and freed < total / 2:
            pids.append(session.pid)
            freed += measure(session)
    return role, total, pids


def judge_locks(sessions: Sequence[Session], capacity: int, is_full: Callable[[], bool]) -> Iterator[Overuse]:
    """`capacity` is the number of locks that the server is configured for."""
    if sum(session.locks for session in sessions) <= capacity / 2:
        return
    role, advisory, pids = find_largest_user(sessions, lambda one: one.advisory_locks)
    if advisory > capacity / 2:
        yield Overuse(role, "locks", pids)
        return
    role, held, pids = find_largest_user(sessions, lambda one: one.locks + (ADVISORY_WEIGHT - 1) * one.advisory_locks)
    if held > capacity / 4:
        yield Overuse(role, "locks", pids if is_full() else ())


def judge_transactions(sessions: Sequence[Session]) -> Iterator[Overuse]:
    for session in sessions:
        # A commit that waits for a missing standby is not the department's doing.
        if session.horizon_seconds > REPORTED_TRANSACTION_SECONDS and not session.is_committing:
            must_end = session.horizon_seconds > MAX_TRANSACTION_SECONDS and not session.is_dump
            yield Overuse(session.role, "transaction", [session.pid] if must_end else ())


def judge_memory(sessions: Sequence[Session], used: Mapping[int, int], total: int, free: int) -> Iterator[Overuse]:
    """`used` has the private bytes of each process; `total` and `free` are the host's."""
    excess = {pid: max(0, size - ORDINARY_SESSION_BYTES) for pid, size in used.items()}
    role, size, pids = find_largest_user(sessions, lambda one: excess[one.pid])
    if size > total / 10 and (sum(excess.values()) > total / 2 or free < total / 20):
        yield Overuse(role, "memory", pids)
    elif size > total / 4:
        yield Overuse(role, "memory")


def judge_temporary_files(sessions: Sequence[Session], used: Counter[int], total: int, free: int) -> Iterator[Overuse]:
    """`used` has the bytes of each process; `total` and `free` are the volume's."""
    role, size, pids = find_largest_user(sessions, lambda one: used[one.pid])
    if free < total / 10 and size > free:
        yield Overuse(role, "temporary-files", pids)
    elif size > total / 10:
        yield Overuse(role, "temporary-files")


def judge_spill_rates(before: Mapping[int, Tenant], now: Mapping[int, Tenant], seconds: float) -> Iterator[Overuse]:
    """Report the roles whose temporary files are many but short-lived, as when queries fail at temp_file_limit."""
    for role in before.keys() & now.keys():
        if now[role].spilled_bytes - before[role].spilled_bytes > REPORTED_BYTES_PER_SECOND * seconds:
            yield Overuse(role, "temporary-files")


def judge_logins(
    sessions: Sequence[Session], tenants: Mapping[int, Tenant], pending: Mapping[str, list[int]]
) -> Iterator[Overuse]:
    """End the logins that the role's connection limit would refuse after they have been authenticated."""
    connected = Counter(session.role for session in sessions if session.is_client)
    for role, tenant in tenants.items():
        excess = pending.get(tenant.name, [])[max(0, tenant.connection_limit - connected[role]) :]
        if excess and tenant.connection_limit >= 0:
            yield Overuse(role, "connections", excess[SPARE_LOGINS:])


def measure_wal_rate(history: Sequence[WalPosition]) -> float:
    first, last = history[0], history[-1]
    return (last.written - first.written) / max(last.at - first.at, 1.0)


def is_standby_outrun(history: Sequence[WalPosition]) -> bool:
    """Return whether a commit would wait too long behind other WAL, even at the standby's best recent speed.

    A standby that has stopped or paused is not outrun: ending a department's session would not help.
    """
    rates = [
        (after.replicated - before.replicated) / (after.at - before.at) if after.replicated and before.replicated else 0
        for before, after in pairwise(history)
    ]
    if len(rates) < 2 or min(rates[-2:]) <= 0:
        return False
    backlog = history[-1].written - (history[-1].replicated or 0)
    return backlog > max(MIN_BACKLOG_BYTES, MAX_BACKLOG_SECONDS * max(rates))


def judge_wal(sessions: Sequence[Session], sample: Counter[int], *, is_harmful: bool) -> Iterator[Overuse]:
    """Blame the oldest busy writer of the database that wrote most of the sampled WAL."""
    [(database, size)] = sample.most_common(1) or [(0, 0)]
    writers = [one for one in sessions if one.database == database and one.horizon_seconds and one.is_busy]
    if writers and size > sample.total() / 2:
        role = max(writers, key=lambda one: one.horizon_seconds).role
        # Short transactions limit themselves, because each of their commits waits for the standby.
        bulk = [one.pid for one in writers if one.role == role and one.horizon_seconds > 1 and not one.is_committing]
        yield Overuse(role, "wal", bulk if is_harmful else ())
