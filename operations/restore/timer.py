"""Generates the systemd service and timer units for scheduled restore rehearsals."""

from __future__ import annotations

from datetime import UTC, datetime

from dr_drills.drills.timers import Caller, service_unit, timer_unit
from dr_drills.drills.window import next_elapse
from govcloud.errors import OutsideFailed, WrongUsage
from govcloud.text import Text
from topology.language.time_zones import has_zone

NOTE = "# Written by `govcloud restore --rehearse --schedule`.\n"


def units(name: str, calendar: str, line: list[str], caller: Caller) -> dict[str, str]:
    """Return the two units by file name. Raises WrongUsage if the calendar is invalid or has no time zone."""
    wrong = WrongUsage(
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
        if not has_zone(calendar) or calendar.startswith("-") or (next_elapse(calendar, now) or now) <= now:
            raise wrong
    except OutsideFailed as error:
        if isinstance(error.__cause__, OSError):
            raise
        raise wrong from error
    return {
        f"govcloud-restore-{name}.service": service_unit(f"restore of {name}", line, caller, NOTE),
        f"govcloud-restore-{name}.timer": timer_unit(f"restore of {name}", calendar, NOTE),
    }
