"""Checks that a scheduled drill starts within its time window, so that a long-missed run is skipped."""

from __future__ import annotations

import re
import subprocess
from collections.abc import Callable
from datetime import UTC, datetime, timedelta

from govcloud.errors import GateRefused, InputInvalid, OutsideFailed
from govcloud.text import Text
from topology.language.values import duration

SECONDS = 10
IN_UTC = re.compile(r"(\d{4}-\d\d-\d\d \d\d:\d\d:\d\d) UTC")
CLEAN = {"LC_ALL": "C", "PATH": "/usr/bin:/bin"}
Elapse = Callable[[str, datetime], datetime | None]


def refuse_outside(window: str, now: datetime | None = None, ask: Elapse | None = None) -> None:
    """Raise GateRefused when the window `SECONDS/CALENDAR` is not open now; an empty one is always open.

    A window opens each time the systemd calendar expression elapses and stays open for SECONDS.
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
    opened = (ask or next_elapse)(calendar, at - timedelta(seconds=int(seconds)))
    if opened is None or opened > at:
        raise GateRefused(
            Text(
                f"the drill is outside its time window ({duration(int(seconds))} from {calendar})",
                f"不在时间窗口内：自 {calendar} 起 {duration(int(seconds))}",
            ),
            code="drill-window-closed",
            fix=Text("it will run at the next scheduled time", "将在下一个计划时间运行"),
        )


def next_elapse(calendar: str, after: datetime) -> datetime | None:
    """Return the first scheduled time after `after`, or None. Raises OutsideFailed if systemd-analyze fails."""
    words = ["systemd-analyze", "calendar", f"--base-time=@{int(after.timestamp())}", "--iterations=1", calendar]
    try:
        done = subprocess.run(words, capture_output=True, text=True, timeout=SECONDS, check=True, env=CLEAN)
    except (OSError, subprocess.SubprocessError) as error:
        raise OutsideFailed(
            Text(f"systemd-analyze failed: {error}", f"systemd-analyze 执行失败：{error}"),
            code="systemd-analyze-failed",
            where=calendar,
        ) from error
    found = IN_UTC.findall(done.stdout)
    return datetime.strptime(f"{found[-1]}+0000", "%Y-%m-%d %H:%M:%S%z") if found else None
