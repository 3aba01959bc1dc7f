"""The rows of the dashboard's outage panel, and the lengths of time that the page shows."""

from __future__ import annotations

from collections.abc import Iterable
from datetime import timedelta
from typing import TYPE_CHECKING, NamedTuple

from govcloud.text import Text, abbreviate_names

if TYPE_CHECKING:
    from operations.live.outages import Outage

_UNITS = (
    (86_400, Text("d", "天")),
    (3600, Text("h", "小时")),
    (60, Text("min", "分钟")),
    (1, Text("s", "秒")),
)


class OutageRow(NamedTuple):
    """The databases or applications whose outages differ only in their names."""

    names: Text
    outage: Outage

    @property
    def duration(self) -> Text:
        one = self.outage
        low = format_span(one.observed_at - one.since)
        if one.served_at is None:
            return Text(f"at least {low.en}", f"至少 {low.zh}")
        high = format_span(one.observed_at - one.served_at + timedelta(seconds=1))
        return low if low == high else Text(f"{low.en} to {high.en}", f"{low.zh}至 {high.zh}")


def group_outages(outages: Iterable[Outage]) -> list[OutageRow]:
    """Return the rows, with the confirmed outages first."""
    groups: dict[Outage, list[str]] = {}
    for one in sorted(outages, key=lambda one: not one.is_confirmed):
        groups.setdefault(one._replace(name=""), []).append(one.name)
    return [OutageRow(abbreviate_names(names, 3), outage) for outage, names in groups.items()]


def format_span(span: timedelta, unit_count: int = 2) -> Text:
    """Return a length of time in its largest units, rounded down."""
    left = max(0, int(span.total_seconds()))
    parts: list[Text] = []
    for size, unit in _UNITS:
        count, left = divmod(left, size)
        if count or parts or size == 1:
            parts.append(Text(f"{count} {unit.en}", f"{count} {unit.zh}"))
    return Text(*map(" ".join, zip(*parts[:unit_count], strict=True)))
