"""Slows down the test client of an application that answers slowly, so that a drill does not overload it."""

from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass
from itertools import islice

from dr_drills.workloads.attempts import Attempt

SPACING_FACTOR = 2.0
"""Requests start this many response times apart, which keeps one worker of the application busy half of the time."""
RECENT_SUCCESSES = 3


@dataclass
class LoadBackoff:
    """Decides whether a client may start a request. `max_interval_s` has each client's longest allowed spacing.

    While `is_baseline` is set, no fault explains a slow or failed request, so a client sends one at a time and rests
    after each. Later, requests that hang on a lost site must not hide the recovery, so only slow successes count.
    """

    max_interval_s: Mapping[str, float]
    is_baseline: bool = False

    def allows_start(self, name: str, finished: Sequence[Attempt], running_s: Collection[float], now_s: float) -> bool:
        """`running_s` holds the start times of the client's requests that have not ended."""
        if self.is_baseline and running_s:
            return False
        if not finished or not (self.is_baseline or running_s or finished[-1].acknowledged):
            return True
        successes = islice((one for one in reversed(finished) if one.acknowledged), RECENT_SUCCESSES)
        # The fastest one counts, because a request that waited through a failover says nothing about load.
        latency_s = min(
            (one.ended_s - one.began_s for one in (finished[-1:] if self.is_baseline else successes)), default=0.0
        )
        interval_s = min(SPACING_FACTOR * latency_s, self.max_interval_s[name])
        return now_s - max([finished[-1].began_s, *running_s]) >= interval_s
