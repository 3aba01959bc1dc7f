"""Runs an application's scheduled job on at most one host per scheduled time, and prevents overlapping runs."""

from __future__ import annotations

import os
import re
import time
from collections.abc import Callable, Mapping
from contextlib import suppress
from dataclasses import dataclass, field
from datetime import UTC, datetime
from functools import lru_cache
from typing import Any

from playbooks.host.applications.processes import run_tool
from playbooks.host.applications.records import DatabaseUnavailable, RecordStore, Snapshot

WINDOW_SECONDS = 60
"""How long after its scheduled time a job may still start."""
REMOTE_HOST_DELAY_S = 10
"""Seconds that a host waits before claiming a job, so that hosts near the database primary claim it first.

It applies to a DR host while the primary is at an active site, and the other way round.
"""
CLOCK_MARGIN_S = 30
RETRY_SECONDS = 1.0
NEW_JOB_GRACE_S = 3600
"""How long after its timer was installed or changed a job may miss runs, because the program is still starting."""


def find_scheduled_time(schedule: str, now: float) -> int | None:
    """Return the last Unix time at which a systemd calendar expression was due within the past minute, or None."""
    times = _list_scheduled_times(schedule, int(now) - WINDOW_SECONDS, WINDOW_SECONDS)
    return max((moment for moment in times if moment <= now), default=None)


@lru_cache(maxsize=64)
def _list_scheduled_times(schedule: str, after: int, count: int) -> tuple[int, ...]:
    output = run_tool("systemd-analyze", "calendar", f"--base-time=@{after}", f"--iterations={count}", "--", schedule)
    found = re.findall(r"(?:Next elapse|#\d+): \w+ (\d{4}-\d\d-\d\d \d\d:\d\d:\d\d) UTC", output)
    return tuple(int(datetime.fromisoformat(f"{text}+00:00").timestamp()) for text in found)


@dataclass(frozen=True)
class JobTimer:
    """A job's calendar expression, and the Unix time at which this host got it."""

    schedule: str
    installed: float


def describe_jobs(snapshot: Snapshot, timers: Mapping[str, JobTimer]) -> dict[str, Any]:
    """Return `{last_run, ok}` for each scheduled job, whichever host ran it; `ok` is None until a run has finished.

    If a later run was due and no host started it, `missed` has its time and `ok` is False.
    """
    described = {}
    for name, timer in timers.items():
        run = snapshot.find(f"job/{name}").value
        is_unfinished = bool(run) and run["ok"] is None
        entry = described[name] = {
            "last_run": _format_time(run["scheduled"]) if run else None,
            "ok": False if is_unfinished and snapshot.time > run["busy_until"] else run.get("ok"),
        }
        # A run that is due while the previous one has not ended is skipped on purpose.
        since = int(max(timer.installed + NEW_JOB_GRACE_S, run.get("ended", run.get("busy_until", 0))))
        limit = snapshot.time - WINDOW_SECONDS - CLOCK_MARGIN_S
        for missed in _list_scheduled_times(timer.schedule, since, 1) if since < limit else ():
            if missed < limit:
                entry.update(ok=False, missed=_format_time(missed))
    return described


def _format_time(moment: float) -> str:
    return datetime.fromtimestamp(moment, UTC).isoformat()


@dataclass
class JobRun:
    """This host's attempt to claim and run one occurrence of an application's scheduled job.

    `scheduled` is the occurrence's Unix time. `may_claim` is called with the database primary's address before each
    attempt to claim the run.
    """

    store: RecordStore
    name: str
    scheduled: int
    timeout: int
    host: str
    may_claim: Callable[[str], bool]
    _id: str = field(default_factory=lambda: os.urandom(8).hex())

    def run(self, command: Callable[[], bool]) -> str:
        """Claim the job in the database, run `command` if this host wins the claim, and return a log message."""
        while (refusal := self._try_claim()) is None:
            if time.time() > self.scheduled + WINDOW_SECONDS:
                return "The job was not run here, because this instance or its database was not ready."
            time.sleep(RETRY_SECONDS)
        if refusal:
            return refusal
        is_ok = False
        try:
            is_ok = command()
        finally:
            self._record_result(is_ok=is_ok)
        return "The job succeeded." if is_ok else "The job failed."

    def _try_claim(self) -> str | None:
        """Try once to claim the job run. Return "" on success, the reason for a final refusal, or None to retry."""
        with suppress(DatabaseUnavailable):
            snapshot = self.store.read()
            last = snapshot.find(f"job/{self.name}").value
            # A claim of this very run is one whose commit was not confirmed, so it is written again.
            if last and last["id"] != self._id:
                if last["scheduled"] >= self.scheduled:
                    return f"The job was claimed by {last['host']}."
                if last["ok"] is None and snapshot.time < last["busy_until"]:
                    return f"The job was skipped, because its previous run on {last['host']} has not ended."
            if self.scheduled > snapshot.time + CLOCK_MARGIN_S:
                return "The job was not run here, because this host's clock is ahead of the database's."
            busy_until = snapshot.time + self.timeout + CLOCK_MARGIN_S
            claim = {"id": self._id, "host": self.host, "scheduled": self.scheduled, "busy_until": busy_until}
            if self.may_claim(snapshot.server) and self.store.swap(snapshot, f"job/{self.name}", claim | {"ok": None}):
                return ""
        return None

    def _record_result(self, *, is_ok: bool) -> None:
        deadline = time.monotonic() + WINDOW_SECONDS
        while time.monotonic() < deadline:
            with suppress(DatabaseUnavailable):
                snapshot = self.store.read()
                last = snapshot.find(f"job/{self.name}").value
                result = {**last, "ok": is_ok, "ended": snapshot.time}
                if last.get("id") != self._id or self.store.swap(snapshot, f"job/{self.name}", result):
                    return
            time.sleep(RETRY_SECONDS)
