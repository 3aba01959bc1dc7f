"""Makes one pgBackRest backup; the arguments are STANZA TYPE DELAY.

The backup is recorded as due until it succeeds, and backup_report.py retries it. There is no time limit: pgBackRest
ends a backup whose database host has stopped answering.
"""

from __future__ import annotations

import fcntl
import os
import re
import shutil
import signal
import subprocess
import sys
import time
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path

from playbooks.host.backup import backup_state
from playbooks.host.backup.backup_budget import Repository, enforce_budget, lock_budget
from playbooks.host.backup.backup_state import clear_request, due_record_name, read_state, request_backup, write_state
from playbooks.host.backup.restore_process import count_bytes, start
from playbooks.host.calls import Failed

LOCKED, NO_PRIMARY, STOPPED = 50, 56, 62
"""Exit codes of pgBackRest."""
OVER_BUDGET = 2
ABORTED = re.compile(r"command end: aborted with exception \[(\d+)\]")
WATCH_SECONDS, BUDGET_SECONDS = 1.0, 15.0
LOCK_POLL_SECONDS = 10.0
FAILOVER_SECONDS = 60.0
"""If a new timeline appears within this many seconds of a failed backup, the failure is attributed to a failover."""


@dataclass(frozen=True)
class Outcome:
    """The result of one backup attempt: pgBackRest's exit code and message."""

    code: int
    message: str
    failover: bool = False


class BackupRun:
    """One backup of a stanza, of the kind "full" or "diff"."""

    def __init__(self, repository: Repository, stanza: str, kind: str) -> None:
        self.repository, self.stanza, self.kind = repository, stanza, kind

    def find_missing_space(self) -> int:
        """Expire old backups to fit this backup into the disk budget; return the shortfall in bytes, or 0 if it fits.

        The backup is assumed to be as large as the last backup of the same type. A differential holds the changes
        since the last full backup, so earlier differentials say nothing about its size.
        """
        expected = 0
        for backup in self.repository.list_backups(self.stanza):
            if backup["type"] == self.kind:
                expected = backup["info"]["repository"]["delta"]
            elif backup["type"] == "full":
                expected = 0
        need = max(0, expected - count_bytes(*self._list_unfinished()))
        usage = enforce_budget(self.repository, need)
        return max(0, usage.used + need - usage.budget)

    def run(self) -> Outcome:
        """Run the backup and return its outcome.

        Wait if another repository is backing up the same cluster, and start again if a failover interrupts the backup.
        """
        waited = False
        while True:
            outcome = self._attempt()
            if outcome.failover:
                print(f"{self.stanza}: a failover interrupted the backup; repeating it on the new primary", flush=True)
            elif outcome.code == LOCKED or (outcome.code == NO_PRIMARY and "LockAcquireError" in outcome.message):
                if not waited:
                    print(f"{self.stanza}: waiting for another backup of this cluster to end", flush=True)
                waited = True
                time.sleep(LOCK_POLL_SECONDS)
            else:
                return outcome

    def _attempt(self) -> Outcome:
        timelines = self._list_timelines()
        argv = ["pgbackrest", f"--stanza={self.stanza}", f"--type={self.kind}", "--log-level-console=info", "backup"]
        with start(argv, stderr=subprocess.STDOUT, start_new_session=True) as process:
            try:
                outcome = self._watch(process, timelines)
            finally:
                with suppress(ProcessLookupError):
                    os.killpg(process.pid, signal.SIGKILL)
        if outcome.code == OVER_BUDGET:
            written = count_bytes(*self._list_unfinished())
            for folder in self._list_unfinished():
                shutil.rmtree(folder, ignore_errors=True)
            # The retry has the same low estimate, and a stanza's backups cannot expire while one of them is running.
            enforce_budget(self.repository, written)
        if outcome.failover or outcome.code in {0, LOCKED, NO_PRIMARY, STOPPED, OVER_BUDGET}:
            return outcome
        until = time.monotonic() + FAILOVER_SECONDS
        while (same := self._list_timelines() == timelines) and time.monotonic() < until:
            time.sleep(WATCH_SECONDS)
        return Outcome(outcome.code, outcome.message, failover=not same)

    def _watch(self, process: subprocess.Popen[str], timelines: set[str]) -> Outcome:
        """Wait for the pgBackRest process, but return early on an error, a failover or an exceeded disk budget.

        After an error, pgBackRest can wait half an hour for a blocked worker before it exits. It could also take long
        to notice that the primary is gone, and does not know about the budget.
        """
        measured = time.monotonic()
        while True:
            try:
                output, _ = process.communicate(timeout=WATCH_SECONDS)
            except subprocess.TimeoutExpired as running:
                output = (running.output or b"").decode(errors="replace")
                if aborted := ABORTED.search(output):
                    return Outcome(int(aborted[1]), output.strip())
            else:
                return Outcome(process.returncode, output.strip())
            if self._list_timelines() != timelines:
                return Outcome(1, "", failover=True)
            if time.monotonic() > measured + BUDGET_SECONDS:
                usage, measured = self.repository.measure(), time.monotonic()
                if usage.used >= usage.budget:
                    return Outcome(OVER_BUDGET, f"it exceeded the budget of {usage.budget >> 20} MB: raise volume_gb")

    def _list_timelines(self) -> set[str]:
        return {file.name for file in self.repository.home.glob(f"archive/{self.stanza}/*/*.history")}

    def _list_unfinished(self) -> list[Path]:
        """Return the folders of interrupted backups, from which pgBackRest resumes."""
        folders = self.repository.home.glob(f"backup/{self.stanza}/[0-9]*")
        return [folder for folder in folders if not (folder / "backup.manifest").exists()]


