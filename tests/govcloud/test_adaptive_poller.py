"""Tests the poller that waits only for targets that responded before."""

import time
from collections.abc import Callable
from threading import Event, Timer

import pytest

from govcloud.adaptive_poller import MIN_TIMEOUT_S, AdaptivePoller
from govcloud.parallel import NoAnswer, Unknown
from govcloud.text import Text

pytestmark = pytest.mark.slow

LIMIT = 1.5
"""The timeout of a poll in seconds. A poll that takes less than half of it did not wait for the timeout."""


def hang_until(until: Event) -> Callable[[], str]:
    def wait() -> str:
        if not until.wait(30):
            raise NoAnswer(Text("silence", "无应答"))
        return "late"

    return wait


def respond_slowly(seconds: float = 0.1) -> str:
    time.sleep(seconds)
    return "slow"


def time_poll(poller: AdaptivePoller, calls: dict[str, Callable[[], str]]) -> tuple[dict[str, str | Unknown], float]:
    began = time.monotonic()
    return poller(calls, LIMIT), time.monotonic() - began


def test_only_the_first_poll_waits_for_an_unreachable_target() -> None:
    """An unreachable site costs the full timeout once."""
    poller, never = AdaptivePoller(), Event()
    calls = {"healthy": lambda: "here", "lost": hang_until(never)}
    first, long = time_poll(poller, calls)
    second, short = time_poll(poller, calls)
    never.set()

    assert first["healthy"] == second["healthy"] == "here"
    assert isinstance(first["lost"], Unknown)
    assert isinstance(second["lost"], Unknown)
    assert long >= LIMIT > LIMIT / 2 > short


def test_target_that_responds_late_is_waited_for_again() -> None:
    """A site that returns is noticed even if it is slower than the others."""
    poller, back = AdaptivePoller(), Event()
    calls = {"healthy": lambda: "here", "lost": hang_until(back)}
    time_poll(poller, calls)
    back.set()
    time.sleep(0.05)
    time_poll(poller, calls)

    assert time_poll(poller, {**calls, "lost": respond_slowly})[0] == {"healthy": "here", "lost": "slow"}


def test_newly_unreachable_target_costs_one_short_timeout() -> None:
    """All targets were fast before, so the timeout is shorter than in the first poll."""
    poller, never = AdaptivePoller(), Event()
    time_poll(poller, {"a": lambda: "here", "b": lambda: "here"})
    fallen = {"a": lambda: "here", "b": hang_until(never)}
    _, long = time_poll(poller, fallen)
    results, short = time_poll(poller, fallen)
    never.set()

    assert isinstance(results["b"], Unknown)
    assert LIMIT > long >= MIN_TIMEOUT_S > MIN_TIMEOUT_S / 2 > short


def test_consistently_slow_target_is_waited_for() -> None:
    """A slow link is not mistaken for an unreachable site."""
    poller = AdaptivePoller()
    calls = {"healthy": lambda: "here", "slow": lambda: respond_slowly(MIN_TIMEOUT_S + 0.2)}

    assert [time_poll(poller, calls)[0]["slow"] for _ in range(3)] == ["slow"] * 3


def test_target_known_to_be_unreachable_is_not_waited_for() -> None:
    """This also holds if it becomes known during the poll."""
    gone, never = Event(), Event()
    poller = AdaptivePoller(LIMIT, lambda key: key == "lost" and gone.is_set())
    time_poll(poller, {"healthy": lambda: "here", "lost": lambda: "here"})
    Timer(0.1, gone.set).start()
    results, short = time_poll(poller, {"healthy": lambda: "here", "lost": hang_until(never)})
    never.set()

    assert results["healthy"] == "here"
    assert short < LIMIT / 2
