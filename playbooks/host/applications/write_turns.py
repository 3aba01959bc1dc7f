"""Lets the writers of a file on this host take turns, because s3fs drops data if an open overlaps the file's upload."""

from __future__ import annotations

import ctypes
import os
import struct
import time
from contextlib import suppress
from dataclasses import dataclass
from math import inf
from pathlib import Path
from threading import Condition, Thread

IN_CLOSE_WRITE, IN_ONESHOT = 0x8, 0x80000000
NOTICE = struct.Struct("iIII")
FLAGS_ARGUMENT = {"x86_64": {"2": 2, "257": 3}}.get(os.uname().machine, {"56": 3})
"""The position of the flags in /proc/ID/syscall, by the numbers of open and openat. Other processors share a table."""
TURN_SECONDS = 10.0
"""How long a writer keeps others waiting. A file that stays open for longer is shared, as a log is."""


@dataclass
class Turn:
    thread: int
    ends_at: float = inf
    watch: int = -1


class WriteTurns:
    """A turn ends when the kernel reports the last close, which it does after the upload."""

    def __init__(self) -> None:
        self._libc, self._changed = ctypes.CDLL(None, use_errno=True), Condition()
        self._notices, self._turns = int(self._libc.inotify_init1(os.O_CLOEXEC)), dict[int, Turn]()
        if self._notices < 0:
            raise OSError(ctypes.get_errno(), f"inotify: {os.strerror(ctypes.get_errno())}")
        Thread(target=self._read_notices, daemon=True).start()

    def is_taken(self, inode: int) -> bool:
        turn = self._turns.get(inode)
        return turn is not None and time.monotonic() < turn.ends_at

    def take(self, inode: int, path: Path, thread: int) -> None:
        """Wait until no other thread has its turn at a file, and begin this thread's. `renew` must follow."""
        with self._changed:
            while self.is_taken(inode) and self._turns[inode].thread != thread:
                self._changed.wait(min(TURN_SECONDS, self._turns[inode].ends_at - time.monotonic()))
            turn = self._turns[inode] = Turn(thread)
        turn.watch = self._libc.inotify_add_watch(self._notices, bytes(path), IN_CLOSE_WRITE | IN_ONESHOT)

    def renew(self, inode: int, thread: int, *, is_opened: bool) -> None:
        """Count a thread's turn from now, or end it if its open was refused."""
        with self._changed:
            if (turn := self._turns.get(inode)) and turn.thread == thread:
                turn.ends_at = time.monotonic() + (TURN_SECONDS if is_opened and turn.watch >= 0 else 0)
                self._changed.notify_all()

    def _read_notices(self) -> None:
        while notices := os.read(self._notices, 1 << 16):  # those of a watched file have no name
            watches = {watch for watch, *_ in NOTICE.iter_unpack(notices)}
            with self._changed:
                self._turns = {inode: turn for inode, turn in self._turns.items() if turn.watch not in watches}
                self._changed.notify_all()


def read_open_flags(thread: int) -> int:
    """Return the flags of the open in which a thread waits; O_RDONLY for any other call, such as an exec."""
    deadline = time.monotonic() + TURN_SECONDS
    with suppress(OSError):
        while (call := Path(f"/proc/{thread}/syscall").read_text().split()) == ["running"]:
            if time.monotonic() > deadline:
                break
            time.sleep(0.001)
        if position := FLAGS_ARGUMENT.get(call[0]):
            return int(call[position], 16)
    return os.O_RDONLY
