"""Times are shown in one zone, with its offset."""

import io
from datetime import UTC, datetime
from zoneinfo import ZoneInfo

import pytest

from govcloud.console import Console
from govcloud.times import format_time, localize_times, name_time_zone, parse_time_zone
from operations.restore.target_time import parse_target_time

AT = datetime(2026, 7, 1, 20, 0, 5, tzinfo=UTC)


@pytest.mark.parametrize(
    ("zone", "expected"),
    [
        ("Asia/Shanghai", "2026-07-02 04:00:05 UTC+08:00"),
        ("America/St_Johns", "2026-07-01 17:30:05 UTC-02:30"),
        ("UTC+05:45", "2026-07-02 01:45:05 UTC+05:45"),
        ("No/Such", "2026-07-01 20:00:05 UTC"),
        (None, "2026-07-01 20:00:05 UTC"),
    ],
)
def test_time_is_converted_once_and_names_the_same_moment(zone, expected):
    """`restore --at` reads it back."""
    once = localize_times(f"于{format_time(AT)}。", lambda: parse_time_zone(zone))

    assert once == localize_times(once, lambda: parse_time_zone(zone)) == f"于{expected}。"
    assert parse_target_time(expected, datetime.max.replace(tzinfo=UTC)) == AT


@pytest.mark.parametrize("text", ["Sat 02:00 UTC", "--at 2026-07-01T20:00:05+00:00", "2026-13-45 20:00:05 UTC"])
def test_schedules_options_and_impossible_times_stay_unchanged(text):
    """They are a user's text, or must be copied exactly."""
    assert localize_times(text, lambda: ZoneInfo("Asia/Shanghai")) == text


def test_cloud_without_a_zone_records_this_machines_offset():
    """Its report then reads the same on every machine."""
    now = datetime.now().astimezone()

    assert now.astimezone(parse_time_zone(name_time_zone(None))).utcoffset() == now.utcoffset()


@pytest.mark.parametrize(("as_json", "expected"), [(False, "04:00:05 UTC+08:00"), (True, '20:00:05 UTC"')])
def test_console_converts_lines_but_not_json(as_json, expected):
    """Scripts keep the values that they know."""
    console = Console(as_json=as_json, out=(out := io.StringIO()))
    console.find_time_zone = lambda: ZoneInfo("Asia/Shanghai")
    console.say(format_time(AT))
    console.print_document({"at": format_time(AT)})

    assert expected in out.getvalue()
