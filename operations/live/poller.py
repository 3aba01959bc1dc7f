"""Repeats a reading in the background, and keeps its newest result with its age."""

import logging
import time
from collections.abc import Callable
from threading import Event, Thread

from govcloud.parallel import describe_exception
from govcloud.text import Text


class Poller[Value]:
    """Calls `read` every `interval_s`, or as soon as the last call has ended.

    A call that fails, or returns None because it has nothing to read yet, leaves the last value to grow older.
    """

    def __init__(self, read: Callable[[], Value | None], interval_s: float) -> None:
        self._read, self.interval_s = read, interval_s
        self._began_at = time.monotonic()
        self.value: Value | None = None
        self.error: Text | None = None
        """Why the last call failed, if it did."""

    @property
    def age_s(self) -> float:
        """The seconds since the start of the call that returned `value`."""
        return time.monotonic() - self._began_at

    def start(self, stop: Event) -> None:
        Thread(target=self._repeat, args=(stop,), daemon=True).start()

    def refresh(self) -> None:
        began_at = time.monotonic()
        try:
            value = self._read()
        except Exception as error:  # the page shows it, and the next call may succeed
            logging.getLogger(__name__).exception("a background reading failed")
            self.error = describe_exception(error)
            return
        if value is not None:
            self.value, self.error, self._began_at = value, None, began_at

    def _repeat(self, stop: Event) -> None:
        while not stop.is_set():
            began_at = time.monotonic()
            self.refresh()
            stop.wait(began_at + self.interval_s - time.monotonic())
