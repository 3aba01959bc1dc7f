"""File locks, which the kernel releases when their process dies. A cloud's lock also records who holds it."""

import fcntl
import json
import os
import signal
import socket
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from dataclasses import asdict, dataclass
from datetime import datetime
from pathlib import Path

from govcloud.errors import GateRefused
from govcloud.files import add_path_to_errors
from govcloud.polling import poll, wait_until
from govcloud.text import Text

BACKEND_READ_COMMAND = "a look at the shared store"
"""The command name written to the lock file during a short read of the state backend.

Other commands wait for a lock with this holder instead of failing.
"""
BACKEND_READ_WAIT_S = 10.0
STOP_GRACE_S = 10.0
"""How long a command whose lock is taken over gets to stop by itself. Every command can be resumed after a kill."""


@dataclass(frozen=True)
class FileLockHolder:
    """The process that holds a lock, as stored in the lock file. `since` is an ISO 8601 time."""

    pid: int
    host: str
    user: str
    since: str
    command: str

    def __str__(self) -> str:
        return f"{self.command} (pid {self.pid}, {self.user}@{self.host}, {self.since})"


@contextmanager
def hold_cloud_lock(path: Path, command: str) -> Iterator[None]:
    """Hold a cloud's lock during the block, recording `command` as its holder.

    Raises:
        GateRefused: another process holds the lock; the message names it.
    """
    descriptor = os.open(path, os.O_RDWR | os.O_CREAT, 0o600)
    try:
        _acquire(descriptor, path)
        with add_path_to_errors(path):
            _write(descriptor, json.dumps(asdict(describe_this_process(command))))
        yield
        os.ftruncate(descriptor, 0)
    finally:
        os.close(descriptor)


def stop_lock_holder(path: Path, holder: FileLockHolder) -> None:
    """Terminate the process on this machine that holds a lock, kill it if it lingers, and wait until it has let go."""

    def is_released() -> bool:  # A dying process closes its files only some time after /proc stops listing them.
        with path.open("rb") as file:
            return try_lock(file.fileno(), shared=True) or read_lock_holder(path) not in {holder, None}

    for number in (signal.SIGTERM, signal.SIGKILL):
        if is_holding(path, holder):
            with suppress(ProcessLookupError):
                os.kill(holder.pid, number)
            wait_until(is_released, STOP_GRACE_S, 0.05)


def is_holding(path: Path, holder: FileLockHolder) -> bool:
    """Return whether a recorded holder still has the lock file open. Its pid alone may have been reused."""

    def is_lock(descriptor: Path) -> bool:
        with suppress(OSError):
            return descriptor.samefile(path)
        return False

    with suppress(OSError):
        return holder.host == socket.gethostname() and any(map(is_lock, Path(f"/proc/{holder.pid}/fd").iterdir()))
    return False


def try_lock(descriptor: int, *, shared: bool = False) -> bool:
    """Lock an open file without waiting, and return whether that succeeded. Closing the file releases the lock."""
    try:
        fcntl.flock(descriptor, (fcntl.LOCK_SH if shared else fcntl.LOCK_EX) | fcntl.LOCK_NB)
    except BlockingIOError:
        return False
    return True


def _acquire(descriptor: int, path: Path) -> None:
    for _ in poll(BACKEND_READ_WAIT_S, 0.05):
        if try_lock(descriptor):
            return
        who = read_lock_holder(path)  # None for a moment after the lock is taken, and before it is released
        if who and who.command != BACKEND_READ_COMMAND:
            break
    raise _build_locked_error(path)


def read_lock_holder(path: Path) -> FileLockHolder | None:
    """Return the holder recorded in the lock file, or None if the file is empty or incomplete."""
    try:
        return FileLockHolder(**json.loads(path.read_text(encoding="utf-8")))
    except OSError, ValueError, TypeError:
        return None


def describe_this_process(command: str) -> FileLockHolder:
    now = datetime.now().astimezone().isoformat(timespec="seconds")
    return FileLockHolder(os.getpid(), socket.gethostname(), os.environ.get("USER") or str(os.getuid()), now, command)


def _build_locked_error(path: Path) -> GateRefused:
    who = read_lock_holder(path) or "?"
    return GateRefused(
        Text(f"another command is running on this cloud: {who}", f"另一个命令正在操作该云：{who}"),
        code="cloud-locked",
        where=str(path),
        fix=Text("wait for that command to finish, then try again", "请等待其结束后重试"),
    )


def _write(descriptor: int, text: str) -> None:
    os.ftruncate(descriptor, 0)
    os.pwrite(descriptor, text.encode(), 0)
