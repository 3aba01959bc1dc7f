"""Ends the sessions with which one department would stop a shared PostgreSQL server, and names it in metrics.

Runs as postgres on every database host, because standbys serve readers and can be promoted. It keeps its connection:
nobody can log in while the lock table is full.
"""

from __future__ import annotations

import argparse
import math
import os
import resource
import shutil
import signal
import sys
import threading
import time
from collections import deque
from collections.abc import Iterator, Mapping
from contextlib import closing, suppress
from pathlib import Path

import psycopg

from playbooks.host.database import tenant_policy as policy
from playbooks.host.database import tenant_usage as usage
from playbooks.host.database.patroni_limits import CONNINFO, Connection
from playbooks.host.database.patroni_sizing import measure_memory_mb
from playbooks.host.database.tenant_pooler import PoolerConsole
from playbooks.host.files import replace_text
from playbooks.host.metrics import format_sample

OPTIONS = "-c statement_timeout=5s -c lock_timeout=200ms -c jit=off -c application_name=govcloud-tenant-watch"
POOLER_CONNINFO = "user=pgbouncer dbname=pgbouncer host=/var/run/postgresql port=6432 connect_timeout=5"
CHECK_SECONDS, FAST_CHECK_SECONDS = 1.0, 0.1
LOCK_CHECK_SECONDS = 0.01
"""A client that reconnects can fill the lock table again in milliseconds, and it stays full until the next check."""
WINDOW_SECONDS = 10
"""The period over which rates are measured, and for which checks stay fast after a session was ended."""
SHOWN_SECONDS = {"reported": 30, "ended": 3600}
PROCESS_MEMORY_SHARE = 0.6
PROBE_ROLE = "govcloud_probe"
SETTINGS = """
SELECT current_setting('data_directory'),
       current_setting('max_locks_per_transaction')::int * current_setting('max_connections')::int
"""


class OveruseLog:
    """The recent overuses by role, resource and action, which it publishes in a metrics file."""

    def __init__(self, path: Path) -> None:
        self._path, self._lock = path, threading.Lock()
        self._times: dict[tuple[str, str, str], float] = {}

    def record(self, role: str, resource_name: str, action: str) -> None:
        key = role, resource_name, action
        with self._lock:
            if time.time() - self._times.get(key, 0) > SHOWN_SECONDS["reported"]:
                print(f"role {role} overuses a shared resource ({resource_name}): sessions {action}", flush=True)
            self._times[key] = time.time()

    def publish(self) -> None:
        now = time.time()
        lines = [format_sample("govcloud_tenant_watch_timestamp_seconds", round(now))]
        with self._lock:
            self._times = {key: at for key, at in self._times.items() if now - at < SHOWN_SECONDS[key[2]]}
            for (role, resource_name, action), at in self._times.items():
                labels = {"owner": role, "resource": resource_name, "action": action}
                lines.append(format_sample("govcloud_tenant_overuse_timestamp_seconds", round(at), **labels))
        with suppress(OSError):  # Stale metrics are reported, and must not stop the checks.
            replace_text(self._path, "".join(lines))


