"""Computes the round-trip times between sites from the declared link latencies."""

from collections.abc import Collection, Iterable
from itertools import combinations, product

from govcloud.errors import InputInvalid
from govcloud.text import Text
from topology.model import Cloud, Link

SitePair = frozenset[str]


def round_trips(cloud: Cloud) -> dict[SitePair, float]:
    """Return the round-trip time in milliseconds for each pair of sites that can reach each other."""
    return round_trips_over(cloud.sites, cloud.links)


def round_trips_over(sites: Collection[str], links: Collection[Link]) -> dict[SitePair, float]:
    """Return the round-trip times between `sites`, using only `links`.

    The fastest route counts: a direct link, or a path through other sites whose links all have `transit`.
    """
    found = _direct_round_trips(links, transit_only=False)
    through = _direct_round_trips(links, transit_only=True)
    for middle, one, other in product(sites, sites, sites):
        first, second = through.get(frozenset({one, middle})), through.get(frozenset({middle, other}))
        if one != other and middle not in {one, other} and first is not None and second is not None:
            pair = frozenset({one, other})
            through[pair] = min(first + second, through.get(pair, first + second))
    for pair, milliseconds in through.items():
        found[pair] = min(milliseconds, found.get(pair, milliseconds))
    return found


def longest_round_trip(cloud: Cloud, sites: Iterable[str], where: str) -> float:
    """Return the longest round-trip time in milliseconds between any two of `sites`; 0 for a single site.

    Raises InputInvalid when two of them cannot reach each other.
    """
    known = round_trips(cloud)
    longest = 0.0
    for one, other in combinations(dict.fromkeys(sites), 2):
        milliseconds = known.get(frozenset({one, other}))
        if milliseconds is None:
            raise _no_link_error(one, other, where)
        longest = max(longest, milliseconds)
    return longest


def _direct_round_trips(links: Iterable[Link], *, transit_only: bool) -> dict[SitePair, float]:
    found: dict[SitePair, float] = {}
    for link in links:
        if link.transit or not transit_only:
            pair = frozenset(link.between)
            found[pair] = min(2 * link.latency_ms, found.get(pair, float("inf")))
    return found


def _no_link_error(one: str, other: str, where: str) -> InputInvalid:
    return InputInvalid(
        Text(f"no link connects the cluster's members at {one} and {other}", f"{one} 与 {other} 的成员之间没有线路"),
        code="sites-not-linked",
        where=where,
        fix=Text(
            f"declare a link between {one} and {other}, or connect them through links with `transit`",
            f"请声明 {one} 与 {other} 之间的线路，或带 transit 的中转线路",
        ),
    )
