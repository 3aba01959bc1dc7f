"""Checks that a scheduled drill starts within its time window, so that a drill that is long overdue is skipped."""

import re
import subprocess
from collections.abc import Callable
from datetime import UTC, datetime, timedelta

from govcloud.errors import GateRefused, InputInvalid, OutsideFailed
from govcloud.text import Text
from topology.model.values import duration

COMMAND_TIMEOUT_S = 10
UTC_TIME_PATTERN = re.compile(r"(\d{4}-\d\d-\d\d \d\d:\d\d:\d\d) UTC")
CLEAN_ENVIRONMENT = {"LC_ALL": "C", "PATH": "/usr/bin:/bin"}
NextTimeFinder = Callable[[str, datetime], datetime | None]


def require_open_window(window: str, now: datetime | None = None, find_next: NextTimeFinder | None = None) -> None:
    """Raise GateRefused if the current time is outside a drill's time window, given as `SECONDS/CALENDAR`.

    The window opens each time the systemd calendar expression elapses and stays open for SECONDS. An empty `window`
    means no restriction.
    """
    if not window:
        return
    seconds, _, calendar = window.partition("/")
    if not seconds.isdigit() or not calendar:
        raise InputInvalid(
            Text(
                f"invalid time window: {window}; expected SECONDS/CALENDAR",
                f"时间窗口无效：{window}；格式应为 秒数/日历表达式",
            ),
            code="drill-window-invalid",
        )
    at = now or datetime.now(UTC)
    opened = (find_next or find_next_scheduled_time)(calendar, at - timedelta(seconds=int(seconds)))
    if opened is None or opened > at:
        raise GateRefused(
            Text(
                f"the drill is outside its time window ({duration(int(seconds))} from {calendar})",
                f"不在时间窗口内：自 {calendar} 起 {duration(int(seconds))}",
            ),
            code="drill-window-closed",
            fix=Text("the drill will run at its next scheduled time", "将在下一个计划时间运行"),
        )


def find_next_scheduled_time(calendar: str, after: datetime) -> datetime | None:
    """Return the first scheduled time after `after`, or None. Raises OutsideFailed if systemd-analyze fails."""
    argv = ["systemd-analyze", "calendar", f"--base-time=@{int(after.timestamp())}", "--iterations=1", calendar]
    try:
        done = subprocess.run(
            argv, capture_output=True, text=True, timeout=COMMAND_TIMEOUT_S, check=True, env=CLEAN_ENVIRONMENT
        )
    except (OSError, subprocess.SubprocessError) as error:
        raise OutsideFailed(
            Text(f"systemd-analyze failed: {error}", f"systemd-analyze 执行失败：{error}"),
            code="systemd-analyze-failed",
            where=calendar,
        ) from error
    found = UTC_TIME_PATTERN.findall(done.stdout)
    return datetime.strptime(f"{found[-1]}+0000", "%Y-%m-%d %H:%M:%S%z") if found else None
