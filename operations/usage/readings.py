"""Derives what was used between two readings. Where the records leave a doubt, the smaller amount is billed.

Times are Unix seconds. Amounts are by meter: MiB for memory and storage, and a number for vCPUs and addresses.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from typing import Literal, NamedTuple

MAX_GAP_S = 2 * 3600
"""The longest time between two readings that needs no caveat."""
MIB_PER_GIB = 1024
BYTES_PER_MIB = 1024**2
Amounts = Mapping[str, int]


@dataclass(frozen=True)
class MeteredResource:
    """A server, volume, floating IP, database or S3 account as one reading saw it. The fields are a stored format.

    `department` is the permanent name. `site` is empty for replicated data. Only servers have addresses.
    """

    name: str
    department: str
    site: str
    amounts: Amounts
    created: int = 0
    is_running: bool = True
    address: str = ""
    floating_address: str = ""


class ServerEvent(NamedTuple):
    """An action in Nova's log of a server that changes what is billed."""

    at: int
    kind: Literal["start", "stop", "resize"]


@dataclass(frozen=True)
class UsageReading:
    """The resources of one source, such as a site's volumes, by ID. Only a reading of servers has `events`."""

    at: int
    resources: Mapping[str, MeteredResource]
    events: Mapping[str, Sequence[ServerEvent]] | None = None


class UsageSpan(NamedTuple):
    """A period in which a resource used a constant amount of one meter."""

    resource: str
    department: str
    site: str
    meter: str
    amount: int
    start: int
    end: int


class Caveat(NamedTuple):
    """A period in which a source or server may have used more than is billed."""

    kind: Literal["before-readings", "unmeasured", "gap", "server-history", "unread", "unpriced"]
    subject: str
    start: int
    end: int


def build_load_key(server_id: str, server: MeteredResource) -> str:
    """Return the key of a server's load. It includes the size, because a smaller size may have limited the load."""
    return f"{server_id}/{server.amounts['vcpu_hour']}/{server.amounts['ram_gb_hour']}"


def derive_usage(source: str, previous: UsageReading, current: UsageReading) -> Iterator[UsageSpan | Caveat]:
    """Yield the usage between two consecutive readings of a source, and what is unknown about it."""
    if current.at - previous.at > MAX_GAP_S:
        yield Caveat("gap", source, previous.at, current.at)
    for key, new in current.resources.items():
        old = previous.resources.get(key)
        start = previous.at if old else min(max(previous.at, new.created), current.at)
        if current.events is None:
            periods: list[tuple[int, int, Amounts | None]] = [(start, current.at, _select_smaller(old or new, new))]
        else:
            periods = list(_replay_events(old, new, current.events.get(key, ()), start, current.at))
        for begin, end, amounts in (period for period in periods if period[0] < period[1]):
            if amounts is None:
                yield Caveat("server-history", _name_server(new), begin, end)
            for meter, amount in (amounts or {}).items():
                yield UsageSpan(key, new.department, new.site, meter, amount, begin, end)
    for key, old in previous.resources.items():
        if current.events is not None and key not in current.resources and old.is_running:
            yield Caveat("server-history", _name_server(old), previous.at, current.at)


def _name_server(server: MeteredResource) -> str:
    return f"{server.site}/{server.department}/{server.name}"


def _select_smaller(old: MeteredResource, new: MeteredResource) -> Amounts:
    return {meter: min(amount, old.amounts[meter]) for meter, amount in new.amounts.items()}


def _replay_events(
    old: MeteredResource | None, new: MeteredResource, events: Sequence[ServerEvent], start: int, end: int
) -> Iterator[tuple[int, int, Amounts | None]]:
    """Yield the periods in which a server ran, each with its size, or with None if its size or state is unknown.

    Nova logs the time of a resize but not the sizes, so only the sizes that a reading saw are known. `events` are in
    order, and may lie slightly outside the period.
    """
    resizes = [event.at for event in events if event.kind == "resize"]
    resizes = [at for at in resizes if at > start] or resizes  # The previous reading saw the result of earlier ones.

    def find_size(since: int) -> Amounts | None:
        if not resizes:
            return _select_smaller(old or new, new)
        if since >= resizes[-1]:
            return new.amounts
        return old.amounts if old and since < resizes[0] else None

    since, is_running = start, bool(old and old.is_running)
    for event in events:
        at = min(max(event.at, since), end)
        if is_running:
            yield since, at, find_size(since)
        since, is_running = at, is_running if event.kind == "resize" else event.kind == "start"
    if is_running or new.is_running:
        yield since, end, find_size(since) if is_running == new.is_running else None