class ServerWatch:
    """The checks of one running server, over one connection."""

    def __init__(self, connection: Connection, memory: int, log: OveruseLog) -> None:
        self._connection, self._memory, self._log = connection, memory, log
        [(data, self._lock_capacity)] = connection.execute(SETTINGS).fetchall()
        self._data = Path(data)
        self._postmaster = int((self._data / "postmaster.pid").read_bytes().split()[0])
        self._logins = usage.PendingLogins(self._postmaster)
        self._wal = deque[usage.WalPosition](maxlen=WINDOW_SECONDS)
        self._earlier_tenants = deque[Mapping[int, usage.Tenant]](maxlen=WINDOW_SECONDS)
        self._rates_at = self._wal_blamed_at = self._fast_until = self._locks_freed_at = -math.inf
        self.tenants = usage.read_tenants(connection)
        # New backends inherit this. One that outruns the checks gets an SQL error, whereas the kernel's OOM killer
        # would make PostgreSQL end every session.
        limits = int(memory * PROCESS_MEMORY_SHARE), resource.prlimit(self._postmaster, resource.RLIMIT_DATA)[1]
        resource.prlimit(self._postmaster, resource.RLIMIT_DATA, limits)

    @property
    def is_shared(self) -> bool:
        return sum(tenant.name != PROBE_ROLE for tenant in self.tenants.values()) > 1

    def check(self) -> float:
        """Check every resource once, and return the seconds until the next check. Raises psycopg.Error."""
        for overuse in self._find_overuses():
            if not (tenant := self.tenants.get(overuse.role)):
                continue
            pids = () if tenant.is_exempt else overuse.pids
            self._log.record(tenant.name, overuse.resource, "ended" if pids else "reported")
            for pid in pids:
                self._end_backend(pid)
            if pids or overuse.resource == "memory":  # A client that reconnects usually repeats its mistake.
                self._fast_until = time.monotonic() + WINDOW_SECONDS
            if pids and overuse.resource == "locks":
                self._locks_freed_at = time.monotonic()
        if time.monotonic() - self._locks_freed_at < CHECK_SECONDS:
            return LOCK_CHECK_SECONDS
        return FAST_CHECK_SECONDS if time.monotonic() < self._fast_until else CHECK_SECONDS

    def _end_backend(self, pid: int) -> None:
        """Do what pg_terminate_backend does, which cannot look up the role while the lock table is full.

        Never cancel instead: that would acknowledge a commit that still waits for the standby.
        """
        if usage.read_parent(pid) == self._postmaster:
            with suppress(ProcessLookupError):
                os.kill(pid, signal.SIGTERM)

    def _find_overuses(self) -> Iterator[policy.Overuse]:
        sessions = usage.read_sessions(self._connection)
        yield from policy.judge_locks(sessions, self._lock_capacity, lambda: usage.is_lock_table_full(self._connection))
        used = {session.pid: usage.measure_private_memory(session.pid) for session in sessions}
        yield from policy.judge_memory(sessions, used, self._memory, usage.measure_available_memory())
        yield from policy.judge_logins(sessions, self.tenants, self._logins.list_by_role(sessions))
        if time.monotonic() - self._rates_at < CHECK_SECONDS:
            return
        self._rates_at = time.monotonic()
        total, _, free = shutil.disk_usage(self._data)
        yield from policy.judge_temporary_files(sessions, usage.measure_temporary_files(self._data), total, free)
        yield from policy.judge_transactions(sessions if self.is_shared else ())
        yield from self._find_wal_overuse(sessions, free)
        self._earlier_tenants.append(self.tenants)
        with suppress(psycopg.errors.OutOfMemory, psycopg.errors.LockNotAvailable):
            self.tenants = usage.read_tenants(self._connection)
        yield from policy.judge_spill_rates(self._earlier_tenants[0], self.tenants, WINDOW_SECONDS)

    def _find_wal_overuse(self, sessions: list[usage.Session], free: int) -> Iterator[policy.Overuse]:
        if not (positions := self._connection.execute(usage.WAL_POSITIONS).fetchone()):
            return
        now = time.monotonic()
        self._wal.append(usage.WalPosition(now, *positions))
        rate = policy.measure_wal_rate(self._wal)
        is_heavy = rate > policy.REPORTED_BYTES_PER_SECOND
        fills_volume = is_heavy and free < rate * policy.MIN_SECONDS_TO_FULL_VOLUME
        is_harmful = fills_volume or (self.is_shared and policy.is_standby_outrun(self._wal))
        # Once the offender has stopped, the latest WAL is that of its victims.
        is_ongoing = policy.measure_wal_rate(list(self._wal)[-2:]) > max(usage.WAL_SAMPLE_BYTES, rate / 2)
        is_due = is_heavy and now - self._wal_blamed_at > WINDOW_SECONDS
        if is_ongoing and (is_harmful or is_due) and any(session.horizon_seconds for session in sessions):
            self._wal_blamed_at = now
            yield from policy.judge_wal(sessions, usage.sample_wal(self._connection, self._data), is_harmful=is_harmful)


class TenantWatch:
    """Watches the server and its pooler across their restarts, each in a thread, so that neither delays the other."""

    def __init__(self, log: OveruseLog) -> None:
        self._log = log
        self._server: ServerWatch | None = None
        self._errors: dict[str, str] = {}

    def watch_server(self, conninfo: str, memory: int) -> None:
        while True:
            try:
                with psycopg.connect(conninfo, autocommit=True, options=OPTIONS) as connection:
                    self._server = ServerWatch(connection, memory, self._log)
                    while not connection.closed:
                        time.sleep(self._check_server(self._server))
            except (psycopg.Error, OSError) as error:
                self._report_error("PostgreSQL", error)
                # A stopped server needs no watch. One that is too full to log in to does, so the metrics go stale.
                if not any(text in str(error) for text in ("shared memory", "too many clients", "not permitted")):
                    self._log.publish()
                time.sleep(CHECK_SECONDS)

    def watch_pooler(self, console: PoolerConsole) -> None:
        with closing(console):
            while True:
                tenants = self._server.tenants.values() if self._server and self._server.is_shared else ()
                try:
                    if role := console.shed_clients({tenant.name for tenant in tenants if not tenant.is_exempt}):
                        self._log.record(role, "connections", "ended")
                except psycopg.Error as error:
                    self._report_error("PgBouncer", error)
                time.sleep(CHECK_SECONDS)

    def _check_server(self, server: ServerWatch) -> float:
        try:
            pause = server.check()
        except (psycopg.Error, OSError) as error:  # Keep the connection: a new one may be refused.
            self._report_error("PostgreSQL", error)
            return CHECK_SECONDS
        self._log.publish()
        return pause

    def _report_error(self, subject: str, error: Exception) -> None:
        if self._errors.get(subject) != (text := " ".join(str(error).split())):
            self._errors[subject] = text
            print(f"cannot check {subject}: {text}", flush=True)


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("folder", type=Path, help="where to keep the metrics")
    parser.add_argument("--memory-mb", type=int, required=True, help="the memory of the host's flavor")
    parser.add_argument("--pooler-clients", type=int, default=0, help="PgBouncer's max_client_conn; 0 without a pooler")
    parser.add_argument("--server", default=CONNINFO)
    parser.add_argument("--pooler", default=POOLER_CONNINFO)
    options = parser.parse_args()
    watch = TenantWatch(OveruseLog(options.folder / "tenants.prom"))
    memory = min(options.memory_mb, measure_memory_mb()) << 20
    threads = [threading.Thread(target=watch.watch_server, args=(options.server, memory), daemon=True)]
    if options.pooler_clients:
        console = PoolerConsole(options.pooler, options.pooler_clients, options.folder / "paused-database")
        threads.append(threading.Thread(target=watch.watch_pooler, args=(console,), daemon=True))
    for thread in threads:
        thread.start()
    while all(thread.is_alive() for thread in threads):
        time.sleep(CHECK_SECONDS)
    return 1


if __name__ == "__main__":
    sys.exit(main())
