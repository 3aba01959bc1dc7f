"""Finds the lab's processes by their file locks, namespaces and command lines, without PID files."""

import contextlib
import fcntl
import os
import signal
import struct
import time
from collections.abc import Collection, Iterator
from pathlib import Path

from govcloud.polling import wait_until

FLOCK = "@hhqqi4x"  # struct flock: type, whence, start, length, pid
PROC = Path("/proc")
ROOT = Path("/")
EXEC_WAIT_S = 1.0
"""How long to wait for the command line of a process that is in the middle of exec."""


def lock_holder(lock: Path) -> int | None:
    """Return the PID of the process that holds a POSIX lock on the file, or None."""
    try:
        with lock.open("rb+") as file:
            query = struct.pack(FLOCK, fcntl.F_WRLCK, os.SEEK_SET, 0, 0, 0)
            kind, _, _, _, pid = struct.unpack(FLOCK, fcntl.fcntl(file, fcntl.F_GETLK, query))
    except FileNotFoundError:
        return None
    return None if kind == fcntl.F_UNLCK else int(pid)


def all_pids() -> Iterator[int]:
    """Yield the PID of every process on the machine."""
    return (int(entry.name) for entry in PROC.iterdir() if entry.name.isdigit())


def command_line(pid: int) -> str:
    """Return a process's command line, or an empty string if it has exited or is a kernel thread."""
    end = time.monotonic() + EXEC_WAIT_S
    try:
        while not (cmdline := (PROC / str(pid) / "cmdline").read_bytes()) and time.monotonic() < end:
            # During exec, `exe` is set while `cmdline` is still empty. Zombies and kernel threads have neither.
            (PROC / str(pid) / "exe").readlink()
            time.sleep(0.001)
    except OSError:
        return ""
    return cmdline.replace(b"\0", b" ").decode(errors="replace")


def has_same_root(pid: int) -> bool:
    """Return whether a process has the same root directory as this one.

    A process in a container does not, and may use the same paths for a different lab.
    """
    try:
        return ROOT.samefile(PROC / str(pid) / "root")
    except OSError:
        return False


def find_lab_processes(folders: Collection[Path]) -> set[int]:
    """Return the PIDs of the lab's OpenStack services, their launchers and the databases that use these directories.

    Other programs that use the directories, such as an editor or a shell, are never included.
    """
    found = set()
    for pid in filter(has_same_root, all_pids()):
        line = command_line(pid)
        is_lab_process = line.startswith("govlab ") or "/govlab/zygote.py " in line or "/mariadbd " in line
        if is_lab_process and any(f"{folder}/" in line for folder in folders):
            found.add(pid)
    return found - {os.getpid()}


def find_in_namespaces(namespaces: Collection[int]) -> set[int]:
    """Return the processes whose network namespace is one of these inode numbers."""
    found = set()
    for pid in all_pids():
        with contextlib.suppress(OSError):
            if (PROC / str(pid) / "ns/net").stat().st_ino in namespaces:
                found.add(pid)
    return found


def is_alive(pid: int) -> bool:
    """Return whether a process may still hold files and locks.

    An exiting process still does so after its command line has become empty.
    """
    try:
        return _stat(pid)[0] not in "ZX"
    except OSError:
        return False


def _stat(pid: int) -> list[str]:
    """Return the fields of /proc/PID/stat after the name: state, parent, ..."""
    return (PROC / str(pid) / "stat").read_text().rpartition(")")[2].split()


def memory_mib(pid: int) -> float:
    """Return a process's proportional set size (PSS) in MiB, or 0 if it has exited."""
    with contextlib.suppress(OSError):
        for line in (PROC / str(pid) / "smaps_rollup").read_text().splitlines():
            if line.startswith("Pss:"):
                return int(line.split()[1]) / 1024
    return 0.0


def uptime_s(pid: int) -> float:
    """Return for how many seconds a process has been running, 0 when it has ended."""
    with contextlib.suppress(OSError):
        started = int(_stat(pid)[19])
        now = float((PROC / "uptime").read_text().split()[0])
        return now - started / os.sysconf("SC_CLK_TCK")
    return 0.0


def kill_processes(targets: Collection[int]) -> None:
    """Send SIGKILL to the processes and wait up to five seconds for them to exit."""
    for pid in targets:
        with contextlib.suppress(ProcessLookupError):
            os.kill(pid, signal.SIGKILL)
    wait_until(lambda: not any(is_alive(pid) for pid in targets), 5.0, 0.02)
