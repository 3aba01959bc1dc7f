"""Polling with a timeout."""

import time
from threading import Event

from govcloud.polling import poll, wait_until


def test_wait_returns_the_first_true_value_and_stops_probing() -> None:
    """False values are skipped."""
    values = iter([None, 0, "ready", "unused"])

    assert wait_until(lambda: next(values), 5.0, 0.0) == "ready"
    assert list(values) == ["unused"]


def test_wait_returns_none_only_after_the_timeout() -> None:
    """An interval longer than the timeout does not extend the wait."""
    started = time.monotonic()

    assert wait_until(lambda: False, 0.05, 60.0) is None
    assert 0.05 <= time.monotonic() - started < 30


def test_poll_with_zero_timeout_makes_one_attempt() -> None:
    """A caller that does not want to wait still gets one attempt."""
    assert len(list(poll(0.0, 60.0))) == 1


def test_slow_attempt_is_followed_by_one_after_the_deadline() -> None:
    """A timeout is never reported from a result that was read before the deadline."""
    assert len([time.sleep(0.3) for _ in poll(0.25, 0.0)]) == 2


def test_stop_event_ends_polling_before_the_timeout() -> None:
    """The attempt in progress is the last one."""
    stop = Event()

    assert len([stop.set() for _ in poll(60.0, 60.0, stop)]) == 1
