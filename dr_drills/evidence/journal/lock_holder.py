"""Identifies the process that holds a cloud's drill lock, to name it in errors and to detect that it has died."""

import getpass
import json
import os
import socket
from dataclasses import asdict, dataclass
from pathlib import Path
from uuid import uuid4

from dr_drills.evidence.journal.clock import format_utc_now, read_boot_id
from govcloud.errors import GateRefused
from govcloud.text import Text
from inventories.process_dirs import read_process_start_time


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
        return cls(*identity, _read_pid_namespace(), read_process_start_time(pid), uuid4().hex)

    @classmethod
    def parse(cls, text: str) -> DrillLockHolder | None:
        """Parse the value of the lock key; return None if it is malformed."""
        try:
            return cls(**json.loads(text))
        except ValueError, TypeError:
            return None

    def text(self) -> str:
        return json.dumps(asdict(self))

    @property
    def is_dead(self) -> bool:
        """Return whether the process is known to be dead: it ran on this machine and no longer exists."""
        if (self.boot_id, self.pids) != (read_boot_id(), _read_pid_namespace()):
            return False
        return read_process_start_time(self.pid) != self.started


def _read_pid_namespace() -> str:
    """Return the id of this process's PID namespace."""
    return str(Path("/proc/self/ns/pid").readlink())


class Held(GateRefused):
    """Another govcloud process, named by `holder`, holds the lock that allows one drill at a time per cloud."""

    code = "drill-lock-held"

    def __init__(self, holder: object, where: str) -> None:
        super().__init__(
            Text(f"another controller holds this cloud's drill lock: {holder}", f"另一个控制端正在操作该云：{holder}"),
            where=where,
            fix=Text("wait for that govcloud process to finish, or for its lock to expire", "请等待其结束或租约到期"),
        )
        self.holder = holder


class Superseded(GateRefused):
    """Raised when another govcloud process has taken over the drill. This process must not even undo faults."""

    code = "controller-superseded"

    def __init__(self, holder: object, where: str) -> None:
        super().__init__(
            Text(f"another controller has taken over this drill: {holder}", f"另一个控制端已接管该演练：{holder}"),
            where=where,
            fix=Text(
                "the other govcloud process continues the drill and undoes the faults; this process has stopped",
                "由该控制端继续演练并撤除故障；本控制端已停止操作",
            ),
        )
