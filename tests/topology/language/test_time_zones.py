"""Tests that drill schedules use the cloud's time zone, not the controller's."""

from datetime import UTC, datetime
from pathlib import Path

import pytest

from dr_drills.drills.timers import UnitEnvironment, render_drill_units
from dr_drills.drills.window import require_open_window
from govcloud.errors import GateRefused
from tests.topology.changes import write_quanzhou
from topology.language.time_zones import add_time_zone
from topology.load import load_cloud
from topology.validate import validate


@pytest.mark.parametrize(
    ("zone", "calendar", "expected"),
    [
        ("Asia/Shanghai", "Sat 02:00", "Sat 02:00 Asia/Shanghai"),
        ("Asia/Shanghai", "weekly", "weekly Asia/Shanghai"),
        ("Asia/Shanghai", "*:0/15 ", "*:0/15 Asia/Shanghai"),
        ("Asia/Shanghai", "Sat 02:00 UTC", "Sat 02:00 UTC"),
        (None, "Sat 02:00", "Sat 02:00"),
    ],
)
def test_calendar_gets_the_clouds_zone_unless_it_has_one(zone, calendar, expected, tmp_path) -> None:
    """Without `time_zone` the expression is unchanged."""
    assert add_time_zone(load_cloud(write_quanzhou(tmp_path, {"time_zone": zone})), calendar) == expected


def test_weekly_drill_of_quanzhou_runs_at_local_night(tmp_path) -> None:
    """Saturday 02:00 in China is Friday 18:00 UTC; at 02:00 UTC its window is closed."""
    units = render_drill_units(
        load_cloud(write_quanzhou(tmp_path, {})),
        Path("q.yaml"),
        UnitEnvironment(Path("govcloud"), "op", Path(), {}),
        {},
    )
    unit = "govcloud-drill-quanzhou-weekly-site-loss"
    window = units[f"{unit}.service"].partition("--window '")[2].partition("'")[0]

    assert "OnCalendar=Sat 02:00 Asia/Shanghai\n" in units[f"{unit}.timer"]
    require_open_window(window, datetime(2027, 1, 1, 18, 30, tzinfo=UTC))
    with pytest.raises(GateRefused):
        require_open_window(window, datetime(2027, 1, 2, 2, 30, tzinfo=UTC))


@pytest.mark.parametrize(
    ("schedule", "expected_ids"),
    [("Tue 02:00 UTC", ["T609"]), ("Tue 12:00 UTC", []), ("Tue 10:00", ["T609"]), ("Tue 02:00", [])],
)
def test_office_hours_are_those_of_the_clouds_zone(schedule, expected_ids, tmp_path) -> None:
    """02:00 UTC is 10:00 in China, which is within office hours."""
    path = write_quanzhou(tmp_path, {"drills.weekly-site-loss.schedule": schedule})

    assert [finding.id for finding in validate([path]).findings] == expected_ids
