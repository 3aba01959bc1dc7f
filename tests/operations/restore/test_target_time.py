"""Tests parsing the target time of a restore (--at)."""

from datetime import UTC, datetime

import pytest

from govcloud.errors import WrongUsage
from operations.restore.target_time import parse_target_time
from tests.dr_drills.error_codes import raises_code

NOW = datetime(2026, 12, 1, 6, 10, tzinfo=UTC)


@pytest.mark.parametrize(
    "text",
    [
        "2026-12-01 14:00+08:00",
        "2026-12-01 14:00 Asia/Shanghai",
        "2026-12-01 06:00:00 UTC",
        "10m ago",
        "2026-12-01 14:00:00.000 +0800",
        "2026-12-01 6:00Z",
        "2026-12-01 14:00 UTC+8",
        "2026/12/1 11:30 GMT+5:30",
        "2026-12-01 01:00:00-05",
        "2026-12-01T01:00-05:00",
        "20261201T060000Z",
        "2026-12-01T06Z",
        "2026年12月1日 14：00 北京时间",
        "10 Minutes ago",
        "9m 60s ago",
        "10分钟前",
        "0小时10分钟之前",
    ],
)
def test_all_formats_give_the_same_instant(text: str) -> None:
    """The plan that is signed does not depend on the format."""
    assert parse_target_time(text, NOW).isoformat() == "2026-12-01T06:00:00+00:00"


def test_a_fraction_of_a_second_is_kept() -> None:
    """Java's logs separate it with a comma."""
    assert {parse_target_time(f"2026-03-01 14:05:00{one}123 +0800", NOW).microsecond for one in ".,"} == {123000}


@pytest.mark.parametrize(
    ("text", "why"),
    [
        ("2026-11-01 14:00", "missing"),
        ("2026-11-01 14:00 CST", "valid"),
        ("2026-11-01 14:00+01:00 UTC", "valid"),
        ("2026-11-01", "missing"),
        ("2026-03-01 14.35 Asia/Shanghai", "valid"),
        ("2026-03-01 14:05.30+08:00", "valid"),
        ("2026-03-01_14-05", "valid"),
        ("2026-03-01 14-05", "valid"),
        ("2026-03-01 14:05-10", "valid"),
        ("2026-03-01 14:05+08:75", "valid"),
        ("2026-03-01 14:05 Asia", "valid"),
        ("1M ago", "valid"),
        ("1.5h ago", "valid"),
        ("9999999999999d ago", "valid"),
        ("2026-12-01 14:00Z", "future"),
        ("2026-10-25 02:30 Europe/Berlin", "ambiguous"),
    ],
)
def test_ambiguous_or_invalid_time_is_refused(text: str, why: str) -> None:
    """A guess could be wrong by hours."""
    with raises_code(WrongUsage, "restore-time-invalid", match=why):
        parse_target_time(text, NOW)
