"""Formats lengths of time."""

from datetime import timedelta

from govcloud.text import Text

_UNITS = ((86400, Text("d", "天")), (3600, Text("h", "小时")), (60, Text("min", "分钟")), (1, Text("s", "秒")))


def format_duration(seconds: float) -> str:
    """Return a measured time for the terminal, as `42s`, `3m05s`, `1h02m` or `2d07h`."""
    (count, unit), *smaller = _split(round(seconds))[:2]
    return f"{count}{unit.en[0]}" + "".join(f"{rest:02d}{name.en[0]}" for rest, name in smaller)


def format_span(span: timedelta, unit_count: int = 2) -> Text:
    """Return a measured time for a page, as `1 h 2 min`, rounded down."""
    parts = _split(int(span.total_seconds()))[:unit_count]
    en = " ".join(f"{count} {unit.en}" for count, unit in parts)
    return Text(en, " ".join(f"{count} {unit.zh}" for count, unit in parts))


def format_limit(seconds: float) -> Text:
    """Return a declared time exactly, in the largest unit that divides it."""
    size, unit = next((pair for pair in _UNITS if seconds and seconds % pair[0] == 0), _UNITS[-1])
    return Text(f"{seconds / size:g} {unit.en}", f"{seconds / size:g} {unit.zh}")


def _split(seconds: int) -> list[tuple[int, Text]]:
    """Return the count of each unit, starting with the largest that is not zero. A negative time counts as zero."""
    left, parts = max(0, seconds), list[tuple[int, Text]]()
    for size, unit in _UNITS:
        count, left = divmod(left, size)
        if count or parts or size == 1:
            parts.append((count, unit))
    return parts
