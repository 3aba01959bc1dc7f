"""Patches oslo.messaging's in-process fake:// transport to deliver messages without its polling delay."""

from __future__ import annotations

import threading
import time
from typing import Any

from oslo_messaging._drivers import impl_fake

IDLE_S = 0.5


class _WakeableTime:
    """A replacement for the fake transport's `time` module that wakes listeners, which otherwise poll every 50 ms."""

    def __init__(self) -> None:
        self._condition = threading.Condition()
        self._count = 0
        self._seen = threading.local()

    def time(self) -> float:
        return time.time()

    def ring(self) -> None:
        with self._condition:
            self._count += 1
            self._condition.notify_all()

    def sleep(self, _seconds: float) -> None:
        """Wait for the next message; return immediately if one has arrived since this thread last polled."""
        with self._condition:
            if getattr(self._seen, "count", -1) == self._count:
                self._condition.wait(IDLE_S)
            self._seen.count = self._count


def wake_on_message() -> None:
    """Patch the fake:// RPC transport to wake listeners on each message. Call once, before any RPC server starts."""
    bell = _WakeableTime()
    deliver = impl_fake.FakeExchange.deliver_message

    def deliver_message(self: Any, *args: Any, **kwargs: Any) -> None:
        deliver(self, *args, **kwargs)
        bell.ring()

    impl_fake.FakeExchange.deliver_message = deliver_message
    impl_fake.time = bell
