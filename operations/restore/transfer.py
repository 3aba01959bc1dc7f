"""Streams a dump from one host to another without storing it. Only a complete dump is committed."""

from __future__ import annotations

import json
import os
import time
from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager, suppress
from subprocess import PIPE, Popen
from threading import Timer
from typing import IO, Any

from govcloud.errors import OutcomeUnknown, OutsideFailed
from govcloud.text import Text
from inventories.jumps import environment
from operations.restore.service import WORK_SECONDS, Note

CHUNK = 1 << 16
PROGRESS_SECONDS = 5.0


def transfer(dump: Sequence[str], load: Sequence[str], order: Mapping[str, Any], note: Note) -> list[str]:
    """Pipe the output of `dump` into `load`, and return the names under which the replaced data is kept.

    Raises:
        OutsideFailed: nothing was changed.
        OutcomeUnknown: the connection was lost after the whole dump was sent.
    """
    where, whole = order["database"], False
    with running(dump) as source, running(load) as target:
        assert target.stdin
        try:
            with suppress(BrokenPipeError):  # the loader exited; its error is read below
                _send(target.stdin, json.dumps(order).encode())
                for chunk in _chunks(source, where, note):
                    _send(target.stdin, chunk)
                whole = True
                _send(target.stdin, b"")
            out, err = target.communicate()
        except KeyboardInterrupt:
            if not whole:
                raise
            raise _unknown(where, b"interrupted") from None
    if not target.returncode:
        return list(json.loads(out.splitlines()[-1]))
    # Exit code 2 means the loader aborted cleanly, unless it lost its database connection, possibly during the commit.
    if whole and (target.returncode != 2 or b"connection to server" in err):
        raise _unknown(where, err)
    raise _unchanged(where, err)


@contextmanager
def running(words: Sequence[str]) -> Iterator[Popen[bytes]]:
    process = Popen(words, stdin=PIPE, stdout=PIPE, stderr=PIPE, env=environment(), start_new_session=True)
    limit = Timer(WORK_SECONDS, process.kill)
    try:
        limit.start()
        yield process
    finally:
        limit.cancel()
        process.kill()
        process.wait()
        for pipe in filter(None, (process.stdin, process.stdout, process.stderr)):
            with suppress(BrokenPipeError):
                pipe.close()


def _chunks(source: Popen[bytes], where: str, note: Note) -> Iterator[bytes]:
    assert source.stdout
    sent, said = 0, time.monotonic()
    while chunk := os.read(source.stdout.fileno(), CHUNK):
        yield chunk
        sent += len(chunk)
        if time.monotonic() > said + PROGRESS_SECONDS:
            note(Text(f"{where}: {sent >> 20} MB loaded", f"{where}：已载入 {sent >> 20} MB"))
            said = time.monotonic()
    _, err = source.communicate()
    if source.returncode:
        raise _unchanged(where, err)


def _send(pipe: IO[bytes], chunk: bytes) -> None:
    pipe.write(len(chunk).to_bytes(4) + chunk)
    pipe.flush()


def _unchanged(where: str, err: bytes) -> OutsideFailed:
    why = err.decode(errors="replace").strip()
    return OutsideFailed(
        Text(f"the load failed and this database is unchanged: {why}", f"载入失败，该数据库未被修改：{why}"),
        code="dump-load-failed",
        where=where,
        fix=Text(
            "fix the cause and try again; use --database to restore tables that depend on each other together",
            "请排除原因后重试；相互依赖的表可用 --database 一并恢复",
        ),
    )


def _unknown(where: str, err: bytes) -> OutcomeUnknown:
    why = err.decode(errors="replace").strip()
    return OutcomeUnknown(
        Text(
            f"the outcome is unknown; the data was loaded either completely or not at all: {why}",
            f"结果未知，数据或已完整载入，或完全未载入：{why}",
        ),
        code="dump-load-unconfirmed",
        where=where,
        fix=Text("run the command again without --put-back to see which", "请去掉 --put-back 重新执行以确认"),
    )
