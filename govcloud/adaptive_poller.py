"""Runs many probes in parallel and waits only for the targets that responded last time."""

import time
from collections.abc import Callable, Hashable, Mapping
from functools import partial
from typing import Any

from govcloud.parallel import BackgroundCalls, Unknown, convert_failure
from govcloud.text import Text

TIMEOUT_FACTOR, MIN_TIMEOUT_S = 4.0, 0.5
"""The timeout is TIMEOUT_FACTOR times the slowest previous response, and at least MIN_TIMEOUT_S."""
RECHECK_INTERVAL_S = 0.05
"""How often a poll checks whether the hosts it is still waiting for have been found unreachable."""
REMEMBERED_POLLS = 64
"""Late responses to this many earlier polls are noticed. A poll that waits for no target ends at once."""
NO_RESPONSE = Unknown(Text("the host responded to neither this poll nor the previous one", "本次及上一次轮询均无应答"))


class AdaptivePoller:
    """Polls targets in parallel without being slowed down by an unreachable site.

    A target that responds late is waited for again in the next poll. `is_gone` returns whether a target is known to be
    unreachable; it is also checked during a poll.
    """

    def __init__(self, floor_s: float = MIN_TIMEOUT_S, is_gone: Callable[[Any], bool] = lambda _: False) -> None:
        self._floor_s, self._is_gone = floor_s, is_gone
        self._responsive: set[Hashable] | None = None
        self._late: list[BackgroundCalls[Any, Any]] = []
        self._durations: dict[Hashable, float] = {}
        """The duration of each target's last call, including calls that finished after the poll had ended."""

    def __call__(self, calls: Mapping[Any, Callable[[], Any]], seconds: float) -> dict[Any, Any]:
        """Run the calls in parallel; return each one's result, or Unknown if it failed or has not finished."""
        if self._responsive is not None:
            self._responsive |= self._collect_late_responders()
        waited = set(calls) if self._responsive is None else self._responsive & set(calls)
        until = time.monotonic() + (
            seconds if self._responsive is None else min(seconds, self._compute_timeout(waited))
        )
        answers = BackgroundCalls({key: partial(self._call_timed, key, call) for key, call in calls.items()})
        results = self._collect(answers, waited, until)
        skipped = {key for key in (self._responsive or set()) - set(calls) if not self._is_gone(key)}
        self._responsive = (
            {key for key, result in results.items() if _has_responded(result)}
            | self._collect_late_responders()
            | skipped
        )
        self._late = [*self._late[-REMEMBERED_POLLS:], answers]
        return {key: results.get(key, NO_RESPONSE) for key in calls}

    def _collect(self, answers: BackgroundCalls[Any, Any], waited: set[Any], until: float) -> dict[Any, Any]:
        results: dict[Any, Any] = {}
        while any(not self._is_gone(key) for key in waited - set(results)) and (left := until - time.monotonic()) > 0:
            if finished := answers.take_next(min(left, RECHECK_INTERVAL_S)):
                results[finished[0]] = convert_failure(finished[1])
        return results | dict(_drain_queue(answers))

    def _call_timed(self, key: Hashable, call: Callable[[], Any]) -> Any:
        began = time.monotonic()
        try:
            return call()
        finally:
            self._durations[key] = time.monotonic() - began

    def _compute_timeout(self, waited: set[Hashable]) -> float:
        return max(self._floor_s, TIMEOUT_FACTOR * max((self._durations.get(key, 0.0) for key in waited), default=0.0))

    def _collect_late_responders(self) -> set[Hashable]:
        """Return the targets that responded to an earlier poll after it had ended."""
        return {key for queue in self._late for key, result in _drain_queue(queue) if _has_responded(result)}


def _drain_queue(calls: BackgroundCalls[Any, Any]) -> list[tuple[Any, Any]]:
    return [(key, convert_failure(result)) for key, result in calls.collect(0.0).items()]


def _has_responded(result: Any) -> bool:
    return not isinstance(result, Unknown) or result.is_refused
