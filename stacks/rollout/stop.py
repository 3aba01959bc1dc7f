"""Handles Ctrl-C, hangup and termination: the first signal stops new work, and the second exits immediately."""

import os
import signal
import sys
import threading
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from threading import Event
from types import FrameType
from typing import Any

from govcloud.errors import Interrupted
from govcloud.interrupts import SIGNALS
from govcloud.text import Text

STOPPING_MESSAGE = Text(
    "stopping: waiting for running operations to finish (press Ctrl-C again to exit immediately)",
    "正在停止：不再开始新操作，等待进行中的操作结束（再按 Ctrl-C 立即停止）",
)


@contextmanager
def graceful_stop(note: Callable[[Text], None]) -> Iterator[Event]:
    """Yield an event that the first signal sets. A second signal exits with code 130.

    The journal is written before each operation, so the state is consistent after an exit at any moment. A repeated
    SIGHUP is ignored, because both the kernel and the shell send one when the terminal closes.
    """
    stop_requested = Event()
    if threading.current_thread() is not threading.main_thread():
        yield stop_requested
        return

    def handle(number: int, _frame: FrameType | None) -> None:
        if not stop_requested.is_set():
            stop_requested.set()
            note(STOPPING_MESSAGE)
        elif number != signal.SIGHUP:
            with suppress(OSError):
                sys.stderr.flush()
            os._exit(Interrupted.exit_code)

    with _signal_handler(handle):
        yield stop_requested


@contextmanager
def interruptible_prompt() -> Iterator[None]:
    """Make Ctrl-C raise KeyboardInterrupt during a prompt, when no operation is running yet."""
    if threading.current_thread() is not threading.main_thread():
        yield
        return
    with _signal_handler(signal.default_int_handler):
        yield


@contextmanager
def _signal_handler(handler: Callable[[int, FrameType | None], None]) -> Iterator[None]:
    """Install a signal handler for the block. SIGHUP stays ignored if the process was started with nohup."""
    signals = [n for n in SIGNALS if n != signal.SIGHUP or signal.getsignal(n) is not signal.SIG_IGN]
    before: dict[signal.Signals, Any] = {number: signal.signal(number, handler) for number in signals}
    try:
        yield
    finally:
        for number, was in before.items():
            signal.signal(number, was)
