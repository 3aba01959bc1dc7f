"""Ctrl-C, a lost terminal and a cancelled job in two steps: first stop starting new work, then stop at once."""

from __future__ import annotations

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

ASKED = Text(
    "stopping: nothing new is started, running operations are finished (Ctrl-C again stops at once)",
    "正在停止：不再开始新操作，等待进行中的操作结束（再按 Ctrl-C 立即停止）",
)


@contextmanager
def stoppable(note: Callable[[Text], None]) -> Iterator[Event]:
    """Yield an event that the first signal sets; the second ends the process with 130.

    The journal is written before each act, so that ending at any moment leaves a sound state. A lost terminal is told
    by the kernel and again by the shell: that is no second wish.
    """
    asked = Event()
    if threading.current_thread() is not threading.main_thread():
        yield asked
        return

    def handle(number: int, _frame: FrameType | None) -> None:
        if not asked.is_set():
            asked.set()
            note(ASKED)
        elif number != signal.SIGHUP:
            with suppress(OSError):
                sys.stderr.flush()
            os._exit(Interrupted.exit_code)

    with _handled(handle):
        yield asked


@contextmanager
def asking() -> Iterator[None]:
    """Let Ctrl-C end a question at once, with KeyboardInterrupt: nothing runs yet that would have to be finished."""
    if threading.current_thread() is not threading.main_thread():
        yield
        return
    with _handled(signal.default_int_handler):
        yield


@contextmanager
def _handled(handler: Callable[[int, FrameType | None], None]) -> Iterator[None]:
    """Handle the signals in the block; who was started by nohup goes on without a terminal."""
    heard = [n for n in SIGNALS if n != signal.SIGHUP or signal.getsignal(n) is not signal.SIG_IGN]
    before: dict[signal.Signals, Any] = {number: signal.signal(number, handler) for number in heard}
    try:
        yield
    finally:
        for number, was in before.items():
            signal.signal(number, was)
