"""Polling with a timeout."""

from __future__ import annotations

import time
from collections.abc import Callable, Iterator
from threading import Event
from typing import TypeVar

T = TypeVar("T")


def poll(timeout_s: float, interval_s: float, stop: Event | None = None) -> Iterator[None]:
    """Yield at once, then after every interval, until the timeout has passed or `stop` is set.

    The last attempt starts at or after the deadline, so one slow attempt does not use up the whole timeout.
    """
    deadline = time.monotonic() + timeout_s
    while True:
        is_last = time.monotonic() >= deadline
        yield
        if is_last:
            return
        delay_s = max(0.0, min(interval_s, deadline - time.monotonic()))
        if stop is None:
            time.sleep(delay_s)
        elif stop.wait(delay_s):
            return


def wait_until(probe: Callable[[], T], timeout_s: float, interval_s: float, stop: Event | None = None) -> T | None:
    """Call `probe` until it returns a true value and return that value, or None after the timeout."""
    return next(filter(None, (probe() for _ in poll(timeout_s, interval_s, stop))), None)
