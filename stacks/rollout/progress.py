"""Counts the progress of a run per site from engine events, for display."""

import time
from collections.abc import Mapping
from dataclasses import dataclass, replace
from threading import Lock

from stacks.engine.events import Op, ProgressEvent, ProgressListener
from stacks.rollout.plan import is_cloud_resource

_UNCOUNTED_OPS = {Op.SAME, Op.READ}


@dataclass(frozen=True)
class SiteProgress:
    """The progress of a deploy at one site, as counts of resource operations and of stacks.

    `total` is the expected number of operations, or 0 if unknown. `stacks` out of `all_stacks` have finished.
    """

    total: int = 0
    done: int = 0
    running: int = 0
    failed: int = 0
    stacks: int = 0
    all_stacks: int = 0

    def rate(self, seconds: float) -> float:
        """Return the average number of resource operations finished per second, over `seconds` of elapsed time."""
        return (self.done + self.failed) / seconds if seconds > 0 else 0.0

    def time_left(self, seconds: float) -> float | None:
        """Return the estimated remaining seconds at the average rate so far, or None if there is no estimate."""
        rate = self.rate(seconds)
        remaining = self.total - self.done - self.failed
        return remaining / rate if rate > 0 and self.total > 0 and remaining >= 0 else None


class ProgressBoard:
    """Thread-safe progress counters for all sites."""

    def __init__(self, expected: Mapping[str, tuple[int, int]]) -> None:
        """Start all counters at zero. `expected` maps each site to its expected number of operations and stacks."""
        self._tallies = {site: SiteProgress(total=ops, all_stacks=stacks) for site, (ops, stacks) in expected.items()}
        self._lock = Lock()
        self._started = time.monotonic()
        self._ended: float | None = None

    def finish(self) -> None:
        """Stop the clock, because the run has ended while its caller is still busy."""
        self._ended = time.monotonic()

    @property
    def seconds(self) -> float:
        return (self._ended or time.monotonic()) - self._started

    def listener(self, site: str) -> ProgressListener:
        """Return an event listener that counts the resource operations at `site`, except reads and no-ops."""

        def listen(event: ProgressEvent) -> None:
            if event.change.op in _UNCOUNTED_OPS or not is_cloud_resource(event.change.type):
                return
            with self._lock:
                self._tallies[site] = _count_event(self._tallies[site], event)

        return listen

    def stack_done(self, site: str) -> None:
        with self._lock:
            tally = self._tallies[site]
            self._tallies[site] = replace(tally, stacks=tally.stacks + 1)

    def snapshot(self) -> dict[str, SiteProgress]:
        with self._lock:
            return dict(self._tallies)


def _count_event(tally: SiteProgress, event: ProgressEvent) -> SiteProgress:
    if event.phase == "start":
        return replace(tally, running=tally.running + 1)
    updated = replace(tally, running=max(0, tally.running - 1))
    if event.phase == "failed":
        return replace(updated, failed=updated.failed + 1)
    return replace(updated, done=updated.done + 1)
