"""Points in time as operators write them."""

from __future__ import annotations

from datetime import UTC, datetime

import pytest

from govcloud.errors import WrongUsage
from operations.restore.target_time import parse_target_time

NOW = datetime(2026, 12, 1, 6, 10, tzinfo=UTC)


@pytest.mark.parametrize(
    "text", ["2026-12-01 14:00+08:00", "2026-12-01 14:00 Asia/Shanghai", "2026-12-01 06:00:00 UTC", "10m ago"]
)
def test_moment_in_any_form_is_the_same_instant(text: str) -> None:
    """The plan that is signed does not depend on the spelling."""
    assert parse_target_time(text, NOW).isoformat() == "2026-12-01T06:00:00+00:00"


@pytest.mark.parametrize(
    ("text", "why"),
    [
        ("2026-11-01 14:00", "zone is missing"),
        ("2026-11-01 14:00 CST", "known time zone"),
        ("2026-11-01 14:00+01:00 UTC", "known time zone"),
        ("9999999999999d ago", "not a time"),
        ("2026-12-01 14:00Z", "future"),
        ("2026-10-25 02:30 Europe/Berlin", "clocks changed"),
    ],
)
def test_moment_in_doubt_is_refused(text: str, why: str) -> None:
    """A guess could be hours off."""
    with pytest.raises(WrongUsage, match=why):
        parse_target_time(text, NOW)
