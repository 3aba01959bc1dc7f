"""Generates the systemd service and timer units for scheduled restore rehearsals."""

from datetime import UTC, datetime

from dr_drills.drills.timers import UnitEnvironment, render_service_unit, render_timer_unit
from dr_drills.drills.window import find_next_scheduled_time
from govcloud.errors import OutsideFailed, WrongUsage
from govcloud.text import Text
from topology.language.time_zones import has_time_zone

UNIT_HEADER = "# Written by `govcloud timers`.\n"


def build_rehearsal_units(name: str, calendar: str, argv: list[str], caller: UnitEnvironment) -> dict[str, str]:
    """Return the systemd service and timer of a scheduled restore rehearsal, by file name.

    Raises WrongUsage if the calendar expression is invalid or has no time zone.
    """
    usage_error = WrongUsage(
        Text(
            "expected a systemd calendar expression with a time zone and a future occurrence",
            "应为带时区且会在未来触发的 systemd 日历表达式",
        ),
        code="rehearsal-schedule-invalid",
        where=f"--schedule {calendar}",
        fix=Text("for example 'Sun 03:00 Asia/Shanghai'", "例如 'Sun 03:00 Asia/Shanghai'"),
    )
    now = datetime.now(UTC)
    try:
        if (
            not has_time_zone(calendar)
            or calendar.startswith("-")
            or (find_next_scheduled_time(calendar, now) or now) <= now
        ):
            raise usage_error
    except OutsideFailed as error:
        if isinstance(error.__cause__, OSError):
            raise
        raise usage_error from error
    return {
        f"govcloud-restore-{name}.service": render_service_unit(f"restore of {name}", argv, caller, UNIT_HEADER),
        f"govcloud-restore-{name}.timer": render_timer_unit(f"restore of {name}", calendar, UNIT_HEADER),
    }
