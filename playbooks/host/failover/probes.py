"""Probes whether this host's PostgreSQL hangs.

An error counts as a response: Patroni handles a server that is down, and a failover does not help one that is full.
"""

from __future__ import annotations

import time
from contextlib import suppress
from pathlib import Path
from typing import Any

import psutil
import psycopg

from playbooks.host.stall import CheckFailed, Probe

COMMIT_QUERY = """
SELECT CASE WHEN pg_is_in_recovery() THEN NULL
            WHEN pg_current_wal_insert_lsn() - pg_current_wal_flush_lsn() > 40
            THEN pg_logical_emit_message(true, 'govcloud', '') END
"""
"""Commits a WAL record, but only if more than a page header awaits flushing, so an idle server writes no WAL."""
REPLIES_QUERY = "SELECT pid, reply_time FROM pg_stat_replication WHERE sync_state = 'sync' AND NOT pg_is_in_recovery()"
REPLY_SECONDS = 3.0
"""A WAL sender gets a reply every 2.5 s, and exits after 5 s without one (wal_sender_timeout), unless it hangs."""
LOGIN_SECONDS = 2.0


class LocalPostgresql:
    """The server that listens on a socket in `folder`."""

    def __init__(self, folder: Path, port: int) -> None:
        self._lock_file = folder / f".s.PGSQL.{port}.lock"
        self._conninfo = (
            f"host={folder} port={port} dbname=postgres user=postgres application_name=govcloud-stall-watch"
            # psycopg would give up after 130 s, and a timeout is not a response.
            " connect_timeout=2000000 options='-c synchronous_commit=local'"
        )
        self._connection: psycopg.Connection[Any] | None = None
        self._replies: dict[tuple[Any, ...], float] = {}
        self._logged_in_at = 0.0
        self._disk_waits = 0

    def create_probes(self) -> list[Probe]:
        return [
            Probe("postgresql-hung", self.check_commit, self.count_disk_waits),
            Probe("postgresql-hung", self.check_login, self.measure_postmaster),
        ]

    def check_commit(self) -> None:
        """Commit without waiting for a standby, and check the WAL senders that other commits wait for."""
        try:
            self._connection = self._connection or psycopg.connect(self._conninfo, autocommit=True)
            self._connection.execute(COMMIT_QUERY)
            replies = self._connection.execute(REPLIES_QUERY).fetchall()
        except psycopg.Error:
            self.close()
            return
        now = time.monotonic()
        self._replies = {reply: self._replies.get(reply, now) for reply in replies}
        if any(now - first_seen > REPLY_SECONDS for first_seen in self._replies.values()):
            raise CheckFailed("replication-hung")

    def check_login(self) -> None:
        """Open a session, because existing ones keep working when only the postmaster hangs."""
        if time.monotonic() - self._logged_in_at > LOGIN_SECONDS:
            with suppress(psycopg.Error):
                psycopg.connect(self._conninfo).close()
            self._logged_in_at = time.monotonic()

    def count_disk_waits(self) -> int:
        """Return how often a server process was seen waiting for the disk, which the volume's own probe judges."""
        with suppress(OSError, ValueError, psutil.Error):
            processes = self._find_postmaster().children()
            self._disk_waits += any(process.status() == psutil.STATUS_DISK_SLEEP for process in processes)
        return self._disk_waits

    def measure_postmaster(self) -> object:
        """Return a value that changes while the postmaster runs, or while a login may be waiting for the disk."""
        with suppress(OSError, ValueError, psutil.Error):
            if (postmaster := self._find_postmaster()).status() != psutil.STATUS_STOPPED:
                return postmaster.num_ctx_switches(), self.count_disk_waits()
        return 0

    def close(self) -> None:
        if self._connection:
            self._connection.close()
        self._connection = None

    def _find_postmaster(self) -> psutil.Process:
        # Unlike postmaster.pid, this file is not on the volume that may be stalled.
        return psutil.Process(int(self._lock_file.read_text(encoding="utf-8").partition("\n")[0]))
