"""The rows of the dashboard's outage panel."""

from collections.abc import Iterable
from datetime import timedelta
from typing import TYPE_CHECKING, NamedTuple

from govcloud.durations import format_span
from govcloud.text import Text, abbreviate_names

if TYPE_CHECKING:
    from operations.live.outages import Outage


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
