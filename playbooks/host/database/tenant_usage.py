"""Measures what each session takes of the resources that all databases of a PostgreSQL server share.

This must work while the lock table is full. Reading a catalog that all databases share, as the views pg_stat_activity
and pg_roles do, needs an entry in that table, so sessions and locks are read through functions.
"""

from __future__ import annotations

import os
import re
import subprocess
from collections import Counter
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path

import psycopg

from playbooks.host.database.patroni_limits import ADVISORY_LOCK, Connection
from playbooks.host.paths import POSTGRESQL_VERSIONS

PROC = Path("/proc")
LOCK_HEADROOM = 200
"""The lock table counts as full if it has no room for this many more locks."""
WAL_SAMPLE_BYTES = 4 << 20
TENANTS = """
SELECT r.oid, rolname, rolconnlimit, coalesce('govcloud.watch=off' = ANY (rolconfig), false),
       sum(pg_stat_get_db_temp_bytes(d.oid))::bigint
FROM pg_roles r JOIN pg_database d ON datdba = r.oid WHERE NOT rolsuper GROUP BY 1, 2, 3, 4
"""
# On a primary only a transaction id holds back vacuum in other databases. A standby reports every snapshot to it.
SESSIONS = """
SELECT pid, usesysid, datid, leader_pid IS NULL, application_name = 'pg_dump', coalesce(wait_event = 'SyncRep', false),
       coalesce(CASE WHEN backend_xid IS NOT NULL OR backend_xmin IS NOT NULL AND pg_is_in_recovery()
                     THEN extract(epoch FROM now() - xact_start)::float END, 0),
       state = 'active' OR state_change > now() - interval '1s', coalesce(locks, 0), coalesce(advisory, 0)
FROM pg_stat_get_activity(NULL) LEFT JOIN (
    SELECT pid, count(*) AS locks, count(*) FILTER (WHERE locktype = 'advisory') AS advisory
    FROM pg_lock_status() WHERE NOT fastpath AND mode <> 'SIReadLock' GROUP BY pid
) AS held USING (pid)
WHERE backend_type IN ('client backend', 'parallel worker') AND usesysid IS NOT NULL
"""
WAL_POSITIONS = """
SELECT (pg_current_wal_insert_lsn() - '0/0')::bigint,
       (SELECT (min(flush_lsn) - '0/0')::bigint FROM pg_stat_get_wal_senders() WHERE sync_state IN ('sync', 'quorum'))
WHERE NOT pg_is_in_recovery()
"""
WAL_SAMPLE = """
SELECT (lsn - %s::numeric)::text, lsn::text, left(pg_walfile_name(lsn), 8) FROM pg_current_wal_flush_lsn() AS lsn
"""
LOGIN_TITLE = re.compile(rb"postgres: (?:\S+: )?(\S+) \S+ \S+ authentication")
WAL_RECORD = re.compile(rb"len \(rec/tot\): *\d+/ *(\d+),.*blkref #0: rel \d+/(\d+)/")


@dataclass(frozen=True)
class Tenant:
    """An unprivileged role that owns a database. `spilled_bytes` counts all temporary files that it has finished."""

    name: str
    connection_limit: int
    is_exempt: bool
    spilled_bytes: int


@dataclass(frozen=True)
class Session:
    """A backend or one of its parallel workers. `role` and `database` are OIDs.

    `horizon_seconds` is the age of its transaction if that holds back vacuum in all databases, and otherwise 0.
    """

    pid: int
    role: int
    database: int = 0
    is_client: bool = True
    is_dump: bool = False
    is_committing: bool = False
    horizon_seconds: float = 0.0
    is_busy: bool = True
    locks: int = 0
    advisory_locks: int = 0


@dataclass(frozen=True)
class WalPosition:
    """How much WAL a primary has at a monotonic time, and how much its synchronous standbys have, if there are any."""

    at: float
    written: int
    replicated: int | None


