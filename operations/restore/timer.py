"""The systemd service and timer that rehearse a restore."""

from __future__ import annotations

from datetime import UTC, datetime

from dr_drills.drills.timers import Caller, service_unit, timer_unit
from dr_drills.drills.window import next_elapse
from govcloud.errors import OutsideFailed, WrongUsage
from govcloud.text import Text
from topology.language.time_zones import has_zone

NOTE = "# Written by `govcloud restore --rehearse --schedule`.\n"


def units(name: str, calendar: str, line: list[str], caller: Caller) -> dict[str, str]:
    """Return the service and the timer by file name. Raises WrongUsage for a bad calendar, or one without a zone."""
    wrong = WrongUsage(
        Text("this is not a systemd calendar with a time zone", "不是带时区的 systemd 日历表达式"),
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
