"""The components that can fail: sites, cities, power feeds, WAN links, and ducts and carriers shared by links."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import dataclass
from enum import StrEnum

from topology.derived.links import link_names
from topology.model import Cloud, Link

Names = frozenset[str]


class ComponentKind(StrEnum):
    SITE = "site"
    CITY = "city"
    FEED = "feed"
    LINE = "line"
    DUCT = "duct"
    CARRIER = "carrier"
    HOST = "host"


@dataclass(frozen=True)
class FailureComponent:
    """A part of the infrastructure that can fail: a site, city, power feed, WAN link, duct, carrier or host."""

    kind: ComponentKind
    name: str


@dataclass(frozen=True)
class FailureEffect:
    """The sites and links that a failure takes down. `parts` lists all components whose failure has this effect."""

    sites: Names
    lines: Names
    parts: tuple[FailureComponent, ...] = ()


def list_failure_effects(cloud: Cloud) -> tuple[FailureEffect, ...]:
    """Return each distinct set of sites or WAN links that the failure of a single component takes down.

    A site goes down if any one of its power feeds fails.
    """
    found: dict[tuple[Names, Names], list[FailureComponent]] = {}
    for part, sites in _list_site_failures(cloud):
        found.setdefault((sites, frozenset()), []).append(part)
    for part, lines in _list_link_failures(link_names(cloud)):
        found.setdefault((frozenset(), lines), []).append(part)
    return tuple(FailureEffect(sites, lines, tuple(parts)) for (sites, lines), parts in found.items())


def _list_site_failures(cloud: Cloud) -> Iterator[tuple[FailureComponent, Names]]:
    sites = cloud.sites.items()
    yield from ((FailureComponent(ComponentKind.SITE, name), frozenset({name})) for name in cloud.sites)
    for feed in dict.fromkeys(feed for site in cloud.sites.values() for feed in site.power):
        yield FailureComponent(ComponentKind.FEED, feed), frozenset(name for name, site in sites if feed in site.power)
    for city in dict.fromkeys(site.city for site in cloud.sites.values()):
        yield FailureComponent(ComponentKind.CITY, city), frozenset(name for name, site in sites if site.city == city)


def _list_link_failures(lines: dict[str, Link]) -> Iterator[tuple[FailureComponent, Names]]:
    yield from ((FailureComponent(ComponentKind.LINE, name), frozenset({name})) for name in lines)
    for duct in dict.fromkeys(line.duct for line in lines.values() if line.duct):
        yield (
            FailureComponent(ComponentKind.DUCT, duct),
            frozenset(name for name, line in lines.items() if line.duct == duct),
        )
    for carrier in dict.fromkeys(line.carrier for line in lines.values()):
        yield (
            FailureComponent(ComponentKind.CARRIER, carrier),
            frozenset(n for n, line in lines.items() if line.carrier == carrier),
        )
