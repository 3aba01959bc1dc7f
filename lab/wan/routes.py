"""Computes the routes of every site's edge router from the links that are up. No I/O."""

from __future__ import annotations

from collections.abc import Collection, Iterator, Mapping, Sequence
from typing import Literal, NamedTuple

Table = Literal["own", "transit"]


class Way(NamedTuple):
    """A link that is up, with its current latency."""

    line: str
    ends: tuple[str, str]
    latency_ms: float
    transit: bool

    def beyond(self, site: str) -> str:
        """Return the site at the other end."""
        return self.ends[1] if self.ends[0] == site else self.ends[0]


class Route(NamedTuple):
    """A route at one site: `own` routes are for packets that originate there, `transit` routes for forwarded ones.

    A route without a link drops packets silently, like a cut cable.
    """

    table: Table
    prefix: str
    line: str | None


class Cost(NamedTuple):
    latency_ms: float
    hops: int


def route(ways: Sequence[Way], announced: Mapping[str, Collection[str]]) -> dict[str, tuple[Route, ...]]:
    """Return each site's routes to the prefixes that the other sites announce.

    A site's own packets take the fastest path: either one link of any kind, or several transit links. Forwarded packets
    continue only over transit links, even if the site has a faster private link, so every hop gets closer to the
    destination and there are no routing loops. A prefix announced by two sites is routed to the first, and a site never
    forwards a prefix that it announces itself.
    """
    costs = {site: _transit_costs(ways, site) for site in announced}
    owners: dict[str, str] = {}
    for site, prefixes in announced.items():
        for prefix in prefixes:
            owners.setdefault(prefix, site)
    return {site: tuple(_routes_of(site, ways, costs, owners, announced[site])) for site in announced}


def _routes_of(
    site: str,
    ways: Sequence[Way],
    costs: Mapping[str, Mapping[str, Cost]],
    owners: Mapping[str, str],
    mine: Collection[str],
) -> Iterator[Route]:
    at = [way for way in ways if site in way.ends]
    for prefix, owner in owners.items():
        if owner != site and prefix not in mine:
            yield Route("own", prefix, _best(site, owner, at, costs[owner], direct=True))
            yield Route("transit", prefix, _best(site, owner, at, costs[owner], direct=False))


def _best(site: str, end: str, at: Sequence[Way], costs: Mapping[str, Cost], *, direct: bool) -> str | None:
    """Return the first link on the cheapest path from `site` to `end`, or None if there is no path."""
    found = []
    for way in at:
        beyond = way.beyond(site)
        if way.transit and beyond in costs:
            found.append((_longer(costs[beyond], way), way.line))
        elif direct and beyond == end:
            found.append((Cost(way.latency_ms, 1), way.line))
    return min(found)[1] if found else None


def _transit_costs(ways: Sequence[Way], end: str) -> dict[str, Cost]:
    """Return the cost of reaching `end` over transit links from each site that can reach it."""
    costs, open_sites = {end: Cost(0.0, 0)}, {end}
    while open_sites:
        reached = {}
        for site in open_sites:
            for way in ways:
                if way.transit and site in way.ends:
                    beyond, cost = way.beyond(site), _longer(costs[site], way)
                    if beyond not in costs or cost < costs[beyond]:
                        costs[beyond] = reached[beyond] = cost
        open_sites = set(reached)
    return costs


def _longer(cost: Cost, way: Way) -> Cost:
    return Cost(cost.latency_ms + way.latency_ms, cost.hops + 1)
