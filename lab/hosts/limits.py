"""Raises the kernel limits (sysctls) that many lab hosts on one machine would exhaust."""

from __future__ import annotations

from pathlib import Path

MINIMUM_LIMITS = {
    "fs/inotify/max_user_instances": 4096,  # each host's systemd uses several of root's default 128
    "fs/inotify/max_user_watches": 262144,
    "kernel/keys/maxkeys": 20000,
}


def raise_kernel_limits(proc: Path = Path("/proc/sys")) -> None:
    """Raise each limit that is below its minimum. Limits are never lowered, not even by `lab down`."""
    for name, floor in MINIMUM_LIMITS.items():
        path = proc / name
        if path.exists() and int(path.read_text()) < floor:
            path.write_text(str(floor))
