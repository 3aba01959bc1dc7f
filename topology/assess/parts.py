"""The components that can fail: sites, cities, power feeds, WAN links, and ducts and carriers shared by links."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import dataclass
from enum import StrEnum

from topology.derived.links import link_names
from topology.model import Cloud, Link

Names = frozenset[str]


class PartKind(StrEnum):
    SITE = "site"
    CITY = "city"
    FEED = "feed"
    LINE = "line"
    DUCT = "duct"
    CARRIER = "carrier"
    HOST = "host"


@dataclass(frozen=True)
class Part:
    """A component that can fail."""

    kind: PartKind
    name: str


@dataclass(frozen=True)
class Effect:
    """The sites and links that a failure takes down. `parts` lists all components whose failure has this effect."""

    sites: Names
    lines: Names
    parts: tuple[Part, ...] = ()


def effects_of(cloud: Cloud) -> tuple[Effect, ...]:
    """Return the distinct effects of all site and link failures. A site fails if any one of its power feeds does."""
    found: dict[tuple[Names, Names], list[Part]] = {}
    for part, sites in _of_sites(cloud):
        found.setdefault((sites, frozenset()), []).append(part)
    for part, lines in _of_lines(link_names(cloud)):
        found.setdefault((frozenset(), lines), []).append(part)
    return tuple(Effect(sites, lines, tuple(parts)) for (sites, lines), parts in found.items())


def _of_sites(cloud: Cloud) -> Iterator[tuple[Part, Names]]:
    sites = cloud.sites.items()
    yield from ((Part(PartKind.SITE, name), frozenset({name})) for name in cloud.sites)
    for feed in dict.fromkeys(feed for site in cloud.sites.values() for feed in site.power):
        yield Part(PartKind.FEED, feed), frozenset(name for name, site in sites if feed in site.power)
    for city in dict.fromkeys(site.city for site in cloud.sites.values()):
        yield Part(PartKind.CITY, city), frozenset(name for name, site in sites if site.city == city)


def _of_lines(lines: dict[str, Link]) -> Iterator[tuple[Part, Names]]:
    yield from ((Part(PartKind.LINE, name), frozenset({name})) for name in lines)
    for duct in dict.fromkeys(line.duct for line in lines.values() if line.duct):
        yield Part(PartKind.DUCT, duct), frozenset(name for name, line in lines.items() if line.duct == duct)
    for carrier in dict.fromkeys(line.carrier for line in lines.values()):
        yield Part(PartKind.CARRIER, carrier), frozenset(n for n, line in lines.items() if line.carrier == carrier)
