"""Applies a cloud's time zone to times and to systemd calendar expressions."""

from datetime import datetime
from zoneinfo import ZoneInfo

from topology.model import Cloud


def find_time_zone(name: str) -> ZoneInfo | None:
    try:
        return ZoneInfo(name)
    except KeyError, ValueError, OSError:
        return None


def has_time_zone(calendar: str) -> bool:
    return find_time_zone(calendar.rstrip().rpartition(" ")[2]) is not None


def add_time_zone(cloud: Cloud, calendar: str) -> str:
    """Append the cloud's time zone to a calendar expression, unless it already has one."""
    return f"{calendar.rstrip()} {cloud.time_zone}" if cloud.time_zone and not has_time_zone(calendar) else calendar


def drill_calendars(cloud: Cloud) -> dict[str, str]:
    """Return each scheduled drill's systemd calendar expression, with the cloud's time zone added, by drill name."""
    return {name: add_time_zone(cloud, drill.schedule) for name, drill in cloud.drills.items() if drill.schedule}


def get_cloud_zone(cloud: Cloud) -> ZoneInfo | None:
    """Return the cloud's time zone, or None for this machine's if the cloud has none."""
    return ZoneInfo(cloud.time_zone) if cloud.time_zone else None


def to_local_time(cloud: Cloud, time: datetime) -> datetime:
    """Convert a time to the cloud's time zone, or to this machine's if the cloud has none."""
    return time.astimezone(get_cloud_zone(cloud))
