"""Per-process tmpfs directories that are removed when their process exits, even if it is killed."""

from __future__ import annotations

import os
from functools import cache
from pathlib import Path

from inventories.runtime import sweep

PREFIX = "of-"
END = "end"
"""The name of a shell script in the directory that is run when the process exits."""
GUARD = f'read -r _; [ ! -f "$1/{END}" ] || sh "$1/{END}"; rm -rf -- "$1"'
"""The cleanup command. It waits on a pipe that only the owner holds, which closes even after `kill -9`."""


def own_folder(place: Path) -> Path:
    """Return this process's directory under `parent`; it is removed when the process exits for any reason."""
    folder = folder_of(place, os.getpid())
    _guard(folder)
    return folder


def folder_of(place: Path, owner: int) -> Path:
    """Return another process's directory under `parent`; the first run after that process exits removes it."""
    clear_orphans(place)
    folder = place / f"{PREFIX}{owner}-{_started(owner)}"
    folder.mkdir(mode=0o700, exist_ok=True)
    return folder


def clear_orphans(place: Path) -> None:
    """Remove the directories of processes that have exited; start times detect reused process ids."""
    for key in place.glob("*.key"):  # earlier versions left keys here permanently
        key.unlink(missing_ok=True)
    for folder in place.glob(f"{PREFIX}*"):
        owner, _, started = folder.name.removeprefix(PREFIX).partition("-")
        if not owner.isdigit() or _started(int(owner)) != started:
            sweep(folder)


def asker() -> int:
    """Return the process that a short-lived command works for: its process group leader, otherwise its parent."""
    leader = os.getpgrp()
    return leader if leader != os.getpid() and _started(leader) else os.getppid()


def _started(process: int) -> str:
    """Return a process's start time in clock ticks since boot; empty if it has exited."""
    try:
        told = Path(f"/proc/{process}/stat").read_text(encoding="utf-8", errors="replace")
    except OSError:
        return ""
    state, *rest = told.rpartition(")")[2].split()
    return "" if state in {"Z", "X"} else rest[18]


@cache
def _guard(folder: Path) -> None:
    """Spawn a detached process that removes the directory when this one exits; it inherits only the pipe."""
    heard, _held = os.pipe()
    null = os.open(os.devnull, os.O_RDWR)
    try:
        os.posix_spawn(
            "/bin/sh",
            ["sh", "-c", GUARD, "sh", str(folder)],
            {"PATH": os.defpath},
            file_actions=[(os.POSIX_SPAWN_DUP2, heard, 0), *((os.POSIX_SPAWN_DUP2, null, out) for out in (1, 2))],
            setsid=True,
        )
    finally:
        os.close(heard)
        os.close(null)
