"""Cleans up after earlier Ansible runs: kills their remaining processes and removes their folders."""

from __future__ import annotations

import os
import signal
from collections.abc import Iterator
from pathlib import Path

from govcloud.polling import poll
from inventories.runtime import remove_directory

RUN_FOLDER_VARIABLE = "RUN_FOLDER_OF_ANSIBLE"
"""The environment variable that identifies the processes of a run. Its value is the run's folder."""
RUN_FOLDER_PREFIX = "run-"
KILL_TIMEOUT_S = 5.0
EMPTY_SCANS_REQUIRED = 2
"""How many consecutive scans of /proc must find no process of an Ansible run before its cleanup ends.

One scan is not enough, because /proc shows no environment or arguments for a process during execve.
"""


def clear_leftovers(folder: Path) -> None:
    """Kill the processes and delete the files that earlier Ansible runs left in a cloud's runtime folder.

    The caller must hold the cloud's lock, which guarantees that none of these runs is still in use.
    """
    for left in folder.glob(f"{RUN_FOLDER_PREFIX}*"):
        clean_up_run(left)


def clean_up_run(run: Path) -> None:
    """Kill the remaining processes of one Ansible run and remove its temporary folder, `run`."""
    empty = 0
    for _ in poll(KILL_TIMEOUT_S, 0.05):
        found = tuple(find_run_processes(run))
        for pid in found:
            _kill(pid)
        empty = 0 if found else empty + 1
        if empty >= EMPTY_SCANS_REQUIRED:
            break
    remove_directory(run)


def find_run_processes(run: Path) -> Iterator[int]:
    """Yield the ids of the processes of the Ansible run whose folder is `run`, except the current process."""
    for entry in Path("/proc").iterdir():
        if entry.name.isdigit() and int(entry.name) != os.getpid() and _belongs_to_run(entry, run):
            yield int(entry.name)


def _belongs_to_run(process: Path, run: Path) -> bool:
    """Return whether a process belongs to the Ansible run whose folder is `run`.

    The command line is checked as well as the environment, because an ssh master process overwrites its environment.
    """
    if f"{RUN_FOLDER_VARIABLE}={run}".encode() in _read(process / "environ").split(b"\0"):
        return True
    return f"{run}/".encode() in _read(process / "cmdline")


def _read(path: Path) -> bytes:
    try:
        return path.read_bytes()
    except OSError:
        return b""


def _kill(pid: int) -> None:
    try:
        os.kill(pid, signal.SIGKILL)
    except ProcessLookupError:
        return
