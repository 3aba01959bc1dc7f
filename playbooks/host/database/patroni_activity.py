"""Lists long-running PostgreSQL work on a host, such as a rewind or a base backup, with its I/O counters.

Routine work, such as a timed checkpoint or the replay of a running standby, is left out: it never ends on a busy
server, so it would make a stuck failover step look as if it were progressing.
"""

from __future__ import annotations

import os
import pwd
import re
from collections.abc import Iterator, Sequence
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path

from playbooks.host.calls import Channel, ResidentCall

PROGRAMS = {
    "pg_rewind": "rewind",
    "pg_basebackup": "base-backup",
    "pg_verifybackup": "verify",
    "pg_waldump": "wal-scan",
    "cp": "copy",
    "diff": "verify",
    "initdb": "flush",
    "sync": "flush",
}
DISKS = Path("/sys/dev/block")
AWAITS_CHECKPOINT = re.compile(r"^postgres: .* (CHECKPOINT|BASE_BACKUP|waiting for checkpoint)\b")
STATUS_LINE = 7
SEGMENT_BYTES = 16 << 20


@dataclass(frozen=True)
class Activity:
    """A process's `kind` of work, the bytes it has moved, its context switches, and whether it waits for a disk."""

    kind: str
    pid: int
    moved: int
    switches: int = 0
    on_disk: bool = False


@dataclass(frozen=True)
class ListActivities(ResidentCall[list[Activity]]):
    def run(self, _: Channel, /) -> list[Activity]:
        return [*list_activities(pwd.getpwnam("postgres").pw_uid, read_postmaster_status()), *list_archiving()]


def classify_process(title: str, status: str, titles: Sequence[str]) -> str:
    """Return the kind of work that a process does, or "" for routine work.

    `status` is the postmaster's state from its pid file, and `titles` are those of all PostgreSQL processes.
    """
    words = title.split()
    program = words[0].rpartition("/")[2] if words else ""
    if program == "postgres" and "--single" in words:
        return "recovery"
    if program != "postgres:":
        return PROGRAMS.get(program, "")
    if "startup" in words[:3] and status == "starting":
        return "recovery"
    is_awaited = status in {"starting", "stopping"} or any(map(AWAITS_CHECKPOINT.match, titles))
    return "checkpoint" if "checkpointer" in words[:3] and is_awaited else ""


def list_activities(uid: int, status: str) -> Iterator[Activity]:
    """Yield the kind of work, pid and I/O counters of each process of user `uid` that does long-running work."""
    titles: dict[Path, str] = {}
    for process in Path("/proc").glob("[0-9]*"):
        with suppress(OSError):  # the process has ended
            if int(_read_fields(process / "status")["Uid"].split()[0]) == uid:
                titles[process] = (process / "cmdline").read_text(errors="replace").replace("\0", " ")
    for process, title in titles.items():
        if kind := classify_process(title, status, list(titles.values())):
            with suppress(OSError):
                io, state = _read_fields(process / "io"), _read_fields(process / "status")
                flushed = measure_flush(title) if title.startswith("sync ") else 0
                moved = max(int(io["rchar"]), int(io["wchar"]), flushed)
                switches = int(state["voluntary_ctxt_switches"])
                yield Activity(kind, int(process.name), moved, switches, state["State"].startswith("D"))


def measure_flush(command: str) -> int:
    """Return the bytes written to the disks that a `sync` command flushes. Its own I/O counters do not move."""
    sectors = {}
    for path in command.split()[1:]:
        with suppress(OSError):  # an option, or a file system without a block device
            device = Path(path).stat().st_dev
            sectors[device] = int((DISKS / f"{os.major(device)}:{os.minor(device)}/stat").read_text().split()[6])
    return sum(sectors.values()) * 512


def list_archiving(root: Path = Path("/var/lib/postgresql")) -> Iterator[Activity]:
    """Yield the WAL that a stopped server has archived, while more is waiting.

    Patroni archives it before a rewind, with a new process for each file, so no process has a growing counter.
    """
    for data in root.glob("*/main"):
        suffixes = [file.suffix for file in data.glob("pg_wal/archive_status/*")]
        if ".ready" in suffixes and not (data / "postmaster.pid").exists():
            yield Activity("archive", 0, suffixes.count(".done") * SEGMENT_BYTES)


def read_postmaster_status() -> str:
    """Return PostgreSQL's state from postmaster.pid (starting, ready, standby or stopping), or "" without that file."""
    for file in Path("/var/lib/postgresql").glob("*/main/postmaster.pid"):
        with suppress(OSError, IndexError):
            return file.read_text(encoding="utf-8").splitlines()[STATUS_LINE].strip()
    return ""


def _read_fields(file: Path) -> dict[str, str]:
    lines = (line.partition(":") for line in file.read_text(errors="replace").splitlines())
    return {name: value.strip() for name, _, value in lines}
