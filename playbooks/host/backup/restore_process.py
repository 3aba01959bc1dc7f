"""Runs the subprocesses of a restore. Long-running ones have no time limit, but are killed when they stall."""

from __future__ import annotations

import os
import re
import subprocess
import time
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager, suppress
from pathlib import Path
from threading import Event, Thread
from typing import Any

from playbooks.host.calls import Failed

ENCRYPTION_CONFIG_DIR = Path("/etc/pgbackrest/conf.d")
TEXT_FORM = ("TimeZone=UTC", "DateStyle=ISO", "IntervalStyle=postgres", "extra_float_digits=1", "bytea_output=hex")
"""The settings for dumps and checksums: the text form of a row must not depend on the settings of either server."""
SET_TEXT_FORM = "".join(f"SET {setting}; " for setting in TEXT_FORM)
LOAD_SETTINGS = ("lock_timeout=10s", "client_connection_check_interval=1s")
"""The settings for loading. TEXT_FORM would change the results of checks, generated columns and materialized views."""
SESSION_SETTINGS = " ".join((*TEXT_FORM, *LOAD_SETTINGS))
STALL_SECONDS = 900.0
MEASURE_SECONDS = 5.0
RESTORE_PROCESSES = max(2, min(8, os.cpu_count() or 1))

Measure = Callable[[], object]
"""A function that measures progress: its return value keeps changing for as long as the work advances."""


class Stalled(Failed):
    """A restore program was killed because it made no progress. A commit that it waited for may still happen."""

    cause = "stalled"


class StallTimer:
    """Detects a stalled operation: one whose progress value has not changed for STALL_SECONDS."""

    def __init__(self) -> None:
        self._value: object = None
        self._since = time.monotonic()

    def has_stalled(self, value: object) -> bool:
        """Record the current value and return whether it has not changed for STALL_SECONDS."""
        if value != self._value:
            self._value, self._since = value, time.monotonic()
        return time.monotonic() - self._since > STALL_SECONDS


@contextmanager
def kill_on_stall(process: subprocess.Popen[Any], name: str, measure: Measure) -> Iterator[None]:
    """Kill a process if the progress value from `measure` stops changing during the block; then raise Stalled."""
    ended, stalled, timer = Event(), Event(), StallTimer()

    def watch() -> None:
        while not ended.wait(MEASURE_SECONDS):
            try:
                value = measure()
            except (Failed, OSError):
                value = None
            if timer.has_stalled(value):
                stalled.set()
                process.kill()
                return

    watcher = Thread(target=watch, daemon=True)
    watcher.start()
    try:
        yield
    finally:
        ended.set()
        watcher.join(MEASURE_SECONDS)  # a measure may publish progress, which must not follow the caller's result
    if stalled.is_set():
        raise Stalled(f"{name} made no progress for {STALL_SECONDS:g} s")


def format_options(*settings: str) -> str:
    """Return the value of PGOPTIONS for settings of the form NAME=VALUE. A later one overrides an earlier one."""
    return " ".join("-c " + re.sub(r"[\s\\]", r"\\\g<0>", setting) for setting in settings)


def start(argv: Sequence[str | Path], **options: Any) -> subprocess.Popen[str]:
    """Start a program with pipes on its standard streams; `options` are further arguments of Popen."""
    environment = os.environ | {"LC_ALL": "C", "PGOPTIONS": format_options(*SESSION_SETTINGS.split())}
    pipes: dict[str, Any] = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE, "stderr": subprocess.PIPE}
    return subprocess.Popen(argv, text=True, env=environment, **(pipes | options))


def run(argv: Sequence[str | Path], text: str = "", seconds: float = 3600) -> str:
    """Run a short-lived program with a timeout and return its output. Raises Failed if it fails."""
    with start(argv) as process:
        try:
            output, errors = process.communicate(text, seconds)
        except subprocess.TimeoutExpired as late:
            raise Failed(f"{argv[0]} did not end within {seconds:.0f} s") from late
        finally:
            process.kill()
    return _check_output(argv[0], process.returncode, output, errors)


def run_while_progressing(argv: Sequence[str | Path], measure: Measure, text: str = "") -> str:
    """Run a program for as long as `measure` shows progress, and return its output. Raises Failed if it fails."""
    with start(argv) as process, kill_on_stall(process, str(argv[0]), measure):
        try:
            output, errors = process.communicate(text)
        finally:
            process.kill()
    return _check_output(argv[0], process.returncode, output, errors)


def _check_output(program: str | Path, code: int, output: str, errors: str) -> str:
    if code:
        raise Failed(f"{program}: {(errors or output).strip()[-2000:]}")
    return output


def count_bytes(*folders: Path) -> int:
    """Return the disk usage of these directories in bytes, ignoring files that are deleted during the scan."""
    total = 0
    for folder in folders:
        for parent, _, names in os.walk(folder):
            for name in names:
                with suppress(FileNotFoundError):
                    total += os.lstat(f"{parent}/{name}").st_blocks * 512
    return total


def measure_backends(psql: Sequence[str]) -> dict[str, int]:
    """Return the CPU ticks used and the bytes read by the other PostgreSQL sessions with our application_name."""
    query = (
        "SELECT pid FROM pg_catalog.pg_stat_activity WHERE pid <> pg_backend_pid()"
        " AND application_name = current_setting('application_name') AND query !~ 'pg_stat_activity'"
    )
    ticks = read = 0
    for pid in run(psql, query, 15).split():
        with suppress(OSError):
            ticks += sum(map(int, Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()[11:13]))
            read += int(Path(f"/proc/{pid}/io").read_text().split()[1])
    return {"ticks": ticks, "read": read}
