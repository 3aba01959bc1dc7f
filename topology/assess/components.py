"""The components that can fail, such as sites, power feeds, links and hosts, and what their failures disconnect."""

from collections.abc import Iterable, Iterator
from dataclasses import dataclass
from enum import StrEnum

from topology.derived.distances import round_trips_over
from topology.derived.hostnames import server_name
from topology.derived.links import link_names
from topology.failure_model.failure_state import Connectivity
from topology.failure_model.hosts import HostGroup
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


def list_host_names(hosts: HostGroup) -> tuple[str, ...]:
    """Return the host names of a group whose `service` is set."""
    numbers = range(hosts.first, hosts.first + hosts.size)
    if hosts.is_self_managed:  # its servers have the same names at every site
        return tuple(f"{server_name(hosts.service, number)} ({hosts.site})" for number in numbers)
    return tuple(server_name(f"{hosts.service}-{hosts.site}", number) for number in numbers)


class ConnectivityCache:
    """Computes and caches which sites reach each other after failures. Equal results share one Connectivity object."""

    def __init__(self, cloud: Cloud) -> None:
        self._sites = tuple(cloud.sites)
        self._lines = link_names(cloud)
        self._known: dict[object, Connectivity] = {}

    def compute_after(self, *effects: FailureEffect) -> Connectivity:
        """Return the connectivity after the given failures; full connectivity if there are none."""
        failed_sites = frozenset[str]().union(*(effect.sites for effect in effects))
        cut = frozenset[str]().union(*(effect.lines for effect in effects))
        if (failed_sites, cut) not in self._known:
            near = self._compute_reachability([site for site in self._sites if site not in failed_sites], cut)
            # Different sets of failed links that leave the same reachability share one object.
            self._known[failed_sites, cut] = self._known.setdefault(tuple(near.items()), Connectivity(near))
        return self._known[failed_sites, cut]

    def _compute_reachability(self, up: list[str], cut: Iterable[str]) -> dict[str, frozenset[str]]:
        lines = [line for name, line in self._lines.items() if name not in cut and {*line.between} <= {*up}]
        routes = round_trips_over(up, lines)
        return {
            site: frozenset(other for other in up if other == site or frozenset({site, other}) in routes) for site in up
        }
