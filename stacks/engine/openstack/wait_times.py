"""Remembers how long objects recently took to become ready at each site, to avoid polling them too early."""

from __future__ import annotations

import threading

FIRST_POLL_FRACTION = 0.7
"""The delay before the first poll, as a fraction of the time that the previous operation of this kind took.

It is below 1, so that a faster operation loses little time.
"""
MAX_FIRST_POLL_S = 6.0
"""The longest delay in seconds before the first poll, so that one slow operation does not delay later ones."""


class WaitTimes:
    """How many seconds each kind of operation last took to finish at each site. Thread-safe."""

    def __init__(self) -> None:
        self._lock, self._last = threading.Lock(), dict[tuple[str, str], float]()

    def first_poll_delay(self, site: str, kind: str) -> float:
        """Return the seconds to sleep before the first poll, or 0 if this kind of wait has no history."""
        with self._lock:
            return min(MAX_FIRST_POLL_S, FIRST_POLL_FRACTION * self._last.get((site, kind), 0.0))

    def record(self, site: str, kind: str, seconds: float) -> None:
        with self._lock:
            self._last[site, kind] = seconds
