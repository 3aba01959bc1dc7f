"""Remembers how long recent waits took at each site, to avoid polling long before an object can be ready."""

from __future__ import annotations

import threading

FIRST_POLL_FRACTION = 0.7
"""Fraction of the previous wait to sleep before the first poll. Below 1, so a faster operation loses little time."""
MAX_FIRST_POLL_S = 6.0
"""Upper limit in seconds for that sleep, so that one slow operation does not delay later ones."""


class WaitTimes:
    """Durations of the last wait of each kind at each site, in seconds. Thread-safe."""

    def __init__(self) -> None:
        self._lock, self._last = threading.Lock(), dict[tuple[str, str], float]()

    def first_poll_delay(self, site: str, kind: str) -> float:
        """Return the seconds to sleep before the first poll, or 0 if this kind of wait has no history."""
        with self._lock:
            return min(MAX_FIRST_POLL_S, FIRST_POLL_FRACTION * self._last.get((site, kind), 0.0))

    def record(self, site: str, kind: str, seconds: float) -> None:
        with self._lock:
            self._last[site, kind] = seconds
