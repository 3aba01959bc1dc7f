"""Identifies the process that holds a cloud's drill lock, to name it in errors and to detect that it has died."""

from __future__ import annotations

import getpass
import json
import os
import socket
from dataclasses import asdict, dataclass
from pathlib import Path
from uuid import uuid4

from dr_drills.evidence.journal.clock import format_utc_now, read_boot_id


@dataclass(frozen=True)
class DrillLockHolder:
    """The controller process that holds the drill lock.

    `pids` is its PID namespace, `started` its start time in clock ticks since boot, and `token` is unique per lock.
    """

    command: str
    user: str
    host: str
    pid: int
    since: str
    boot_id: str
    pids: str
    started: str
    token: str

    def __str__(self) -> str:
        return f"{self.command} (pid {self.pid}, {self.user}@{self.host}, {self.since})"

    @classmethod
    def for_this_process(cls, command: str) -> DrillLockHolder:
        pid = os.getpid()
        identity = (command, getpass.getuser(), socket.gethostname(), pid, format_utc_now(), read_boot_id())
        return cls(*identity, _read_pid_namespace(), _read_start_ticks(pid), uuid4().hex)

    @classmethod
    def parse(cls, text: str) -> DrillLockHolder | None:
        """Parse the value of the lock key; return None if it is malformed."""
        try:
            return cls(**json.loads(text))
        except (ValueError, TypeError):
            return None

    def text(self) -> str:
        return json.dumps(asdict(self))

    @property
    def is_dead(self) -> bool:
        """Return whether the process is known to be dead: it ran on this machine and no longer exists."""
        if (self.boot_id, self.pids) != (read_boot_id(), _read_pid_namespace()):
            return False
        return _read_start_ticks(self.pid) != self.started


def _read_pid_namespace() -> str:
    """Return the id of this process's PID namespace."""
    return str(Path("/proc/self/ns/pid").readlink())


def _read_start_ticks(pid: int) -> str:
    try:
        stat = Path(f"/proc/{pid}/stat").read_text(encoding="utf-8", errors="replace")
    except OSError:
        return ""
    state, *rest = stat.rpartition(")")[2].split()
    # Treat a zombie as dead: it cannot write, but stays in /proc until its parent reaps it.
    return "" if state in {"Z", "X"} else rest[18]
