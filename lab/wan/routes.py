"""Computes the routes of every site's edge router from the links that are up. No I/O."""

from collections.abc import Collection, Iterator, Mapping, Sequence
from typing import Literal, NamedTuple

Table = Literal["own", "transit"]


class ActiveLink(NamedTuple):
    """A link that is up, with its current latency."""

    name: str
    ends: tuple[str, str]
    latency_ms: float
    transit: bool

    def other_end(self, site: str) -> str:
        """Return the site at the opposite end of this link from `site`."""
        return self.ends[1] if self.ends[0] == site else self.ends[0]


class WanRoute(NamedTuple):
    """A route at one site: `own` routes are for packets that originate there, `transit` routes for forwarded ones.

    A route without a link drops packets silently, like a cut cable.
    """

    table: Table
    prefix: str
    link: str | None


class PathCost(NamedTuple):
    latency_ms: float
    hops: int


def compute_routes(
    links: Sequence[ActiveLink], announced: Mapping[str, Collection[str]], moved: Mapping[str, str] | None = None
) -> dict[str, tuple[WanRoute, ...]]:
    """Return each site's routes to the prefixes that the other sites announce.

    A site's own packets take the fastest path: either one link of any kind, or several transit links. Forwarded packets
    continue only over transit links, even if the site has a faster private link, so every hop gets closer to the
    destination and there are no routing loops. A prefix announced by two sites is routed to its site in `moved`, or
    else to the first, and a site never forwards a prefix that it announces itself.
    """
    costs = {site: _transit_costs(links, site) for site in announced}
    owners = dict(moved or {})
    for site, prefixes in announced.items():
        for prefix in prefixes:
            owners.setdefault(prefix, site)
    return {site: tuple(_compute_site_routes(site, links, costs, owners, announced[site])) for site in announced}


def _compute_site_routes(
    site: str,
    links: Sequence[ActiveLink],
    costs: Mapping[str, Mapping[str, PathCost]],
    owners: Mapping[str, str],
    mine: Collection[str],
) -> Iterator[WanRoute]:
    at = [link for link in links if site in link.ends]
    for prefix, owner in owners.items():
        if owner != site and prefix not in mine:
            yield WanRoute("own", prefix, _choose_first_link(site, owner, at, costs[owner], direct=True))
            yield WanRoute("transit", prefix, _choose_first_link(site, owner, at, costs[owner], direct=False))


def _choose_first_link(
    site: str, end: str, at: Sequence[ActiveLink], costs: Mapping[str, PathCost], *, direct: bool
) -> str | None:
    """Return the first link on the cheapest path from `site` to `end`, or None if there is no path."""
    found = []
    for link in at:
        neighbor = link.other_end(site)
        if link.transit and neighbor in costs:
            found.append((_add_hop(costs[neighbor], link), link.name))
        elif direct and neighbor == end:
            found.append((PathCost(link.latency_ms, 1), link.name))
    return min(found)[1] if found else None


def _transit_costs(links: Sequence[ActiveLink], end: str) -> dict[str, PathCost]:
    """Return the cost of reaching `end` over transit links from each site that can reach it."""
    costs, open_sites = {end: PathCost(0.0, 0)}, {end}
    while open_sites:
        reached = {}
        for site in open_sites:
            for link in links:
                if link.transit and site in link.ends:
                    neighbor, cost = link.other_end(site), _add_hop(costs[site], link)
                    if neighbor not in costs or cost < costs[neighbor]:
                        costs[neighbor] = reached[neighbor] = cost
        open_sites = set(reached)
    return costs


def _add_hop(cost: PathCost, link: ActiveLink) -> PathCost:
    return PathCost(cost.latency_ms + link.latency_ms, cost.hops + 1)
