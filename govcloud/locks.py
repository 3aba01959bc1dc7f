"""File locks, which the kernel releases when their process dies. A cloud's lock also records who holds it."""

from __future__ import annotations

import fcntl
import json
import os
import socket
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import asdict, dataclass
from datetime import datetime
from pathlib import Path

from govcloud.errors import GateRefused
from govcloud.files import naming
from govcloud.polling import poll
from govcloud.text import Text

LOOKING = "a look at the shared store"
"""The command recorded by a short read of the state backend. Other commands wait for it instead of failing."""
LOOK_SECONDS = 10.0


@dataclass(frozen=True)
class Holder:
    """The process that holds a lock, as stored in the lock file. `since` is an ISO 8601 time."""

    pid: int
    host: str
    user: str
    since: str
    command: str

    def __str__(self) -> str:
        return f"{self.command} (pid {self.pid}, {self.user}@{self.host}, {self.since})"


@contextmanager
def hold(path: Path, command: str) -> Iterator[None]:
    """Hold a cloud's lock during the block, recording `command` as its holder.

    Raises:
        GateRefused: another process holds the lock; the message names it.
    """
    descriptor = os.open(path, os.O_RDWR | os.O_CREAT, 0o600)
    try:
        _lock(descriptor, path)
        with naming(path):
            _write(descriptor, json.dumps(asdict(myself(command))))
        yield
        os.ftruncate(descriptor, 0)
    finally:
        os.close(descriptor)


def try_lock(descriptor: int, *, shared: bool = False) -> bool:
    """Lock an open file without waiting, and return whether that succeeded. Closing the file releases the lock."""
    try:
        fcntl.flock(descriptor, (fcntl.LOCK_SH if shared else fcntl.LOCK_EX) | fcntl.LOCK_NB)
    except BlockingIOError:
        return False
    return True


def _lock(descriptor: int, path: Path) -> None:
    for _ in poll(LOOK_SECONDS, 0.05):
        if try_lock(descriptor):
            return
        who = holder(path)
        if who is None or who.command != LOOKING:
            break
    raise _refusal(path)


def holder(path: Path) -> Holder | None:
    """Return the holder recorded in the lock file, or None if the file is empty or incomplete."""
    try:
        return Holder(**json.loads(path.read_text(encoding="utf-8")))
    except (OSError, ValueError, TypeError):
        return None


def myself(command: str) -> Holder:
    now = datetime.now().astimezone().isoformat(timespec="seconds")
    return Holder(os.getpid(), socket.gethostname(), os.environ.get("USER") or str(os.getuid()), now, command)


def _refusal(path: Path) -> GateRefused:
    who = holder(path) or "?"
    return GateRefused(
        Text(f"another command is running on this cloud: {who}", f"另一个命令正在操作该云：{who}"),
        code="cloud-locked",
        where=str(path),
        fix=Text("wait for it to finish, then try again", "请等待其结束后重试"),
    )


def _write(descriptor: int, text: str) -> None:
    os.ftruncate(descriptor, 0)
    os.pwrite(descriptor, text.encode(), 0)
