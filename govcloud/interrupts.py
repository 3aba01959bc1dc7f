"""What ends a command interrupts it: Ctrl-C, a lost terminal, a cancelled job; but not amid what must be whole."""

from __future__ import annotations

import math
import signal
import threading
from collections.abc import Callable, Iterator
from contextlib import contextmanager

SIGNALS = (signal.SIGINT, signal.SIGTERM, signal.SIGHUP, signal.SIGQUIT)


class _Heed:
    """`left` is how many signals may interrupt the main thread now, `waits` whether one came that might not."""

    def __init__(self) -> None:
        self.left, self.waits = math.inf, False

    def __call__(self, *_: object) -> None:
        if not self.left:
            self.waits = True
            return
        self.left -= 1
        raise KeyboardInterrupt


_HEED = _Heed()


def listen() -> None:
    """Let every signal that ends a process interrupt this one; one that is ignored, as nohup has it, stays ignored."""
    for number in SIGNALS:
        if signal.getsignal(number) is not signal.SIG_IGN:
            signal.signal(number, _HEED)


@contextmanager
def interruptions(most: int) -> Iterator[None]:
    """Let so many signals interrupt the block; one too many interrupts after it, where that may be interrupted."""
    if threading.current_thread() is not threading.main_thread():
        yield
        return
    before, _HEED.left = _HEED.left, most
    try:
        yield
    finally:
        _HEED.left = before
        if _HEED.waits and before:
            _HEED.waits = False
            _HEED()


def act_or_undo(act: Callable[[], object], undo: Callable[[BaseException], object]) -> None:
    """Act; where that fails or is interrupted, undo it, which nothing interrupts, and pass on what happened."""
    with interruptions(0):
        try:
            with interruptions(1):
                act()
        except BaseException as error:
            undo(error)
            raise