def record_failure(stanza: str, kind: str, outcome: Outcome) -> None:
    """Record and log a failed backup.

    On a cluster without a primary, such as the DR site's, the run is recorded as an attempt, not as a failure.
    """
    name = due_record_name(stanza, kind)
    state = read_state(name) or {}
    failures = state.get("failures", 0) + (outcome.code != NO_PRIMARY)
    write_state(name, {"attempts": state.get("attempts", 0) + 1, "failures": failures})
    cause = re.search(r"ERROR: (.*)", outcome.message, re.DOTALL)
    reason = cause[1].partition("\n")[0] if cause else outcome.message
    if outcome.code == NO_PRIMARY:
        reason = "; ".join([reason, *re.findall(r"WARN: (.*)", outcome.message)])
    print(f"{stanza}: the {kind} backup was not made and will be repeated: {reason}", flush=True)


def back_up(repository: Repository, stanza: str, requested: str) -> int:
    """Take a full backup if one is due and fits the disk budget, else the requested type; return the exit code."""
    outcome = Outcome(OVER_BUDGET, "")
    for kind in dict.fromkeys(("full", requested)):
        if read_state(due_record_name(stanza, kind)) is None:
            continue
        backup = BackupRun(repository, stanza, kind)
        if missing := backup.find_missing_space():
            reason = f"it needs {(missing >> 20) + 1} MB more than the budget allows: raise volume_gb"
            record_failure(stanza, kind, Outcome(OVER_BUDGET, reason))
            continue
        outcome = backup.run()
        if outcome.code:
            record_failure(stanza, kind, outcome)
            break
        print(outcome.message, flush=True)
        clear_request(stanza, kind)
        clear_request(stanza, "diff")
        with lock_budget():
            repository.expire_redundant(stanza)
        break
    return outcome.code


def main(stanza: str, kind: str, delay: str) -> int:
    request_backup(stanza, kind)
    with (backup_state.STATE / f"{stanza}.lock").open("w") as lock:
        try:
            fcntl.flock(lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except BlockingIOError:
            fcntl.flock(lock, fcntl.LOCK_EX)
            time.sleep(LOCK_POLL_SECONDS * 1.5)  # gives the other repository its turn between two backups of this one
        if read_state(due_record_name(stanza, kind)) is None:
            print(f"{stanza}: skipped this backup, because the backup that just finished makes it unnecessary")
            return 0
        time.sleep(float(delay))
        try:
            return back_up(Repository(), stanza, kind)
        except Failed as failed:
            record_failure(stanza, kind, Outcome(1, str(failed)))
            return 1


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
