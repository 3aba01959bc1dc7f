"""Relays a migration's PostgreSQL dump between hosts without storing it. The load commits only if it is complete."""

from __future__ import annotations

import json
import os
import time
from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from subprocess import Popen
from typing import IO, Any

from govcloud.errors import OutcomeUnknown, OutsideFailed
from govcloud.text import Text
from operations.restore.host_program import start_process
from operations.restore.service import NoteCallback

CHUNK_BYTES = 1 << 16
PROGRESS_SECONDS = 5.0


def transfer_dump(
    dump: Sequence[str], load: Sequence[str], request: Mapping[str, Any], note: NoteCallback
) -> list[str]:
    """Pipe the output of `dump` into `load`, and return the names under which the replaced data is kept.

    Raises:
        OutsideFailed: nothing was changed.
        OutcomeUnknown: the connection was lost after the whole dump was sent.
    """
    where, is_fully_sent = request["database"], False
    with start_process(dump) as source, start_process(load) as target:
        assert target.stdin
        try:
            with suppress(BrokenPipeError):  # the loader exited; its error is read below
                send_chunk(target.stdin, json.dumps(request).encode())
                for chunk in _read_chunks(source, where, note):
                    send_chunk(target.stdin, chunk)
                is_fully_sent = True
                send_chunk(target.stdin, b"")
            out, err = target.communicate()
        except KeyboardInterrupt:
            if not is_fully_sent:
                raise
            raise build_unknown_outcome_error(where, "interrupted") from None
    if not target.returncode:
        return list(json.loads(out.splitlines()[-1]))
    why = err.decode(errors="replace").strip()
    if is_fully_sent and may_have_committed(target.returncode, why):
        raise build_unknown_outcome_error(where, why)
    raise build_unchanged_error(where, why)


def may_have_committed(exit_code: int | None, why: str) -> bool:
    """Exit code 2 is a clean abort, unless the loader lost its database connection, possibly during the commit."""
    return exit_code != 2 or "connection to server" in why


def _read_chunks(source: Popen[bytes], where: str, note: NoteCallback) -> Iterator[bytes]:
    assert source.stdout
    sent, last_report = 0, time.monotonic()
    while chunk := os.read(source.stdout.fileno(), CHUNK_BYTES):
        yield chunk
        sent += len(chunk)
        if time.monotonic() > last_report + PROGRESS_SECONDS:
            note(Text(f"{where}: {sent >> 20} MB loaded", f"{where}：已载入 {sent >> 20} MB"))
            last_report = time.monotonic()
    _, err = source.communicate()
    if source.returncode:
        raise build_unchanged_error(where, err.decode(errors="replace").strip())


def send_chunk(pipe: IO[bytes], chunk: bytes) -> None:
    pipe.write(len(chunk).to_bytes(4) + chunk)
    pipe.flush()


def build_unchanged_error(where: str, why: str) -> OutsideFailed:
    return OutsideFailed(
        Text(
            f"loading the dump failed, and this database is unchanged: {why}", f"载入转储失败，该数据库未被修改：{why}"
        ),
        code="dump-load-failed",
        where=where,
        fix=Text(
            "fix the cause and try again; use --database to restore tables that depend on each other together",
            "请排除原因后重试；相互依赖的表可用 --database 一并恢复",
        ),
    )


def build_unknown_outcome_error(where: str, why: str) -> OutcomeUnknown:
    return OutcomeUnknown(
        Text(
            f"the outcome is unknown; the data was loaded either completely or not at all: {why}",
            f"结果未知，数据或已完整载入，或完全未载入：{why}",
        ),
        code="dump-load-unconfirmed",
        where=where,
        fix=Text(
            "run the command again without --put-back to see whether the data was loaded",
            "请去掉 --put-back 重新执行以确认",
        ),
    )
