"""Per-process tmpfs directories that are removed when their process exits, even if it is killed."""

from __future__ import annotations

import os
from functools import cache
from pathlib import Path
from subprocess import DEVNULL, Popen

from inventories.runtime import remove_directory

PREFIX = "of-"
EXIT_SCRIPT = "end"
"""The name of a shell script in the directory that is run when the process exits."""
CLEANUP_COMMAND = f'read -r _; [ ! -f "$1/{EXIT_SCRIPT}" ] || sh "$1/{EXIT_SCRIPT}"; rm -rf -- "$1"'
"""The shell command that runs a process's exit script and deletes its directory once the process has exited.

The command waits on a pipe that only that process holds open, so it also works after `kill -9`.
"""


def own_process_dir(parent: Path) -> Path:
    """Create and return this process's temporary directory under `parent`; it is removed when the process exits."""
    folder = process_dir_of(parent, os.getpid())
    _spawn_cleanup_process(folder)
    return folder


def process_dir_of(parent: Path, owner: int) -> Path:
    """Create and return the temporary directory of the process with id `owner`, under `parent`.

    After that process has exited, the next govcloud command removes the directory.
    """
    clear_orphans(parent)
    folder = parent / f"{PREFIX}{owner}-{read_process_start_time(owner)}"
    folder.mkdir(mode=0o700, exist_ok=True)
    return folder


def clear_orphans(parent: Path) -> None:
    """Remove the temporary directories of exited processes, comparing start times to detect reused process ids."""
    for folder in parent.glob(f"{PREFIX}*"):
        owner, _, started = folder.name.removeprefix(PREFIX).partition("-")
        if not owner.isdigit() or read_process_start_time(int(owner)) != started:
            remove_directory(folder)


def find_calling_process() -> int:
    """Return the id of the process that started this command, such as Ansible running it as an inventory script.

    This is the process group leader if that is another, live process, and otherwise the parent process.
    """
    leader = os.getpgrp()
    return leader if leader != os.getpid() and read_process_start_time(leader) else os.getppid()


def read_process_start_time(process: int) -> str:
    """Return a process's start time in clock ticks since boot; empty if it has exited."""
    try:
        stat_line = Path(f"/proc/{process}/stat").read_text(encoding="utf-8", errors="replace")
    except OSError:
        return ""
    state, *rest = stat_line.rpartition(")")[2].split()
    # A zombie counts as exited: it cannot act, but stays in /proc until its parent reaps it.
    return "" if state in {"Z", "X"} else rest[18]


@cache
def _spawn_cleanup_process(folder: Path) -> None:
    """Spawn a detached shell that removes `folder` when the current process exits, which it detects through a pipe."""
    read_end, _held = os.pipe()
    argv = ["/bin/sh", "-c", CLEANUP_COMMAND, "sh", str(folder)]
    try:
        shell = Popen(
            argv, stdin=read_end, stdout=DEVNULL, stderr=DEVNULL, env={"PATH": os.defpath}, start_new_session=True
        )
    finally:
        os.close(read_end)
    shell.returncode = 0  # it outlives this process, so Popen must not warn that it was never awaited
