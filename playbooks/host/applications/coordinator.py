"""Renews the single-instance lease and reads the results of scheduled jobs, both in the application's database."""

from __future__ import annotations

import threading
from collections.abc import Callable, Mapping
from dataclasses import dataclass
from typing import Any

from playbooks.host.applications.jobs import JobTimer, describe_jobs
from playbooks.host.applications.lease import HOLD_SECONDS, ROUND_SECONDS, Candidacy, LeasePolicy
from playbooks.host.applications.records import DatabaseUnavailable, RecordStore, Snapshot

RETRY_SECONDS = 0.25
JOBS_ONLY_SECONDS = 5.0


@dataclass(frozen=True)
class LeaseView:
    """This host's latest view of a single-instance application's lease. The program may run here until `deadline`."""

    deadline: float = 0.0
    holder: str | None = None
    is_handover_due: bool = False
    is_database_reachable: bool = False


class Coordinator:
    """Polls the application's database for the single-instance lease and job results, and renews the lease.

    It runs in its own thread, so that a slow database never delays the supervision of the program.
    """

    def __init__(self, store: RecordStore, policy: LeasePolicy | None, clock: Callable[[], float]) -> None:
        self._store, self._policy, self._clock = store, policy, clock
        self._lock = threading.Lock()
        self._candidacy = Candidacy.UNAVAILABLE
        self._snapshot = Snapshot("", {})
        self._answered_at = float("-inf")
        self._error = ""

    def declare(self, candidacy: Candidacy) -> LeaseView:
        """Record whether this host wants the single-instance lease, and return the lease's current state.

        Both happen under one lock, so the returned lease is never one that is just being released.
        """
        with self._lock:
            self._candidacy = candidacy
            if self._policy is None:
                return LeaseView()
            is_reachable = self._clock() - self._answered_at < HOLD_SECONDS
            holder = self._policy.holder if is_reachable else None
            return LeaseView(self._policy.deadline, holder, self._policy.is_handover_due, is_reachable)

    def describe_jobs(self, timers: Mapping[str, JobTimer]) -> dict[str, Any]:
        return describe_jobs(self._snapshot, timers)

    def run(self, stop: threading.Event) -> None:
        """Poll the database until `stop` is set; a final round then lets a single instance release its lease."""
        while not stop.is_set():
            is_answered = self.run_round()
            stop.wait(JOBS_ONLY_SECONDS if not self._policy else ROUND_SECONDS if is_answered else RETRY_SECONDS)
        if self._policy:
            self.run_round()

    def run_round(self) -> bool:
        """Read the lease and job records once, and write the lease if due. Return whether the database responded."""
        try:
            self._snapshot = snapshot = self._store.read()
            with self._lock:
                self._answered_at = self._clock()
                write = self._policy and self._policy.decide(snapshot, self._candidacy, self._answered_at)
            if self._policy and write and self._store.swap(snapshot, write.name, write.value):
                with self._lock:
                    self._policy.confirm(write)
        except DatabaseUnavailable as error:
            self._log_change(f"The database is unavailable: {error}")
            return False
        self._log_change("")
        return True

    def _log_change(self, error: str) -> None:
        if error != self._error:
            self._error = error
            print(error or "The database answers again.", flush=True)
