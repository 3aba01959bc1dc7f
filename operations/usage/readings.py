"""Derives the billable usage between two readings. If the records are ambiguous, the smaller amount is billed.

A reading is a snapshot of the resources of one source. A source is a site's servers, volumes or floating IPs, or one
database or S3 account. A meter is a billed quantity, such as `vcpu_hour`.

A server's time is not billed, and gets the caveat `server-history`, if it was resized twice between two readings or
before its first one, if it is in ERROR with an unknown power state, or if Nova has archived it.

Times are Unix seconds. Amounts are keyed by meter: MiB for memory and storage, and a count for vCPUs and floating IPs.
"""

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from typing import Literal, NamedTuple

MAX_GAP_S = 2 * 3600
"""If two readings are further apart than this, the bill warns that usage between them may be missing."""
MIB_PER_GIB = 1024
BYTES_PER_MIB = 1024**2
Amounts = Mapping[str, int]
CaveatKind = Literal["before-readings", "unmeasured", "gap", "server-history", "unread", "unpriced"]


@dataclass(frozen=True)
class MeteredResource:
    """A billable server, volume, floating IP, database or S3 account at the time of one usage reading.

    `department` is the permanent name, which a rename does not change. `site` is empty for databases and S3 accounts,
    which are replicated across sites. Only servers have addresses. The field names are part of the usage file's format.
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
    """A snapshot of the billable resources of one source, such as a site's volumes, by resource ID.

    Only a reading of servers has `events`: each server's starts, stops and resizes since the previous reading.
    `caveats` has a kind and a subject for each department or server that could not be measured.
    """

    at: int
    resources: Mapping[str, MeteredResource]
    events: Mapping[str, Sequence[ServerEvent]] | None = None
    caveats: Sequence[tuple[CaveatKind, str]] = ()


class UsageSpan(NamedTuple):
    """A period in which a resource used a constant amount of one billed quantity (`meter`), such as 4 vCPUs."""

    resource: str
    department: str
    site: str
    meter: str
    amount: int
    start: int
    end: int


class Caveat(NamedTuple):
    """A warning on a bill that some usage in a period may be unbilled. docs/how-to/usage.md explains each `kind`.

    `subject` names the affected server or usage source, and is empty if the whole cloud is affected.
    """

    kind: CaveatKind
    subject: str
    start: int
    end: int


def build_load_key(server_id: str, server: MeteredResource) -> str:
    """Return the key under which a server's CPU and memory load is stored.

    The key includes the server's size, because load measured before a resize may have been limited by the old size.
    """
    return f"{server_id}/{server.amounts['vcpu_hour']}/{server.amounts['ram_gb_hour']}"


def derive_usage(source: str, previous: UsageReading, current: UsageReading) -> Iterator[UsageSpan | Caveat]:
    """Yield the usage between two consecutive readings of a source, and a caveat for each period that is uncertain."""
    if current.at - previous.at > MAX_GAP_S:
        yield Caveat("gap", source, previous.at, current.at)
    yield from (Caveat(kind, subject, previous.at, current.at) for kind, subject in current.caveats)
    for key, new in current.resources.items():
        old = previous.resources.get(key)
        start = previous.at if old else min(max(previous.at, new.created), current.at)
        if current.events is None:
            periods: list[tuple[int, int, Amounts | None]] = [(start, current.at, _select_smaller(old or new, new))]
        else:
            periods = list(_replay_events(old, new, current.events.get(key, ()), start, current.at))
        for begin, end, amounts in (period for period in periods if period[0] < period[1]):
            if amounts is None:
                yield Caveat("server-history", name_server(new), begin, end)
            for meter, amount in (amounts or {}).items():
                yield UsageSpan(key, new.department, new.site, meter, amount, begin, end)
    for key, old in previous.resources.items():
        if current.events is not None and key not in current.resources and old.is_running:
            yield Caveat("server-history", name_server(old), previous.at, current.at)


def name_server(server: MeteredResource) -> str:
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
