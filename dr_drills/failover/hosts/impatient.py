"""Runs many probes in parallel and waits only for the targets that responded last time."""

from __future__ import annotations

import time
from collections.abc import Callable, Hashable, Mapping
from functools import partial
from typing import Any

from govcloud.parallel import BackgroundCalls, Unknown, convert_failure
from govcloud.text import Text

PATIENCE, FLOOR_S = 4.0, 0.5
"""The timeout is TIMEOUT_FACTOR times the slowest previous response, and at least MIN_TIMEOUT_S."""
GLANCE_S = 0.05
"""How often a wait checks whether its remaining targets have been found unreachable."""
SILENT = Unknown(Text("no response, either now or in the previous poll", "本次及上一次轮询均无应答"))


class Impatient:
    """Polls targets in parallel without being slowed down by an unreachable site.

    A target that responds late is waited for again in the next poll. `is_gone` returns whether a target is known to be
    unreachable; it is also checked during a poll.
    """

    def __init__(self, floor_s: float = FLOOR_S, is_gone: Callable[[Any], bool] = lambda _: False) -> None:
        self._floor_s, self._is_gone = floor_s, is_gone
        self._well: set[Hashable] | None = None
        self._late: list[BackgroundCalls[Any, Any]] = []
        self._took: dict[Hashable, float] = {}
        """The duration of each target's last call, including calls that finished after the poll had ended."""

    def __call__(self, questions: Mapping[Any, Callable[[], Any]], seconds: float) -> dict[Any, Any]:
        """Return the result of each call, or Unknown if it failed or has not finished."""
        if self._well is not None:
            self._well |= self._came_late()
        waited = set(questions) if self._well is None else self._well & set(questions)
        until = time.monotonic() + (seconds if self._well is None else min(seconds, self._patience(waited)))
        answers = BackgroundCalls({key: partial(self._timed, key, question) for key, question in questions.items()})
        found = self._collect(answers, waited, until)
        unasked = {key for key in (self._well or set()) - set(questions) if not self._is_gone(key)}
        self._well = {key for key, told in found.items() if _there(told)} | self._came_late() | unasked
        self._late = [*self._late[-8:], answers]
        return {key: found.get(key, SILENT) for key in questions}

    def _collect(self, answers: BackgroundCalls[Any, Any], waited: set[Any], until: float) -> dict[Any, Any]:
        found: dict[Any, Any] = {}
        while any(not self._is_gone(key) for key in waited - set(found)) and (left := until - time.monotonic()) > 0:
            if finished := answers.take_next(min(left, GLANCE_S)):
                found[finished[0]] = convert_failure(finished[1])
        return found | dict(_drained(answers))

    def _timed(self, key: Hashable, question: Callable[[], Any]) -> Any:
        began = time.monotonic()
        try:
            return question()
        finally:
            self._took[key] = time.monotonic() - began

    def _patience(self, waited: set[Hashable]) -> float:
        return max(self._floor_s, PATIENCE * max((self._took.get(key, 0.0) for key in waited), default=0.0))

    def _came_late(self) -> set[Hashable]:
        """Return the targets that responded to an earlier poll after it had ended."""
        return {key for queue in self._late for key, told in _drained(queue) if _there(told)}


def _drained(calls: BackgroundCalls[Any, Any]) -> list[tuple[Any, Any]]:
    return [(key, convert_failure(result)) for key, result in calls.collect(0.0).items()]


def _there(told: Any) -> bool:
    return not isinstance(told, Unknown) or told.shut
