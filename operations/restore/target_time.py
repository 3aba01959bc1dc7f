"""Parses the target time of a point-in-time recovery (PITR). The time zone must be explicit."""

import re
import unicodedata
from datetime import UTC, datetime, timedelta, timezone, tzinfo
from zoneinfo import ZoneInfo

from govcloud.errors import WrongUsage
from govcloud.text import Text

SECONDS_PER_UNIT = {
    **dict.fromkeys(("s", "sec", "secs", "second", "seconds", "秒", "秒钟"), 1),
    **dict.fromkeys(("m", "min", "mins", "minute", "minutes", "分", "分钟"), 60),
    **dict.fromkeys(("h", "hr", "hrs", "hour", "hours", "小时", "个小时"), 3600),
    **dict.fromkeys(("d", "day", "days", "天"), 86400),
    **dict.fromkeys(("w", "week", "weeks", "周"), 7 * 86400),
}
AMOUNT_PATTERN = re.compile(r"(\d+) ?([^\W\d]+) ?")
RELATIVE_TIME_PATTERN = re.compile(r"((?:\d+ ?[^\W\d]+? ?)+?)(?: ago|[之以]?前)", re.IGNORECASE)
# datetime.fromisoformat is too lenient: it reads 14.35 as a fraction of a second, and 14-05 as an hour and an offset.
TIME_PATTERNS = (
    re.compile(r"(\d{4})[-/年](\d\d?)[-/月](\d\d?)(?:日 ?|[ Tt_])(\d\d?):(\d\d)(?::(\d\d)(?:[.,](\d+))?)? ?(.*)"),
    re.compile(r"(\d{4})(\d\d)(\d\d)[ Tt_](\d\d):?(\d\d)(?::?(\d\d)(?:[.,](\d+))?)? ?(.*)"),
    re.compile(r"(\d{4})-(\d\d)-(\d\d)(?:[ T](\d\d))?()()()(?: |(?<=[ T]\d\d)(?=[Z+])|$)(\D.*|)"),
)
OFFSET_PATTERN = re.compile(r"(?:UTC|GMT)? ?([+-])(0\d|1[0-4]|\d(?!\d))(?::?([0-5]\d))?", re.IGNORECASE)
EXAMPLES = "'2026-03-01 14:05:00+08:00', '2026-03-01 14:05 Asia/Shanghai', '10m ago'"


def parse_target_time(text: str, now: datetime) -> datetime:
    """Parse --at and return it in UTC. Raises WrongUsage if it is malformed, ambiguous or in the future."""
    try:
        parsed = _parse_time(" ".join(unicodedata.normalize("NFKC", text).split()), now)
        utc = parsed.astimezone(UTC)
    except ValueError, KeyError, OverflowError, OSError:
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
        amounts = AMOUNT_PATTERN.findall(ago[1])  # a capital M could mean months
        seconds = sum(int(count) * SECONDS_PER_UNIT[unit if unit == "M" else unit.lower()] for count, unit in amounts)
        return now.replace(microsecond=0) - timedelta(seconds=seconds)
    if not (found := next(filter(None, (pattern.fullmatch(text) for pattern in TIME_PATTERNS)), None)):
        raise ValueError("unknown format")
    *fields, fraction, zone = found.groups("")
    if not fields[5] and re.search(r"\d-\d\d?$", text) and zone:
        raise ValueError("in 14:05-10, the last number may be the seconds")
    year, month, day, hour, minute, second = (int(field or 0) for field in fields)
    return datetime(year, month, day, hour, minute, second, int(fraction[:6].ljust(6, "0")), _parse_zone(zone))


def _parse_zone(text: str) -> tzinfo | None:
    if offset := OFFSET_PATTERN.fullmatch(text):
        return timezone(int(f"{offset[1]}1") * timedelta(hours=int(offset[2]), minutes=int(offset[3] or 0)))
    if text.upper() in {"Z", "UTC", "GMT"}:
        return UTC
    return ZoneInfo("Asia/Shanghai" if text == "北京时间" else text) if text else None


def _build_usage_error(text: str, what: Text) -> WrongUsage:
    return WrongUsage(
        what, code="restore-time-invalid", where=f"--at {text}", fix=Text(f"for example {EXAMPLES}", f"例如 {EXAMPLES}")
    )
