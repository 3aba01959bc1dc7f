"""Tests parsing the target time of a restore (--at)."""

from __future__ import annotations

from datetime import UTC, datetime

import pytest

from govcloud.errors import WrongUsage
from operations.restore.target_time import parse_target_time
from tests.dr_drills.error_codes import raises_code

NOW = datetime(2026, 12, 1, 6, 10, tzinfo=UTC)


@pytest.mark.parametrize(
    "text", ["2026-12-01 14:00+08:00", "2026-12-01 14:00 Asia/Shanghai", "2026-12-01 06:00:00 UTC", "10m ago"]
)
def test_all_formats_give_the_same_instant(text: str) -> None:
    """The plan that is signed does not depend on the format."""
    assert parse_target_time(text, NOW).isoformat() == "2026-12-01T06:00:00+00:00"


@pytest.mark.parametrize(
    ("text", "why"),
    [
        ("2026-11-01 14:00", "missing"),
        ("2026-11-01 14:00 CST", "valid"),
        ("2026-11-01 14:00+01:00 UTC", "valid"),
        ("9999999999999d ago", "valid"),
        ("2026-12-01 14:00Z", "future"),
        ("2026-10-25 02:30 Europe/Berlin", "ambiguous"),
    ],
)
def test_ambiguous_or_invalid_time_is_refused(text: str, why: str) -> None:
    """A guess could be wrong by hours."""
    with raises_code(WrongUsage, "restore-time-invalid", match=why):
        parse_target_time(text, NOW)
