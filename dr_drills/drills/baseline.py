"""Lets a drill begin only at a moment when all its test clients have been served without a failure for a while."""

from collections.abc import Callable, Sequence
from dataclasses import dataclass
from functools import partial
from itertools import takewhile
from pathlib import Path
from typing import Self

from dr_drills.drills.run_errors import build_baseline_error
from dr_drills.time_source import TimeSource
from dr_drills.workloads.attempts import Attempt
from dr_drills.workloads.outage import MAX_PAUSE_S
from dr_drills.workloads.waiting import POLL_INTERVAL_S, find_last_acknowledged_time
from dr_drills.workloads.workload_runner import WorkloadRunner

WINDOW_S, WINDOW_AFTER_RELAPSE_S = 5.0, 10.0
"""How long a client must have been served: normally, and if it has failed since its first success."""
SUCCESSES_AFTER_FAILURE = 3
WAIT_LIMIT_S, DOWN_LIMIT_S = 60.0, 20.0
"""The longest wait for a clean window, and the shorter one for a client whose requests all fail."""
LAST_CHECK_LIMIT_S = 5.0
"""The wait after a fault is journaled. It is short and needs no window, because it adds to the measured outage."""
MIN_HANG_S = 2.0
"""A running request hangs if it is older than this, and than twice the slowest of the client's recent successes."""


@dataclass(frozen=True)
class BaselineClient:
    """A test client that must be served before a drill begins. `max_pause_s` is its longest time between results."""

    name: str
    list_attempts: Callable[[], Sequence[Attempt]]
    max_pause_s: float = MAX_PAUSE_S
    find_oldest_running_s: Callable[[], float | None] = lambda: None
    is_application: bool = False

    @classmethod
    def from_runner(cls, runner: WorkloadRunner, name: str, max_pause_s: float, *, is_application: bool) -> Self:
        """Return a client with a long timeout, whose running requests show a hang before any of them fails."""
        running = partial(runner.find_oldest_running_s, name)
        return cls(name, partial(runner.attempts, name), max_pause_s, running, is_application)

    def is_clean(self, now_s: float, *, needs_window: bool = True) -> bool:
        """Return whether the client is being served and, with `needs_window`, has been for the whole window."""
        running_s, attempts = self.find_oldest_running_s(), self.list_attempts()
        streak = list(takewhile(lambda one: one.acknowledged, reversed(attempts)))
        earlier = attempts[: len(attempts) - len(streak)]
        if len(streak) < (SUCCESSES_AFTER_FAILURE if earlier else 1) or now_s - streak[0].ended_s > self.max_pause_s:
            return False
        slowest_s = max(one.ended_s - one.began_s for one in streak[:SUCCESSES_AFTER_FAILURE])
        if running_s is not None and now_s - running_s > max(MIN_HANG_S, 2 * slowest_s):
            return False
        window_s = WINDOW_AFTER_RELAPSE_S if any(one.acknowledged for one in earlier) else WINDOW_S
        return not needs_window or now_s - streak[-1].began_s >= window_s

    def is_down(self, now_s: float) -> bool:
        attempts = self.list_attempts()
        if not attempts or attempts[-1].acknowledged:
            return False
        return now_s - (find_last_acknowledged_time(attempts) or attempts[0].began_s) > DOWN_LIMIT_S

    def find_last_failure(self) -> str:
        return next((one.detail for one in reversed(self.list_attempts()) if not one.acknowledged), "no answer in time")


def require_clean_baseline(
    clients: Sequence[BaselineClient], clock: TimeSource, folder: Path, *, is_last_check: bool
) -> None:
    """Return as soon as all clients are clean at once, without a wait if they already are. Raises GateRefused."""
    until_s = clock.monotonic() + (LAST_CHECK_LIMIT_S if is_last_check else WAIT_LIMIT_S)
    while failing := [one for one in clients if not one.is_clean(clock.monotonic(), needs_window=not is_last_check)]:
        if clock.monotonic() >= until_s or any(one.is_down(clock.monotonic()) for one in failing):
            failing.sort(key=lambda one: not one.is_down(clock.monotonic()))
            failures = {one.name: one.find_last_failure() for one in failing}
            raise build_baseline_error(folder, failures, [one.name for one in failing if one.is_application])
        clock.sleep(POLL_INTERVAL_S)
