"""Tests the systemd units that schedule restore rehearsals."""

from pathlib import Path

import pytest

from dr_drills.drills.timers import UnitEnvironment
from govcloud.errors import WrongUsage
from operations.restore.timer import build_rehearsal_units

CALLER = UnitEnvironment(Path("/bin/govcloud"), "operator", Path("/"), {})


def test_calendar_with_a_time_zone_gives_rehearsal_units() -> None:
    """The time zone is passed on to systemd."""
    service, timer = build_rehearsal_units("c", "Sun 03:00 UTC", ["restore"], CALLER).values()

    assert "ExecStart=/bin/govcloud restore\n" in service
    assert "OnCalendar=Sun 03:00 UTC\n" in timer


@pytest.mark.parametrize("calendar", ["Sun 03:00", "Someday UTC", "daily\nUnit=x UTC", "2001-01-01 UTC"])
def test_invalid_calendar_is_refused(calendar: str) -> None:
    """Such a timer would run at the wrong hour, or never."""
    with pytest.raises(WrongUsage):
        build_rehearsal_units("c", calendar, [], CALLER)
