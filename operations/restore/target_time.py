"""Parses the target time of a point-in-time recovery (PITR). The time zone must be explicit."""

from __future__ import annotations

import re
from datetime import UTC, datetime, timedelta
from zoneinfo import ZoneInfo

from govcloud.errors import WrongUsage
from govcloud.text import Text

RELATIVE_TIME_PATTERN = re.compile(r"(\d+) ?([smhd]) ago")
NAMED_ZONE_PATTERN = re.compile(r"(.*\d) ([A-Za-z][\w/+-]+)")
SECONDS_PER_UNIT = {"s": 1, "m": 60, "h": 3600, "d": 86400}
EXAMPLES = "'2026-03-01 14:05:00+08:00', '2026-03-01 14:05 Asia/Shanghai', '10m ago'"


def parse_target_time(text: str, now: datetime) -> datetime:
    """Parse --at and return it in UTC. Raises WrongUsage if it is malformed, ambiguous or in the future."""
    try:
        parsed = _parse_time(text.strip(), now)
        utc = parsed.astimezone(UTC)
    except (ValueError, KeyError, OverflowError, OSError):
        raise _build_usage_error(
            text, Text("not a valid time with a known time zone", "不是带有效时区的时间")
        ) from None
    if parsed.tzinfo is None:
        raise _build_usage_error(text, Text("the time zone is missing", "缺少时区"))
    if parsed.utcoffset() != parsed.replace(fold=1).utcoffset():
        what = Text(
            "this time is ambiguous because of a daylight saving change: give a UTC offset",
            "该时刻正值夏令时切换：请写明时差",
        )
        raise _build_usage_error(text, what)
    if utc > now:
        raise _build_usage_error(
            text,
            Text(
                f"this time is in the future; it is now {format_utc(now)}", f"该时刻尚未到来：现在是 {format_utc(now)}"
            ),
        )
    return utc


def format_utc(moment: datetime) -> str:
    return f"{moment.astimezone(UTC):%Y-%m-%d %H:%M:%S} UTC"


def _parse_time(text: str, now: datetime) -> datetime:
    if ago := RELATIVE_TIME_PATTERN.fullmatch(text):
        return now.replace(microsecond=0) - timedelta(seconds=int(ago[1]) * SECONDS_PER_UNIT[ago[2]])
    if named := NAMED_ZONE_PATTERN.fullmatch(text):
        local = datetime.fromisoformat(named[1])
        if local.tzinfo:
            raise ValueError("two time zones")
        return local.replace(tzinfo=UTC if named[2] == "UTC" else ZoneInfo(named[2]))
    return datetime.fromisoformat(text)


def _build_usage_error(text: str, what: Text) -> WrongUsage:
    return WrongUsage(
        what, code="restore-time-invalid", where=f"--at {text}", fix=Text(f"for example {EXAMPLES}", f"例如 {EXAMPLES}")
    )
