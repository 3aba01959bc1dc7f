"""The attempt log: one JSON line per test client request, written as soon as the request ends, to survive a crash."""

import json
import os
from collections.abc import Iterator
from dataclasses import asdict
from pathlib import Path
from threading import Lock
from typing import Any, Self

from dr_drills.workloads.attempts import Attempt, AttemptOutcome
from govcloud.errors import InputInvalid, convert_os_error
from govcloud.text import Text

ATTEMPTS_FILE = "attempts.jsonl"
"""The name of the attempt log in a run's directory."""
OBJECT_ATTEMPTS_FILE = "objects.jsonl"
"""The name of the separate attempt log of the object store clients."""
APPLICATION_ATTEMPTS_FILE = "applications.jsonl"
"""The name of the separate attempt log of the clients of the departments' applications."""


class AttemptLog:
    """A thread-safe writer of an attempt log. On opening, it removes any incomplete line that a killed writer left.

    Raises GovcloudError when the file cannot be opened.
    """

    def __init__(self, path: Path) -> None:
        try:
            self._file = os.open(path, os.O_RDWR | os.O_CREAT | os.O_APPEND | os.O_CLOEXEC, 0o600)
            os.ftruncate(self._file, len(_drop_incomplete_line(path.read_bytes())))
        except OSError as error:
            raise convert_os_error(error) from error
        self._lock = Lock()
        self._write_error: OSError | None = None

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def append(self, attempt: Attempt) -> None:
        """Append one test client request to the log. A write error is not raised here, but later by `close`."""
        line = json.dumps(asdict(attempt), ensure_ascii=False, separators=(",", ":")).encode() + b"\n"
        with self._lock:
            if self._write_error is None:
                self._write(line)

    def close(self) -> None:
        """Sync and close the file. Raises GovcloudError if any attempt could not be written."""
        with self._lock:
            try:
                os.fsync(self._file)
            except OSError as error:
                self._write_error = self._write_error or error
            os.close(self._file)
        if self._write_error:
            raise convert_os_error(self._write_error) from self._write_error

    def _write(self, line: bytes) -> None:
        try:
            while line:
                line = line[os.write(self._file, line) :]
        except OSError as error:
            self._write_error = error


def read_attempt_log(path: Path) -> tuple[Attempt, ...]:
    """Read an attempt log in the order in which the attempts ended, ignoring an incomplete last line.

    Raises GovcloudError if the file is unreadable or a complete line is malformed.
    """
    return read_new_attempts(path, 0)[0]


def read_new_attempts(path: Path, offset: int) -> tuple[tuple[Attempt, ...], int]:
    """Read a log like `read_attempt_log`, but from a byte offset. Also return the offset at which to continue."""
    try:
        with path.open("rb") as file:
            file.seek(offset)
            text = _drop_incomplete_line(file.read())
    except OSError as error:
        raise convert_os_error(error) from error
    return tuple(_parse_attempts(text, path)), offset + len(text)


def _drop_incomplete_line(text: bytes) -> bytes:
    return text[: text.rfind(b"\n") + 1]


def _parse_attempts(text: bytes, path: Path) -> Iterator[Attempt]:
    for number, line in enumerate(text.splitlines(), 1):
        try:
            yield _build_attempt(json.loads(line))
        except (ValueError, TypeError, KeyError) as error:
            raise InputInvalid(
                Text("this line is not a valid client attempt", "该行不是有效的客户端尝试记录"),
                code="attempt-log-corrupt",
                where=f"{path}:{number}",
                fix=Text("the attempt log was modified; do not use it as evidence", "记录已被改动，不可作为依据"),
            ) from error


def _build_attempt(fields: dict[str, Any]) -> Attempt:
    return Attempt(**{**fields, "outcome": AttemptOutcome(fields["outcome"])})
