"""Local journal storage, which every run has: a locked file that is synced to disk after each write."""

from __future__ import annotations

import errno
import os
from collections.abc import Sequence
from contextlib import ExitStack
from pathlib import Path

from dr_drills.evidence.journal.event import Event, lines_of
from dr_drills.evidence.journal.heads import put_whole
from govcloud.files import sync_folder
from govcloud.locks import hold
from stacks.engine.journal import no_room

JOURNAL, LOCK = "journal.jsonl", "lock"
RESERVE, RESERVED = "reserve", 64 << 10
"""A preallocated file in the run directory. It is deleted when the disk is full, so rollback can still be recorded."""


class FileStore:
    """The local journal file. Locks the run directory until closed; raises GateRefused if it is already locked."""

    def __init__(self, folder: Path, command: str) -> None:
        self.folder, self.path, self.name = folder, folder / JOURNAL, str(folder / JOURNAL)
        self._lock = ExitStack()
        self._lock.enter_context(hold(folder / LOCK, command))
        self._fd = -1
        self._broken: OSError | None = None
        self.full: OSError | None = None

    @property
    def _reserve(self) -> Path:
        return self.folder / RESERVE

    @property
    def exists(self) -> bool:
        return self.path.exists()

    def lines(self) -> bytes:
        return self.path.read_bytes() if self.exists else b""

    def write(self, events: Sequence[Event]) -> None:
        """Append events. Sets `full` if the reserve file had to be deleted to make space.

        Raises OutsideFailed if the write fails; every later write then fails too.
        """
        try:
            self._append(lines_of(events))
        except OSError as error:
            raise no_room(self.path, error) from error

    def replace(self, events: Sequence[Event]) -> None:
        """Atomically replace the file's content with these events."""
        self._shut()
        put_whole(self.path, lines_of(events).decode())
        sync_folder(self.folder)

    def close(self) -> None:
        self._shut()
        self._reserve.unlink(missing_ok=True)
        self._lock.close()

    def _append(self, raw: bytes) -> None:
        if self._broken:
            raise self._broken
        try:
            self._write(self._opened(), raw)
        except OSError as error:
            if error.errno not in {errno.ENOSPC, errno.EDQUOT} or not self._reserve.exists():
                self._broken = error
                raise
            self._reserve.unlink()
            self.full = error
            self._append(raw)

    def _write(self, fd: int, raw: bytes) -> None:
        size = os.fstat(fd).st_size
        try:
            done = os.write(fd, raw)
            if done != len(raw):
                done += os.write(fd, raw[done:])
            os.fsync(fd)
        except OSError:
            # Remove the partial line: followed by a complete one, it would look like corruption.
            os.ftruncate(fd, size)
            raise

    def _opened(self) -> int:
        if self._fd < 0:
            self._fd = os.open(self.path, os.O_RDWR | os.O_CREAT | os.O_APPEND, 0o600)
            with self._reserve.open("wb") as reserve:
                os.posix_fallocate(reserve.fileno(), 0, RESERVED)
            sync_folder(self.folder)
        return self._fd

    def _shut(self) -> None:
        if self._fd >= 0:
            os.close(self._fd)
            self._fd = -1
