"""Health rules for the WAN links between sites, as measured by the hosts."""

from collections.abc import Iterator, Mapping
from dataclasses import dataclass
from itertools import combinations
from typing import Any

from govcloud.text import Text
from health.findings import HealthFinding, failed, unknown
from health.probes.exporter import HostReading, RoundTrip, read_host
from health.readings import Readings
from health.service_checks import HealthRule
from inventories.components import Component
from inventories.fleet import Fleet
from topology.model import Link

MAX_MEASUREMENT_AGE_S = 100.0
"""Maximum age of a usable measurement. Hosts measure every 30 seconds, so this allows three missed measurements."""
WINDOW_SECONDS = 10.0
"""The time window, ending at the latest ping, from which the lowest round-trip time is reported."""
SLOW_FACTOR, SLOW_MS = 1.5, 1.0


@dataclass(frozen=True)
class LinkView:
    """The status of the links between two sites.

    `measured_ms` is the lowest recent round-trip time, or None if the latest ping was lost. `age` is the number of
    seconds since the latest ping, or None if no host reported one.
    """

    one: str
    other: str
    links: Mapping[str, float]
    measured_ms: float | None
    age: float | None
    kind: str = "line"
    may_lose: int | None = None
    versions: tuple[str, ...] = ()

    @property
    def name(self) -> str:
        return f"{self.one} - {self.other}"

    @property
    def inferred_link(self) -> str:
        """Return the name of the WAN link that probably carries the traffic; empty if that cannot be inferred.

        This is the link whose declared round-trip time is closest to the measured one.
        """
        if self.measured_ms is None or not self.links or self.is_slow:
            return ""
        return min(self.links, key=lambda name: abs(self.links[name] - (self.measured_ms or 0)))

    @property
    def is_slow(self) -> bool:
        slowest = max(self.links.values(), default=0.0)
        return bool(self.links) and (self.measured_ms or 0) > slowest * SLOW_FACTOR + SLOW_MS

    def summary(self) -> Text:
        if self.measured_ms is None:
            return Text("not measured", "没有测量") if self.age is None else Text("no reply to pings", "ping 没有回应")
        trip = f"{self.measured_ms:.1f} ms"
        by = self.inferred_link or "?"
        return Text(
            f"up, round trip {trip}, over {by} (inferred from latency)", f"连通，往返 {trip}，按时延推断经 {by}"
        )

    def document(self) -> dict[str, Any]:
        return {
            "up": None if self.age is None else self.measured_ms is not None,
            "tried_seconds_ago": None if self.age is None else round(self.age, 1),
            "round_trip_ms": None if self.measured_ms is None else round(self.measured_ms, 3),
            "declared_ms": dict(self.links),
            "carries": self.inferred_link or None,
            "carries_is_inferred_from": "latency",
        }


def list_link_views(fleet: Fleet, readings: Readings, links: Mapping[str, Link]) -> Iterator[LinkView]:
    """Yield the measured WAN status of each pair of sites; `links` are the topology's links by name."""
    for one, other in combinations(fleet.sites, 2):
        trips = [
            trip
            for source, target in ((one, other), (other, one))
            for trip in _list_round_trips(fleet, readings, source, target)
        ]
        last = min(trips, key=lambda trip: trip.age, default=None)
        declared = {name: 2 * link.latency_ms for name, link in links.items() if set(link.between) == {one, other}}
        yield LinkView(one, other, declared, _best_round_trip_ms(trips, last), last.age if last else None)


def _best_round_trip_ms(trips: list[RoundTrip], last: RoundTrip | None) -> float | None:
    """Return the lowest round-trip time (ms) measured around the latest ping, or None if that ping was lost."""
    if last is None or last.seconds is None:
        return None
    near = [trip.seconds for trip in trips if trip.seconds is not None and trip.age <= last.age + WINDOW_SECONDS]
    return 1000 * min(near)


def _list_round_trips(fleet: Fleet, readings: Readings, source: str, target: str) -> Iterator[RoundTrip]:
    """Yield the recent round-trip measurements from the hosts of one site to another site.

    Application hosts are controlled by departments, so they are used only if the site has no other hosts.
    """
    hosts = [host for host in fleet.hosts if host.site == source]
    for host in [host for host in hosts if not host.runs(Component.APPLICATION)] or hosts:
        reading = readings.of(read_host)[host.name]
        if isinstance(reading, HostReading) and target in reading.round_trips:
            trip = reading.round_trips[target]
            if trip.age <= MAX_MEASUREMENT_AGE_S:
                yield trip


def _check_link_up(view: LinkView) -> Iterator[HealthFinding]:
    if view.measured_ms is None and view.age is not None:
        yield failed(
            "",
            "pings between the sites get no reply: the links or one of the sites are down",
            "两中心之间没有回应：线路或其中一个中心中断",
        )
    elif view.age is None:
        yield unknown(
            "", Text("no host reported a recent ping between these sites", "没有主机报告这两个中心之间的近期 ping 结果")
        )


def _check_latency(view: LinkView) -> Iterator[HealthFinding]:
    if view.is_slow:
        declared = ", ".join(f"{name} {trip:g} ms" for name, trip in view.links.items())
        yield failed(
            "",
            f"the round trip of {view.measured_ms:.1f} ms is slower than declared: {declared}",
            f"往返 {view.measured_ms:.1f} 毫秒，声明为：{declared}",
        )


LINK_RULES = (
    HealthRule("S61", Text("Sites reach each other.", "各中心之间连通。"), _check_link_up),
    HealthRule("S62", Text("Link latency is as declared.", "线路时延与声明相符。"), _check_latency),
)