def read_tenants(connection: Connection) -> dict[int, Tenant]:
    return {oid: Tenant(*rest) for oid, *rest in connection.execute(TENANTS)}


def read_sessions(connection: Connection) -> list[Session]:
    return [Session(*row) for row in connection.execute(SESSIONS)]


def is_lock_table_full(connection: Connection) -> bool:
    """Try to take some locks. The table grows into spare shared memory, so no setting gives its real size."""
    take = "SELECT count(pg_try_advisory_xact_lock_shared(%s, n)) FROM generate_series(1, %s::int) n"
    try:
        connection.execute(take, [ADVISORY_LOCK, LOCK_HEADROOM])
    except psycopg.errors.OutOfMemory:
        return True
    return False


def read_process_file(pid: int, name: str) -> bytes:
    """Return a file of /proc/PID, or nothing if the process has ended."""
    try:
        return Path(f"/proc/{pid}/{name}").read_bytes()
    except OSError:
        return b""


def read_parent(pid: int) -> int | None:
    fields = read_process_file(pid, "stat").rpartition(b")")[2].split()
    return int(fields[1]) if fields else None


def measure_private_memory(pid: int) -> int:
    pages = read_process_file(pid, "statm").split()
    return (int(pages[1]) - int(pages[2])) * os.sysconf("SC_PAGE_SIZE") if pages else 0


def measure_available_memory() -> int:
    return int((PROC / "meminfo").read_bytes().partition(b"MemAvailable:")[2].split()[0]) << 10


def measure_temporary_files(data: Path) -> Counter[int]:
    """Return the bytes in temporary files by backend. A parallel query keeps its files in a folder."""
    sizes = Counter[int]()
    for entry in (data / "base/pgsql_tmp").glob("pgsql_tmp[0-9]*.*"):
        with suppress(FileNotFoundError):
            files = entry.iterdir() if entry.is_dir() else [entry]
            sizes[int(entry.name.removeprefix("pgsql_tmp").split(".")[0])] += sum(file.stat().st_size for file in files)
    return sizes


def sample_wal(connection: Connection, data: Path) -> Counter[int]:
    """Return the bytes of the latest WAL by database. PostgreSQL before 18 has no such statistics for a session."""
    [(start, end, timeline)] = connection.execute(WAL_SAMPLE, [WAL_SAMPLE_BYTES]).fetchall()
    program = f"{POSTGRESQL_VERSIONS}/{connection.info.server_version // 10000}/bin/pg_waldump"
    argv = [program, "-p", str(data / "pg_wal"), "-t", str(int(timeline, 16)), "-s", start, "-e", end]
    try:
        # It reports an error if the last record is not yet complete.
        output = subprocess.run(argv, capture_output=True, timeout=2, check=False).stdout
    except subprocess.TimeoutExpired as slow:
        output = slow.stdout or b""
    sizes = Counter[int]()
    for size, database in WAL_RECORD.findall(output):
        sizes[int(database)] += int(size)
    return sizes


class PendingLogins:
    """Finds the backends that are authenticating. They occupy connection slots, but no view or limit counts them."""

    def __init__(self, postmaster: int) -> None:
        self._postmaster = postmaster
        self._parents: dict[int, int | None] = {}

    def list_by_role(self, sessions: list[Session]) -> dict[str, list[int]]:
        pids = {int(entry.name) for entry in os.scandir(PROC) if entry.name.isdigit()} - {one.pid for one in sessions}
        self._parents = {pid: self._parents[pid] if pid in self._parents else read_parent(pid) for pid in pids}
        logins: dict[str, list[int]] = {}
        for pid in sorted(pid for pid in pids if self._parents[pid] == self._postmaster):
            if title := LOGIN_TITLE.match(read_process_file(pid, "cmdline")):
                logins.setdefault(title[1].decode(errors="replace"), []).append(pid)
        return logins
