"""Measures the progress of a base backup, a rewind or WAL replay, and waits for as long as that work advances."""

from __future__ import annotations

import os
import re
import time
from collections.abc import Callable, Iterator, Mapping
from contextlib import suppress
from pathlib import Path

from playbooks.host.database.patroni_rest import PatroniNode, Refused
from playbooks.host.paths import DATA

PROC = Path("/proc")
DISKS = Path("/sys/dev/block")
MEASURE_SECONDS = 5.0
WORKERS = {
    "pg_basebackup": "base backup: {:,} MiB read and written",
    "pg_verifybackup": "verifying the base backup: {:,} MiB read",
    "pg_rewind": "pg_rewind: {:,} MiB read and written",
    "postgres --single": "crash recovery: {:,} MiB read and written",
}
Measures = Mapping[str, int]
"""Progress counters that grow while work proceeds; each key is the format string for reporting its counter."""


def list_processes() -> Iterator[tuple[Path, str]]:
    """Yield the /proc directory and the command line, without the program's directory, of each process."""
    for process in PROC.glob("[0-9]*"):
        with suppress(OSError):
            program, _, rest = (process / "cmdline").read_text(errors="replace").partition("\0")
            yield process, " ".join([os.path.basename(program), *rest.split("\0")]).strip()  # noqa: PTH119 (may be a title)


def measure_io(process: Path) -> int:
    """Return the MiB that a process has read and written; 0 once it has ended."""
    try:
        return sum(map(int, re.findall(r"^[rw]char: (\d+)", (process / "io").read_text(), re.MULTILINE))) >> 20
    except OSError:
        return 0


def measure_flush(command: str) -> int:
    """Return the bytes written to the disks that a `sync` command flushes. Its own I/O counters do not move."""
    sectors = {}
    for path in command.split()[1:]:
        with suppress(OSError):  # an option, or a file system without a block device
            device = Path(path).stat().st_dev
            sectors[device] = int((DISKS / f"{os.major(device)}:{os.minor(device)}/stat").read_text().split()[6])
    return sum(sectors.values()) * 512


def find_recovery() -> tuple[Path, str] | None:
    """Return the /proc directory and the title of this server's startup process, while it is in recovery."""
    with suppress(OSError):
        parent = (DATA / "postmaster.pid").read_text().partition("\n")[0]
        for process, title in list_processes():
            if re.match(r"postgres: .*startup", title) and read_stat(process)[1] == parent:
                return process, title
    return None


def read_stat(process: Path) -> list[str]:
    """Return a process's state, its parent's pid, and the further fields of its stat file."""
    return (process / "stat").read_text().rpartition(")")[2].split()


def is_replaying() -> bool:
    """Return whether WAL replay is busy (CPU or disk) or blocked by a query, rather than waiting for more WAL."""
    with suppress(OSError):
        if recovery := find_recovery():
            return read_stat(recovery[0])[0] in "RD" or recovery[1].endswith(" waiting")
    return False


def measure_node(node: PatroniNode) -> Measures:
    """Return the progress of any base backup, rewind or WAL replay on this host."""
    measures: dict[str, int] = {}
    for process, command in list_processes():
        for worker, message in WORKERS.items():
            if command.startswith(worker):
                measures[message] = measures.get(message, 0) + measure_io(process)
        if command.startswith("sync ") and str(DATA.parent) in command:
            measures["flushing to disk: {:,} MiB written since boot"] = measure_flush(command) >> 20
    # Before a rewind, Patroni archives the stopped server's remaining WAL, with a new process for each file.
    if not (DATA / "postmaster.pid").exists() and (waiting := list(DATA.glob("pg_wal/archive_status/*.ready"))):
        measures["archiving WAL: {:,} files to go"] = -len(waiting)
    # The title names the segment before the server accepts connections.
    if (recovery := find_recovery()) and (segment := re.search(r"\b[0-9A-F]{8}([0-9A-F]{16})\b", recovery[1])):
        measures["replaying WAL segment {:016X}"] = int(segment[1], 16)
    if replayed := node.status().get("xlog", {}).get("replayed_location"):
        measures["WAL replayed up to {:,} MiB"] = replayed >> 20
    return measures


def measure_checkpoint() -> Measures:
    writers = (process for process, title in list_processes() if re.match(r"postgres: .*checkpointer", title))
    return {"checkpoint: {:,} MiB written since the server started": sum(map(measure_io, writers))}


def measure_peer_lag(node: PatroniNode) -> Measures:
    """Return the replication lag of the other Patroni members, negated so that shrinking lag counts as progress."""
    lags = {m["name"]: m.get("lag") for m in node.members() if m["name"] != node.name}
    return {f"{name} is {{:,}} MiB behind": -(lag >> 20) for name, lag in lags.items() if type(lag) is int}


def wait_with_progress(
    failure: str, done: Callable[[], bool], timeout: float, measure: Callable[[], Measures] = dict
) -> None:
    """Wait until `done` returns true. Raises Refused with `failure` after `timeout` seconds without progress.

    Progress means that a counter reaches a new maximum, so work that keeps restarting does not extend the wait.
    """
    best: dict[str, int] = {}
    progressed, measured, last = time.monotonic(), -MEASURE_SECONDS, ""
    while not done():
        now = time.monotonic()
        if now - measured >= min(MEASURE_SECONDS, timeout / 4):
            measured = now
            for message, value in measure().items():
                if message not in best or value > best[message]:
                    best[message], progressed, last = value, now, message.format(abs(value))
                    print(f"progress: {last}", flush=True)
        if now - progressed >= timeout:
            raise Refused(f"{failure} (no progress for {timeout:g} s after: {last})" if last else failure)
        time.sleep(min(0.5, timeout / 4))
