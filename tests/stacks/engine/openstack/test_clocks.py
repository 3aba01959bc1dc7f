"""Tests of comparing API timestamps when clocks differ."""

import pytest

from stacks.engine.openstack.clocks import (
    SKEW_MARGIN_S,
    SLOW_RESPONSE_S,
    UNKNOWN_SKEW_MARGIN_S,
    is_outside_window,
    measure_clock_skew,
)
from stacks.engine.provider import CreationWindow

NOON = 1_795_348_800.0  # 2026-11-22T12:00:00Z
WINDOW = CreationWindow(NOON, NOON + 600)


@pytest.mark.parametrize(
    ("made", "out"),
    [
        ("2026-11-22T12:00:00Z", False),
        ("2026-11-22T12:00:00", False),
        ("2026-11-22T12:00:00.123456", False),
        ("2026-11-22T20:05:00+08:00", False),
        ("2026-11-22T11:58:59Z", True),
        ("2026-11-22T12:11:01Z", True),
        ("", False),
        ("yesterday", False),
    ],
)
def test_time_window_accepts_every_timestamp_format(made: str, *, out: bool) -> None:
    """Services write UTC with or without a suffix, and an invalid timestamp decides nothing."""
    assert is_outside_window(WINDOW, made, 0.0) is out


@pytest.mark.parametrize(("clock_ahead", "margin"), [(0.0, SKEW_MARGIN_S), (None, UNKNOWN_SKEW_MARGIN_S)])
def test_time_window_is_wider_when_skew_is_unknown(clock_ahead: float | None, margin: float) -> None:
    """Without a Date header, a larger clock skew is allowed."""
    early = CreationWindow(NOON + margin - 1, NOON + 600)
    assert not is_outside_window(early, "2026-11-22T12:00:00Z", clock_ahead)
    assert is_outside_window(CreationWindow(early.since + 2, early.until), "2026-11-22T12:00:00Z", clock_ahead)


@pytest.mark.parametrize(
    ("headers", "seconds"),
    [
        ({"date": "Sun, 22 Nov 2026 12:00:30 GMT"}, 30.0),
        ({"date": "Sun, 22 Nov 2026 11:59:00 GMT"}, -60.0),
        ({"date": "now"}, None),
        ({}, None),
    ],
)
def test_clock_skew_is_date_header_minus_local_time(headers: dict[str, str], seconds: float | None) -> None:
    """The skew is None if the response has no usable date."""
    assert measure_clock_skew(headers, NOON - 1, NOON) == seconds


def test_clock_skew_of_slow_response_is_unknown() -> None:
    """A response that took a minute may have been dated at any time in that minute."""
    headers = {"date": "Sun, 22 Nov 2026 12:00:30 GMT"}
    assert measure_clock_skew(headers, NOON - SLOW_RESPONSE_S - 1, NOON) is None
    assert measure_clock_skew(headers, NOON - SLOW_RESPONSE_S + 1, NOON) == 30.0
