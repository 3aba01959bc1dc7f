"""Turns termination signals into KeyboardInterrupt, and defers them during work that must not be interrupted."""

import math
import signal
import threading
from collections.abc import Callable, Iterator
from contextlib import contextmanager

SIGNALS = (signal.SIGINT, signal.SIGTERM, signal.SIGHUP, signal.SIGQUIT)


class _SignalHandler:
    """A signal handler that raises KeyboardInterrupt, or defers the signal when no interrupt is allowed.

    `remaining` is the number of signals that may still interrupt. `is_pending` is set when a signal was deferred.
    """

    def __init__(self) -> None:
        self.remaining, self.is_pending = math.inf, False

    def __call__(self, *_: object) -> None:
        if not self.remaining:
            self.is_pending = True
            return
        self.remaining -= 1
        raise KeyboardInterrupt


_HANDLER = _SignalHandler()


def install_signal_handlers() -> None:
    """Handle every termination signal like Ctrl-C. A signal that is ignored, as under nohup, stays ignored."""
    for number in SIGNALS:
        if signal.getsignal(number) is not signal.SIG_IGN:
            signal.signal(number, _HANDLER)


@contextmanager
def allow_interrupts(limit: int) -> Iterator[None]:
    """Let at most `limit` termination signals interrupt the `with` block; defer later ones until the block ends."""
    if threading.current_thread() is not threading.main_thread():
        yield
        return
    before, _HANDLER.remaining = _HANDLER.remaining, limit
    try:
        yield
    finally:
        _HANDLER.remaining = before
        if _HANDLER.is_pending and before:
            _HANDLER.is_pending = False
            _HANDLER()


def raise_unless_deferred(error: BaseException) -> None:
    """Raise `error` from a signal handler, unless `allow_interrupts` is currently deferring interrupts."""
    if _HANDLER.remaining:
        _HANDLER.remaining -= 1
        raise error


def act_or_undo(act: Callable[[], object], undo: Callable[[BaseException], object]) -> None:
    """Call `act`. If it fails or is interrupted, call `undo` with signals deferred, then raise the error again."""
    with allow_interrupts(0):
        try:
            with allow_interrupts(1):
                act()
        except BaseException as error:
            undo(error)
            raise
