"""Moves data into the test network through the controller, so that no test server ever connects to production."""

from __future__ import annotations

import io
import os
import select
import tarfile
import tempfile
import time
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import contextmanager, suppress
from pathlib import Path
from subprocess import DEVNULL, PIPE, Popen
from typing import IO

from govcloud.errors import OutsideFailed
from govcloud.text import Text, make_printable
from inventories.jumps import ssh_environment

CHUNK_BYTES = 1 << 16
MAX_BYTES_PER_SECOND = 50 << 20
"""The rate limit for reading data from a production host. Only one stream runs at a time."""
STALL_TIMEOUT_S = 900.0
PROGRESS_INTERVAL_S = 15.0
MAX_ERROR_BYTES = 1 << 16


class _ChildProcess:
    """A local process whose error output goes to a file, so that a full pipe can never block it."""

    def __init__(self, process: Popen[bytes], errors: IO[bytes], subject: str) -> None:
        self.process, self._errors, self._subject = process, errors, subject

    def require_success(self) -> None:
        """Wait for the process to exit and raise OutsideFailed if it failed. The test's deadline limits the wait."""
        if not self.process.wait():
            return
        self._errors.seek(0)
        lines = self._errors.read(MAX_ERROR_BYTES).decode(errors="replace").strip().splitlines()
        # PostgreSQL's tools name the error first. Later lines can quote rows, which must stay out of reports.
        tool_errors = [line for line in lines if line.startswith(("pg_dump: error", "pg_restore: error"))]
        reason = (tool_errors[:1] or lines[-1:] or [f"exit code {self.process.returncode}"])[0]
        if any("conflict with recovery" in line for line in lines):
            reason = "replication changed rows that the dump still needed (conflict with recovery)"
        raise build_copy_error(self._subject, make_printable(reason))


def build_copy_error(subject: str, reason: str) -> OutsideFailed:
    return OutsideFailed(
        Text(f"copying into the test network failed: {reason}", f"向测试网络复制失败：{reason}"),
        code="test-failover-copy-failed",
        where=subject,
        fix=Text(
            "fix the cause and run the test again; for a large and busy database, use --source backup",
            "请排除原因后重新测试；数据库较大且繁忙时请使用 --source backup",
        ),
    )


@contextmanager
def _start_child_process(argv: Sequence[str], subject: str, *, stdin: int, stdout: int) -> Iterator[_ChildProcess]:
    with tempfile.TemporaryFile() as errors:
        process = Popen(argv, stdin=stdin, stdout=stdout, stderr=errors, env=ssh_environment(), start_new_session=True)
        try:
            yield _ChildProcess(process, errors, subject)
        finally:
            process.kill()
            process.wait()
            for pipe in filter(None, (process.stdin, process.stdout)):
                with suppress(BrokenPipeError):
                    pipe.close()


def pipe_commands(source: Sequence[str], target: Sequence[str], subject: str, note: Callable[[Text], None]) -> int:
    """Pipe the command `source` into `target` with a rate limit, and return the bytes sent. Raises OutsideFailed."""
    with (
        _start_child_process(source, subject, stdin=DEVNULL, stdout=PIPE) as reader,
        _start_child_process(target, subject, stdin=PIPE, stdout=DEVNULL) as writer,
    ):
        assert reader.process.stdout
        assert writer.process.stdin
        sent, began = 0, time.monotonic()
        shown = began
        try:
            for chunk in _read_chunks(reader.process.stdout, subject):
                sent += writer.process.stdin.write(chunk)
                time.sleep(max(0.0, began + sent / MAX_BYTES_PER_SECOND - time.monotonic()))
                if time.monotonic() > shown + PROGRESS_INTERVAL_S:
                    shown = time.monotonic()
                    note(Text(f"{subject}: {sent >> 20} MB copied", f"{subject}：已复制 {sent >> 20} MB"))
            reader.require_success()
            writer.process.stdin.close()
        except BrokenPipeError:
            writer.require_success()
            raise build_copy_error(subject, "the test server stopped reading") from None
        writer.require_success()
        return sent


def _read_chunks(stream: IO[bytes], subject: str) -> Iterator[bytes]:
    while select.select([stream], [], [], STALL_TIMEOUT_S)[0]:
        if not (chunk := os.read(stream.fileno(), CHUNK_BYTES)):
            return
        yield chunk
    raise build_copy_error(subject, f"the source sent nothing for {STALL_TIMEOUT_S:g} s")


def send_files(unpack: Sequence[str], files: Mapping[str, Path | str], subject: str) -> None:
    """Pipe a tar archive of `files` into the command `unpack`. Raises OutsideFailed.

    `files` maps each absolute target path to a local file or a string. A `.key` file is readable only by root, and a
    file in an `sbin` directory is executable.
    """
    with _start_child_process(unpack, subject, stdin=PIPE, stdout=DEVNULL) as writer:
        assert writer.process.stdin
        with suppress(BrokenPipeError), writer.process.stdin as pipe, tarfile.open(fileobj=pipe, mode="w|") as archive:
            for path, content in files.items():
                entry = tarfile.TarInfo(path.lstrip("/"))
                entry.mode = 0o600 if path.endswith(".key") else 0o755 if "/sbin/" in path else 0o644
                with content.open("rb") if isinstance(content, Path) else io.BytesIO(content.encode()) as stream:
                    entry.size = stream.seek(0, os.SEEK_END)
                    stream.seek(0)
                    archive.addfile(entry, stream)
        writer.require_success()
