"""Replays WAL on a restored data directory, following increases of max_connections and similar limits.

A server in recovery needs these limits at least as high as the primary had them. When the WAL raises one, PostgreSQL
stores the new value in pg_control and then pauses or exits, so the server is restarted with that value.
"""

from __future__ import annotations

import os
import re
import signal
import subprocess
import time
from collections.abc import Callable, Mapping
from contextlib import suppress
from pathlib import Path

from playbooks.host.backup.restore_process import STALL_SECONDS, Stalled, StallTimer, run, start
from playbooks.host.calls import Failed
from playbooks.host.paths import PROGRAMS

LIMITS = {
    "max_connections": "max_connections",
    "max_worker_processes": "max_worker_processes",
    "max_wal_senders": "max_wal_senders",
    "max_prepared_xacts": "max_prepared_transactions",
    "max_locks_per_xact": "max_locks_per_transaction",
}
"""The server limits, such as max_connections, that recovery depends on: pg_controldata label to setting name."""
AS_POSTGRES = ("setpriv", "--reuid=postgres", "--regid=postgres", "--init-groups") if os.geteuid() == 0 else ()
LOG_TAIL_BYTES = 1 << 16


def parse_limits(control: str) -> dict[str, int]:
    """Return the values of max_connections and similar server limits from the output of pg_controldata."""
    rows = dict(line.split(":", 1) for line in control.splitlines() if ":" in line)
    return {name: int(rows[f"{label} setting"]) for label, name in LIMITS.items()}


def read_log_tail(log: Path) -> str:
    with suppress(FileNotFoundError), log.open("rb") as file:
        file.seek(max(0, log.stat().st_size - LOG_TAIL_BYTES))
        return file.read().decode(errors="replace")
    return ""


def find_replayed_segment(log: Path) -> str:
    """Return the WAL segment that recovery fetched last, or an empty string."""
    return str(["", *re.findall(r'restored log file "([0-9A-F]{24})"', read_log_tail(log))][-1])


def replay_wal(data: Path, log: Path, settings: Mapping[str, object], is_done: Callable[[], bool]) -> None:
    """Start PostgreSQL on a restored data directory and replay WAL until `is_done` returns true.

    The server is left running. `is_done` is called only while the server accepts connections. Raises Failed if the
    server exits or fetches no further segment; the server is then stopped.
    """
    limits = dict.fromkeys(LIMITS.values(), 0)
    while True:
        limits = _raise_limits(data, limits)
        options = [f"--{name}={value}" for name, value in {**settings, **limits}.items()]
        with log.open("w") as output:
            server = start(
                [*AS_POSTGRES, PROGRAMS / "postgres", "-D", data, *options],
                stdin=subprocess.DEVNULL,
                stdout=output,
                stderr=output,
                cwd="/",
            )
        done = False
        try:
            done = _await_replay(server, data, log, limits, is_done)
        finally:
            if not done:
                server.send_signal(signal.SIGQUIT)
                server.wait(STALL_SECONDS)
        if done:
            return


def _raise_limits(data: Path, limits: Mapping[str, int]) -> dict[str, int]:
    stored = parse_limits(run([PROGRAMS / "pg_controldata", data], seconds=60))
    return {name: max(value, stored[name]) for name, value in limits.items()}


def _await_replay(
    server: subprocess.Popen[str], data: Path, log: Path, limits: Mapping[str, int], is_done: Callable[[], bool]
) -> bool:
    """Wait for WAL replay. Return True when it is done, False if a limit such as max_connections must be raised."""
    timer, segment = StallTimer(), ""
    while True:
        exited, done = server.poll() is not None, False
        with suppress(Failed, OSError):  # it may be starting, or about to exit
            done = not exited and (data / "postmaster.pid").read_text().split()[-1:] == ["ready"] and is_done()
        # This comes after is_done, which cannot tell a pause for a limit from a pause at the target.
        if _raise_limits(data, limits) != limits:
            return False
        if done:
            return True
        if exited:
            lines = read_log_tail(log).splitlines()
            causes = [one for one in lines if re.search("last completed|FATAL|PANIC", one) and "system is" not in one]
            raise Failed("; ".join((causes or lines)[-3:]))
        segment = find_replayed_segment(log) or segment
        if timer.has_stalled(segment):
            raise Stalled(f"the replay has not advanced beyond WAL segment {segment or '-'} for {STALL_SECONDS:g} s")
        time.sleep(0.3)
