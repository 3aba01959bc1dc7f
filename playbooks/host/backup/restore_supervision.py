"""Ties a long restore step to the controller that started it.

Both sides write lines of JSON. The controller also sends empty lines as heartbeats, and the step is aborted when they
stop, so that neither a killed controller nor a dropped connection leaves work running.
"""

from __future__ import annotations

import json
import os
import select
import signal
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from queue import SimpleQueue
from threading import Event, Lock, Thread, main_thread
from typing import Any

from playbooks.host.backup.restore_process import MEASURE_SECONDS, Failed, Stalled

SILENCE_SECONDS = 60
Progress = tuple[str, int, int]
"""A phase, with the bytes that are done and the bytes that are expected."""


class ControllerChannel:
    """The messages between a restore step and the controller, on standard input and output."""

    def __init__(self) -> None:
        self._received: SimpleQueue[Any] = SimpleQueue()
        self._ended, self._writing = Event(), Lock()

    def send(self, value: object, kind: str = "message") -> None:
        with self._writing:
            if not self._ended.is_set():
                print(json.dumps({kind: value}), flush=True)

    def receive(self) -> Any:
        if self._ended.is_set():
            raise Stalled("the operator's connection was lost")
        return self._received.get()

    def report_progress(self, measure: Callable[[], Progress | None]) -> None:
        """Send the result of `measure` at intervals until the step ends."""

        def report() -> None:
            while not self._ended.wait(MEASURE_SECONDS):
                with suppress(Failed, OSError):
                    if progress := measure():
                        self.send(progress, "progress")

        Thread(target=report, daemon=True).start()

    def read_until_silent(self) -> None:
        rest = b""
        while select.select([0], [], [], SILENCE_SECONDS)[0] and (chunk := os.read(0, 1 << 20)):
            *lines, rest = (rest + chunk).split(b"\n")
            for line in filter(None, lines):
                self._received.put(json.loads(line))
        if not self._ended.is_set():
            signal.pthread_kill(main_thread().ident or 0, signal.SIGTERM)

    def abort(self, *_: object) -> None:
        if not self._ended.is_set():  # a second signal must not interrupt the clean-up
            self._ended.set()
            raise Stalled("the step was interrupted, or the operator's connection was lost")

    def close(self) -> None:
        with self._writing:
            self._ended.set()


@contextmanager
def open_channel() -> Iterator[ControllerChannel]:
    """Yield the channel to the controller. The block raises Stalled once the controller is gone."""
    channel = ControllerChannel()
    for number in (signal.SIGHUP, signal.SIGTERM):
        signal.signal(number, channel.abort)
    Thread(target=channel.read_until_silent, daemon=True).start()
    try:
        yield channel
    finally:
        channel.close()
