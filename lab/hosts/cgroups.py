"""Manages the cgroups of lab hosts: creation, process lists, memory use, freezing and killing."""

from __future__ import annotations

import contextlib
import os
from collections.abc import Iterator
from pathlib import Path

from govcloud.polling import wait_until

CGROUP_ROOT = Path("/sys/fs/cgroup")
IS_CGROUP_V2_ONLY = (CGROUP_ROOT / "cgroup.controllers").exists()
UNIFIED = CGROUP_ROOT if IS_CGROUP_V2_ONLY else CGROUP_ROOT / "unified"
# In hybrid mode the v1 hierarchies do accounting and limits; without them a host is charged to the process starting it.
HIERARCHIES = (
    (CGROUP_ROOT,)
    if IS_CGROUP_V2_ONLY
    else tuple(CGROUP_ROOT / name for name in ("unified", "systemd", "memory", "pids", "cpuacct"))
)
MEMORY = CGROUP_ROOT if IS_CGROUP_V2_ONLY else CGROUP_ROOT / "memory"
USAGE, LIMIT = (
    ("memory.current", "memory.max") if IS_CGROUP_V2_ONLY else ("memory.usage_in_bytes", "memory.limit_in_bytes")
)


def directories(name: str) -> list[Path]:
    """Return the cgroup's directory in each cgroup hierarchy (v2, and v1 in hybrid mode)."""
    return [tree / name for tree in HIERARCHIES if tree.is_dir()]


def create(name: str, memory_mb: int) -> None:
    """Create the cgroup and limit its memory, if the memory controller is available."""
    for folder in directories(name):
        folder.mkdir(parents=True, exist_ok=True)
        if IS_CGROUP_V2_ONLY:
            for above in (folder.parent.parent, folder.parent):
                with contextlib.suppress(OSError):  # a container may not be given the controller
                    (above / "cgroup.subtree_control").write_text("+memory +pids")
    with contextlib.suppress(OSError):
        (MEMORY / name / LIMIT).write_text(str(memory_mb << 20))


def events_file(name: str) -> Path:
    """Return the path of the cgroup's `cgroup.events` file."""
    return UNIFIED / name / "cgroup.events"


def is_populated(name: str) -> bool:
    """Return whether any process runs in the cgroup or its descendants."""
    try:
        return "populated 1" in events_file(name).read_text()
    except OSError:
        return False


def list_pids(name: str) -> Iterator[int]:
    """Yield the PIDs in the cgroup and its descendants."""
    for folder, _, files in os.walk(UNIFIED / name):
        if "cgroup.procs" in files:
            with contextlib.suppress(OSError):
                yield from map(int, (Path(folder) / "cgroup.procs").read_text().split())


def find_init_pid(name: str) -> int | None:
    """Return the PID of the init process of the container in the cgroup, or None if it is not running."""
    for pid in list_pids(name):
        with contextlib.suppress(OSError):
            status = Path(f"/proc/{pid}/status").read_text()
            ids = next(line.split()[1:] for line in status.splitlines() if line.startswith("NSpid:"))
            if ids[1:] == ["1"]:  # the init of a container inside that one has a third ID
                return pid
    return None


def kill(name: str, seconds: float = 5.0) -> bool:
    """Kill all processes in the cgroup; return whether it became empty within `seconds`."""
    with contextlib.suppress(FileNotFoundError):
        (UNIFIED / name / "cgroup.kill").write_text("1")
    return wait_until_empty(name, seconds)


def wait_until_empty(name: str, seconds: float) -> bool:
    """Wait until the cgroup is empty; return False if it is not after `seconds`."""
    return bool(wait_until(lambda: not is_populated(name), seconds, 0.02))


def freeze(name: str, *, frozen: bool) -> None:
    """Freeze or thaw all processes in the cgroup."""
    (UNIFIED / name / "cgroup.freeze").write_text(str(int(frozen)))


def wait_until_frozen(name: str, seconds: float) -> None:
    """Wait until the processes of a frozen cgroup have finished their system calls, or `seconds` have passed."""
    wait_until(lambda: "frozen 1" in events_file(name).read_text(), seconds, 0.005)


def is_frozen(name: str) -> bool:
    """Return whether the cgroup is frozen."""
    try:
        return (UNIFIED / name / "cgroup.freeze").read_text().strip() == "1"
    except OSError:
        return False


def memory_mib(name: str) -> float:
    """Return the cgroup's memory use in MiB, or 0 if it does not exist."""
    try:
        return int((MEMORY / name / USAGE).read_text()) / 2**20
    except OSError:
        return 0.0


def read_cpu_nanoseconds(name: str) -> int:
    """Return the CPU time that the processes of the cgroup have used."""
    counters = dict(line.split() for line in (UNIFIED / name / "cpu.stat").read_text().splitlines())
    return int(counters["usage_usec"]) * 1000


def remove(name: str, *, itself: bool = True) -> None:
    """Remove the empty descendants of the cgroup and, with `itself`, the cgroup too."""
    for top in directories(name):
        for folder, _, _ in os.walk(top, topdown=False):
            if itself or Path(folder) != top:
                with contextlib.suppress(OSError):  # busy: something runs in it
                    Path(folder).rmdir()


def list_with_prefix(name_prefix: str) -> list[str]:
    """Return the names of the top-level cgroups that begin with `name_prefix`."""
    return sorted(
        {
            entry.name
            for tree in HIERARCHIES
            if tree.is_dir()
            for entry in tree.glob(f"{name_prefix}*")
            if entry.is_dir()
        }
    )
