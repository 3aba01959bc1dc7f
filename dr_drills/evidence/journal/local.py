"""Stores a run's journal in a locked local file, synced to disk after each write. Used with or without etcd."""

import errno
import os
from collections.abc import Sequence
from contextlib import ExitStack
from pathlib import Path

from dr_drills.evidence.journal.event import Event, encode_events
from dr_drills.evidence.journal.heads import write_text_atomically
from govcloud.files import sync_folder
from govcloud.locks import hold_cloud_lock
from stacks.engine.journal import state_write_error

JOURNAL, LOCK = "journal.jsonl", "lock"
RESERVE_FILE, RESERVE_BYTES = "reserve", 64 << 10
"""A preallocated file in the run directory. It is deleted when the disk is full, so rollback can still be recorded."""


class LocalJournalStore:
    """The local journal file. Locks the run directory until closed; raises GateRefused if it is already locked."""

    def __init__(self, folder: Path, command: str) -> None:
        self.folder, self.path, self.name = folder, folder / JOURNAL, str(folder / JOURNAL)
        self._lock = ExitStack()
        self._lock.enter_context(hold_cloud_lock(folder / LOCK, command))
        self._fd = -1
        self._write_error: OSError | None = None
        self.full: OSError | None = None

    @property
    def _reserve(self) -> Path:
        return self.folder / RESERVE_FILE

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
            self._append(encode_events(events))
        except OSError as error:
            raise state_write_error(self.path, error) from error

    def replace(self, events: Sequence[Event]) -> None:
        """Atomically replace the file's content with these events."""
        self._close_file()
        write_text_atomically(self.path, encode_events(events).decode())
        sync_folder(self.folder)

    def close(self) -> None:
        self._close_file()
        self._reserve.unlink(missing_ok=True)
        self._lock.close()

    def _append(self, raw: bytes) -> None:
        if self._write_error:
            raise self._write_error
        try:
            self._write(self._ensure_open(), raw)
        except OSError as error:
            if error.errno not in {errno.ENOSPC, errno.EDQUOT} or not self._reserve.exists():
                self._write_error = error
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

    def _ensure_open(self) -> int:
        if self._fd < 0:
            self._fd = os.open(self.path, os.O_RDWR | os.O_CREAT | os.O_APPEND, 0o600)
            with self._reserve.open("wb") as reserve:
                os.posix_fallocate(reserve.fileno(), 0, RESERVE_BYTES)
            sync_folder(self.folder)
        return self._fd

    def _close_file(self) -> None:
        if self._fd >= 0:
            os.close(self._fd)
            self._fd = -1
