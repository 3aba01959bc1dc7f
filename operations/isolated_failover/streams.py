"""Moves data into the test network through the controller, so that no test server ever connects to production."""

import io
import tarfile
import time
from collections import deque
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from pathlib import Path
from typing import NamedTuple

from govcloud.errors import OutsideFailed
from govcloud.text import Text, make_printable
from operations.load_files import read_tar_content
from playbooks.controller.calls import CallFailed
from playbooks.controller.connections import HostConnections
from playbooks.host.program_call import RunProgram

MAX_BYTES_PER_SECOND = 50 << 20
"""The rate limit for reading data from a production host. Only one stream runs at a time."""
STALL_TIMEOUT_S = 900.0
PROGRESS_INTERVAL_S = 15.0


class HostCommand(NamedTuple):
    """A program that root runs on one of `hosts`."""

    hosts: HostConnections
    host: str
    argv: Sequence[str]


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


def _feed(target: HostCommand, chunks: Iterable[bytes], subject: str) -> None:
    """Run a command on all of `chunks`. Raises OutsideFailed if that or the source of the chunks fails."""
    is_sent = False

    def send() -> Iterator[bytes]:
        nonlocal is_sent
        yield from chunks
        is_sent = True

    try:
        with target.hosts.start(target.host, RunProgram(target.argv), chunks=send()) as running:
            deque(running.read_output(), 0)
    except OutsideFailed as error:
        lines = (error.detail if isinstance(error, CallFailed) else error.what.en).splitlines()
        # PostgreSQL's tools name the error first. Later lines can quote rows, which must stay out of reports.
        tool_errors = [line for line in lines if line.startswith(("pg_dump: error", "pg_restore: error"))]
        reason = (tool_errors[:1] or lines[-1:])[0]
        if any("conflict with recovery" in line for line in lines):
            reason = "replication changed rows that the dump still needed (conflict with recovery)"
        raise build_copy_error(subject, make_printable(reason)) from None
    if not is_sent:
        raise build_copy_error(subject, "the test server stopped reading")


def pipe_commands(source: HostCommand, target: HostCommand, subject: str, note: Callable[[Text], None]) -> None:
    """Pipe the output of `source` into `target` with a rate limit. Raises OutsideFailed."""

    def limit_rate(chunks: Iterable[bytes]) -> Iterator[bytes]:
        sent, began = 0, time.monotonic()
        shown = began
        for chunk in chunks:
            yield chunk
            sent += len(chunk)
            time.sleep(max(0.0, began + sent / MAX_BYTES_PER_SECOND - time.monotonic()))
            if time.monotonic() > shown + PROGRESS_INTERVAL_S:
                shown = time.monotonic()
                note(Text(f"{subject}: {sent >> 20} MB copied", f"{subject}：已复制 {sent >> 20} MB"))

    with source.hosts.start(source.host, RunProgram(source.argv, STALL_TIMEOUT_S)) as reader:
        _feed(target, limit_rate(reader.read_output()), subject)


def send_files(unpack: HostCommand, files: Mapping[str, Path | str], subject: str) -> None:
    """Pipe a tar archive of `files` into the command `unpack`. Raises OutsideFailed.

    `files` maps each absolute target path to a local file or a string. A `.key` file is readable only by root, and a
    file in an `sbin` directory is executable.
    """

    def read_archive() -> Iterator[bytes]:
        for path, content in files.items():
            entry = tarfile.TarInfo(path.lstrip("/"))
            entry.mode = 0o600 if path.endswith(".key") else 0o755 if "/sbin/" in path else 0o644
            with content.open("rb") if isinstance(content, Path) else io.BytesIO(content.encode()) as stream:
                entry.size = stream.seek(0, io.SEEK_END)
                stream.seek(0)
                yield entry.tobuf()
                yield from read_tar_content(stream, entry.size)
        # The archive has no end marker, so that tar reads all of the input before it exits.

    _feed(unpack, read_archive(), subject)
