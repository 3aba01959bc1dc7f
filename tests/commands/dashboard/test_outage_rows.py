"""The durations on the dashboard never claim more than was observed."""

from datetime import timedelta

import pytest

from commands.dashboard.outage_rows import group_outages
from govcloud.durations import format_span
from govcloud.text import NOTHING
from operations.live.outages import DATABASE, Outage
from tests.dr_drills.city import AT


@pytest.mark.parametrize(
    ("seconds", "expected"), [(-5, "0 s"), (59.9, "59 s"), (3605, "1 h 0 min"), (200_000, "2 d 7 h")]
)
def test_span_has_its_two_largest_units(seconds, expected):
    """A clock that was set back gives no negative time."""
    assert format_span(timedelta(seconds=seconds)).en == expected


def test_equal_outages_share_a_row_and_confirmed_ones_lead():
    """The bounds are rounded outwards."""
    seen = Outage(DATABASE, "a", NOTHING, AT - timedelta(seconds=3), AT, AT, AT + timedelta(seconds=20.5))
    rows = group_outages([seen._replace(name="c", down_since=None, served_at=None), seen, seen._replace(name="b")])

    assert [(row.names.en, row.duration.en) for row in rows] == [("a, b", "20 s to 24 s"), ("c", "at least 20 s")]
