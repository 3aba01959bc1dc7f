"""Tests of duration formatting."""

import pytest

from govcloud.durations import format_duration


@pytest.mark.parametrize(
    ("seconds", "text"),
    [(0.4, "0s"), (59.4, "59s"), (59.6, "1m00s"), (185, "3m05s"), (3725, "1h02m"), (200_000, "2d07h")],
)
def test_duration_is_formatted_compactly(seconds: float, text: str) -> None:
    """Below a minute only seconds are shown; above it they have two digits."""
    assert format_duration(seconds) == text
