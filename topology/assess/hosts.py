"""Groups a service's servers by site and role, the units in which host failures are modelled."""

from __future__ import annotations

from collections.abc import Mapping
from typing import NamedTuple

from topology.assess.damage import Placement, Post
from topology.assess.shapes import Servers, Shape
from topology.derived.hostnames import server_name
from topology.model import Cloud, Service, SiteRole


class Hosts(NamedTuple):
    """A group of interchangeable servers, numbered from `first`. `service` is empty for an application's servers."""

    service: str
    site: str
    first: int
    size: int

    @property
    def names(self) -> tuple[str, ...]:
        """The names of the servers. Valid only for a service: an application's servers are named after it."""
        numbers = range(self.first, self.first + self.size)
        return tuple(server_name(f"{self.service}-{self.site}", number) for number in numbers)


def placed(cloud: Cloud, service: Service, *roles: SiteRole) -> Placement:
    """Return a service's number of servers at each site that has one of the given roles."""
    placement = service.placement
    return tuple((s, placement[s]) for s, site in cloud.sites.items() if placement.get(s) and site.role in roles)


def everywhere(cloud: Cloud, name: str) -> Placement:
    """Return how many servers a service has at each site."""
    return placed(cloud, cloud.services[name], *SiteRole)


def posts(role: str, service: str, at: Placement) -> dict[Post, Hosts]:
    """Return a service's host groups by role and site."""
    return {Post(role, site): Hosts(service, site, 1, count) for site, count in at}


def servers(cloud: Cloud, name: str) -> tuple[Shape, Mapping[Post, Hosts]]:
    """Return the default failure model: the service is available while any one server is up."""
    at = everywhere(cloud, name)
    return Servers(at), posts("server", name, at)
