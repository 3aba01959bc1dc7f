"""Runs a long program on a host, which answers with one JSON document on each line."""

from __future__ import annotations

import json
import time
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager, suppress
from subprocess import PIPE, Popen
from threading import Thread, Timer
from typing import IO, Any

from govcloud.text import Text
from inventories.jumps import ssh_environment
from operations.restore.progress import PROGRESS_SECONDS
from operations.restore.service import LONG_TASK_TIMEOUT_S, NoteCallback

ProgressFormatter = Callable[[Any, float], Text]
"""Words a program's `progress` after so many seconds."""


def call_host_program(
    argv: Sequence[str],
    describe: ProgressFormatter,
    note: NoteCallback,
    write_input: Callable[[IO[bytes]], None] | None = None,
) -> dict[str, Any]:
    """Return the program's answer. An exception of `write_input` ends the program, and is raised here."""
    failures: list[Exception] = []
    with start_process(argv) as process:

        def feed(write: Callable[[IO[bytes]], None], stdin: IO[bytes]) -> None:
            try:
                with suppress(BrokenPipeError):  # the program has ended, and its answer says why
                    write(stdin)
                    stdin.close()
            except Exception as error:  # noqa: BLE001 - raised in the caller's thread
                failures.append(error)
                process.kill()

        if write_input:
            Thread(target=feed, args=(write_input, process.stdin), daemon=True).start()
        answer = read_answer(process, describe, note)
        if failures:
            raise failures[0]
    return answer


@contextmanager
def start_process(argv: Sequence[str]) -> Iterator[Popen[bytes]]:
    process = Popen(argv, stdin=PIPE, stdout=PIPE, stderr=PIPE, env=ssh_environment(), start_new_session=True)
    limit = Timer(LONG_TASK_TIMEOUT_S, process.kill)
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


def read_answer(process: Popen[bytes], describe: ProgressFormatter, note: NoteCallback) -> dict[str, Any]:
    """Show a program's `progress` lines at intervals, and return its line with a `result` or an `error`."""
    assert process.stdout and process.stderr  # noqa: PT018 - narrows their types
    began = shown = time.monotonic()
    for line in process.stdout:
        if not line.endswith(b"\n"):
            break
        if "progress" not in (answer := json.loads(line)):
            return dict(answer)
        if time.monotonic() - shown >= PROGRESS_SECONDS:
            note(describe(answer["progress"], (shown := time.monotonic()) - began))
    last = process.stderr.read().decode(errors="replace").strip().rpartition("\n")[2]
    return {"error": "unavailable", "detail": last or "the connection was lost"}
