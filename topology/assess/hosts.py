"""The servers of a service, by site and by what they do: what a failure takes of it."""

from __future__ import annotations

from collections.abc import Mapping
from typing import NamedTuple

from topology.assess.damage import Placement, Post
from topology.assess.shapes import Servers, Shape
from topology.derived.hostnames import server_name
from topology.model import Cloud, Service, SiteRole


class Hosts(NamedTuple):
    """Servers that can stand for each other: `service` is empty for those of an application.

    The first of them has `first` as its number.
    """

    service: str
    site: str
    first: int
    size: int

    @property
    def names(self) -> tuple[str, ...]:
        """Return the names of a service's servers; an application's are named after it."""
        numbers = range(self.first, self.first + self.size)
        return tuple(server_name(f"{self.service}-{self.site}", number) for number in numbers)


def placed(cloud: Cloud, service: Service, *roles: SiteRole) -> Placement:
    """Return how many servers a service has at each site of some roles."""
    placement = service.placement
    return tuple((s, placement[s]) for s, site in cloud.sites.items() if placement.get(s) and site.role in roles)


def everywhere(cloud: Cloud, name: str) -> Placement:
    """Return how many servers a service has at each site."""
    return placed(cloud, cloud.services[name], *SiteRole)


def posts(role: str, service: str, at: Placement) -> dict[Post, Hosts]:
    """Return the servers of a service by what they do."""
    return {Post(role, site): Hosts(service, site, 1, count) for site, count in at}


def servers(cloud: Cloud, name: str) -> tuple[Shape, Mapping[Post, Hosts]]:
    """Return what goes on as long as one server is left."""
    at = everywhere(cloud, name)
    return Servers(at), posts("server", name, at)
