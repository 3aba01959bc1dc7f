"""Shows times in one time zone, which is always named.

Sentences are composed and stored with times in UTC, because journals, reports and signed plans must read the same on
every machine. `localize_times` converts them when a sentence is shown.
"""

from __future__ import annotations

import re
from collections.abc import Callable
from contextlib import suppress
from datetime import UTC, datetime, tzinfo
from zoneinfo import ZoneInfo

_UTC_TIME = re.compile(r"(?<!\d)(\d{4}-\d\d-\d\d \d\d:\d\d:\d\d) UTC(?![+-]\d)")


def format_time(at: datetime | str, zone: tzinfo | None = UTC) -> str:
    """Format a time as `2026-03-01 14:05:00 UTC+08:00`, which `restore --at` accepts. None is this machine's zone.

    Stored text that is not an ISO 8601 time is returned as it is.
    """
    try:
        local = (datetime.fromisoformat(at) if isinstance(at, str) else at).astimezone(zone)
    except (ValueError, OverflowError):
        return str(at)
    return f"{local:%Y-%m-%d %H:%M:%S} {format_offset(local)}"


def format_offset(local: datetime) -> str:
    offset = f"{local:%z}"
    return f"UTC{offset[:3]}:{offset[3:5]}" if local.utcoffset() else "UTC"


def localize_times(text: str, find_zone: Callable[[], tzinfo | None]) -> str:
    """Convert the times that `format_time` wrote in UTC. `find_zone` is called only if the text has one."""

    def convert(found: re.Match[str]) -> str:
        with suppress(ValueError):  # a user's text may only look like a time
            return format_time(datetime.fromisoformat(f"{found[1]}Z"), find_zone())
        return found[0]

    return _UTC_TIME.sub(convert, text)


def name_time_zone(declared: str | None) -> str:
    """Return the time zone for a journal to record: the cloud's, or else this machine's present offset."""
    return declared or format_offset(datetime.now().astimezone())


def parse_time_zone(name: str | None) -> tzinfo:
    """Return the zone that `name_time_zone` named, or UTC if there is no name or this machine does not know it."""
    with suppress(ValueError):
        return datetime.strptime(name or "", "UTC%z").tzinfo or UTC
    with suppress(KeyError, ValueError, OSError):
        return ZoneInfo(name or "UTC")
    return UTC
