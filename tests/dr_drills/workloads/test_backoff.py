"""The load that a test client puts on an application, on a simulated clock with one scheduled request a second."""

from collections.abc import Callable

import pytest

from dr_drills.workloads.attempts import Attempt, AttemptOutcome
from dr_drills.workloads.backoff import LoadBackoff

OK, FAILED = AttemptOutcome.ACKNOWLEDGED, AttemptOutcome.INDETERMINATE


def list_starts(respond: Callable[[int], tuple[float, AttemptOutcome]], fault_s: int) -> list[float]:
    sent: list[Attempt] = []
    for now_s in range(60):
        finished = sorted((one for one in sent if one.ended_s <= now_s), key=lambda one: one.ended_s)
        running_s = [one.began_s for one in sent if one.ended_s > now_s]
        if LoadBackoff({"app": 23.0}, is_baseline=now_s < fault_s).allows_start("app", finished, running_s, now_s):
            latency_s, outcome = respond(now_s)
            sent.append(Attempt("app", "m", now_s, now_s + latency_s, outcome))
    return [one.began_s for one in sent]


@pytest.mark.parametrize(("latency_s", "interval_s"), [(0.2, 1), (7.0, 14), (15.0, 23)])
def test_slow_application_gets_fewer_requests_throughout(latency_s: float, interval_s: int) -> None:
    """A fast one gets the full rate, and no pause is long enough to count as an outage."""
    assert list_starts(lambda _: (latency_s, OK), 30) == list(range(0, 60, interval_s))


def test_timeouts_reduce_the_load_only_before_the_fault() -> None:
    """After the fault they are the outage, whose end must be seen promptly."""

    def respond(now_s: int) -> tuple[float, AttemptOutcome]:
        return (0.1, OK) if now_s < 2 else (10.0, FAILED)

    assert list_starts(respond, 60) == [0, 1, 2, 22, 42]
    assert list_starts(respond, 2) == list(range(60))
