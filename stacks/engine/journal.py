"""A stack's write-ahead journal: an append-only file of state changes, with a checksum on each line.

Concurrent writers share one fsync. The journal stays readable after a partial write or a full disk.
"""

import errno
import json
import os
import threading
import zlib
from pathlib import Path
from typing import Any

from govcloud.errors import InputInvalid, OutsideFailed
from govcloud.files import sync_folder
from govcloud.text import Text

JournalRecord = dict[str, Any]
_CHECKSUM_WIDTH = 8
STATE_SUFFIXES = (".json", ".journal")
"""Suffixes of a stack's two state files: the full snapshot (checkpoint) and the journal of later changes."""


def state_files(folder: Path, stack: str) -> tuple[Path, Path]:
    """Return the paths of a stack's state snapshot (checkpoint) and of its journal of later changes."""
    checkpoint, journal = (folder / f"{stack}{suffix}" for suffix in STATE_SUFFIXES)
    return checkpoint, journal


def _encode(record: JournalRecord) -> bytes:
    body = json.dumps(record, ensure_ascii=False, separators=(",", ":")).encode()
    return b"%08x %s\n" % (zlib.crc32(body), body)


def _decode(line: bytes) -> JournalRecord | None:
    check, body = line[:_CHECKSUM_WIDTH], line[_CHECKSUM_WIDTH + 1 :]
    if check != b"%08x" % zlib.crc32(body):
        return None
    record: JournalRecord = json.loads(body)
    return record


def read_journal(path: Path) -> tuple[list[JournalRecord], int]:
    """Return a journal file's records and their total size in bytes. A partly written last line is ignored.

    Raises InputInvalid, with file and line number, if a complete line fails its checksum.
    """
    if not path.exists():
        return [], 0
    *whole, _torn = path.read_bytes().split(b"\n")
    records = []
    for number, line in enumerate(whole, 1):
        record = _decode(line)
        if record is None:
            raise _corrupt_record_error(path, number)
        records.append(record)
    return records, sum(map(len, whole)) + len(whole)


def _corrupt_record_error(path: Path, number: int) -> InputInvalid:
    return InputInvalid(
        Text(
            "a record in the stack's state journal is corrupt; nothing was changed",
            "堆栈的状态日志中有一条记录已损坏；未做任何更改",
        ),
        code="stack-journal-corrupt",
        where=f"{path}:{number}",
        fix=Text(
            f"restore {path.name} from a backup, or keep the valid lines (head -n {number - 1}) and deploy with"
            " --refresh; objects created after that line must then be imported or deleted by hand",
            f"请从备份恢复 {path.name}；或只保留完好的部分（head -n {number - 1}）并用 --refresh 部署："
            "该行之后创建的对象需手工导入或删除",
        ),
    )


def state_write_error(path: Path, err: OSError) -> OutsideFailed:
    """Return the error for a state file that cannot be written."""
    full = err.errno in {errno.ENOSPC, errno.EDQUOT}
    what = (
        Text("the disk is full", "磁盘已满")
        if full
        else Text(f"cannot write the state file: {err.strerror}", f"无法写入状态文件：{err.strerror}")
    )
    return OutsideFailed(
        Text(f"{what.en}; no further change was started", f"{what.zh}；未再开始新的更改"),
        code="state-unwritable",
        where=str(path),
        fix=Text(
            "free up space in the state directory and run the same command again to recover the interrupted operations",
            "请为状态目录腾出空间后重新运行同一命令；届时会核对进行中的操作",
        ),
    )


class StackJournal:
    """Appends records to a stack's write-ahead journal file.

    Writes are unbuffered, so a killed process loses no record. Concurrent writers share one fsync.
    """

    def __init__(self, path: Path, valid_bytes: int) -> None:
        self._path = path
        self._valid_bytes = valid_bytes
        self._fd = -1
        self._condition = threading.Condition()
        self._written = self._synced = 0
        self._syncing = False
        self._fatal_error: OSError | None = None

    @property
    def size(self) -> int:
        """The size in bytes of the complete records in the journal file."""
        return self._valid_bytes

    def append(self, record: JournalRecord, *, sync: bool = True) -> None:
        """Append a record to the journal; with `sync`, wait until it is on disk. Raises OutsideFailed on failure."""
        line = _encode(record)
        try:
            with self._condition:
                self._write(line)
                ticket = self._written
            if sync:
                self._sync(ticket)
        except OSError as err:
            raise state_write_error(self._path, err) from err

    def _write(self, line: bytes) -> None:
        if self._fatal_error:
            raise self._fatal_error
        if self._fd < 0:
            self._open()
        try:
            written = os.write(self._fd, line)
        except OSError:
            self._truncate_partial_line()
            raise
        if written != len(line):
            self._truncate_partial_line()
            raise OSError(errno.ENOSPC, os.strerror(errno.ENOSPC))
        self._valid_bytes += len(line)
        self._written += 1

    def _open(self) -> None:
        self._path.parent.mkdir(mode=0o700, parents=True, exist_ok=True)
        self._fd = os.open(self._path, os.O_RDWR | os.O_CREAT | os.O_APPEND, 0o600)
        os.ftruncate(self._fd, self._valid_bytes)
        sync_folder(self._path.parent)

    def _truncate_partial_line(self) -> None:
        # A partial line followed by a complete one would be read as corruption.
        try:
            os.ftruncate(self._fd, self._valid_bytes)
        except OSError as err:
            self._fatal_error = err

    def _sync(self, ticket: int) -> None:
        while True:
            with self._condition:
                self._condition.wait_for(lambda: self._synced >= ticket or not self._syncing)
                if self._synced >= ticket:
                    return
                if self._fatal_error:
                    raise self._fatal_error
                self._syncing, upto = True, self._written
            self._flush(upto)

    def _flush(self, upto: int) -> None:
        try:
            os.fdatasync(self._fd)
        except OSError as err:
            # After a failed fsync the kernel marks the pages clean, so no later fsync can be trusted.
            with self._condition:
                self._fatal_error = err
            raise
        else:
            with self._condition:
                self._synced = upto
        finally:
            with self._condition:
                self._syncing = False
                self._condition.notify_all()

    def clear(self) -> None:
        """Empty the journal after its records have been merged into the state snapshot (checkpoint)."""
        with self._condition:
            if self._path.exists():
                os.truncate(self._path, 0)
            self._valid_bytes = 0

    def close(self) -> None:
        with self._condition:
            if self._fd >= 0:
                os.close(self._fd)
                self._fd = -1
