"""Runs a scheduled job at most once in the whole cloud for each scheduled time, and never beside an earlier run."""

from __future__ import annotations

import os
import re
import time
from collections.abc import Callable
from contextlib import suppress
from dataclasses import dataclass, field
from datetime import UTC, datetime
from typing import Any

from application_runtime.processes import run_tool
from application_runtime.records import DatabaseUnavailable, RecordStore, Snapshot

WINDOW_SECONDS = 60
"""How long after its scheduled time a job may still start."""
OTHER_SIDE_DELAY_S = 10
"""How long a host that is not on the primary's side leaves a job to the hosts that are."""
CLOCK_MARGIN_S = 30
RETRY_SECONDS = 1.0


def find_scheduled_time(schedule: str, now: float) -> int | None:
    """Return the latest time of a calendar expression that is in the window before `now`, in Unix seconds."""
    base = f"--base-time=@{int(now) - WINDOW_SECONDS}"
    output = run_tool("systemd-analyze", "calendar", base, f"--iterations={WINDOW_SECONDS}", "--", schedule)
    found = re.findall(r"(?:Next elapse|#\d+): \w+ (\d{4}-\d\d-\d\d \d\d:\d\d:\d\d) UTC", output)
    times = (int(datetime.fromisoformat(f"{text}+00:00").timestamp()) for text in found)
    return max((moment for moment in times if moment <= now), default=None)


def describe_jobs(snapshot: Snapshot, names: list[str]) -> dict[str, Any]:
    """Return the time of each job's last run in the cloud, and whether it succeeded; None while it is running."""
    described = {}
    for name in names:
        run = snapshot.find(f"job/{name}").value
        is_abandoned = bool(run) and run["ok"] is None and snapshot.time > run["busy_until"]
        described[name] = {
            "last_run": datetime.fromtimestamp(run["scheduled"], UTC).isoformat() if run else None,
            "ok": False if is_abandoned else run.get("ok"),
        }
    return described


@dataclass
class JobRun:
    """This host's attempt to run the job `name` for the time `scheduled`.

    `may_claim` is asked before each attempt to claim the run, with the primary's address.
    """

    store: RecordStore
    name: str
    scheduled: int
    timeout: int
    host: str
    may_claim: Callable[[str], bool]
    _id: str = field(default_factory=lambda: os.urandom(8).hex())

    def run(self, command: Callable[[], bool]) -> str:
        """Run `command` if this host gets the claim, and return a sentence about what happened."""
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
        """Return "" if this host has the claim, why it will not get it, or None if it should try again."""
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
                if last.get("id") != self._id or self.store.swap(snapshot, f"job/{self.name}", {**last, "ok": is_ok}):
                    return
            time.sleep(RETRY_SECONDS)
