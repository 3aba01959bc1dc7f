"""Groups a service's servers by site and role, the units in which host failures are modelled."""

from collections.abc import Mapping
from typing import NamedTuple

from topology.failure_model.failure_state import Placement, ServerSlot
from topology.failure_model.services import FailureModel, ServerPoolModel
from topology.model import Cloud, Service, SiteRole


class HostGroup(NamedTuple):
    """The interchangeable servers of one service or application at one site: `size` servers, numbered from `first`.

    `service` is the name of the service or application. It is empty for a self-managed application that no other
    application needs, because the failure of its servers affects nothing else.
    """

    service: str
    site: str
    first: int
    size: int
    is_self_managed: bool = False


def get_placement(cloud: Cloud, service: Service, *roles: SiteRole) -> Placement:
    """Return a service's number of servers at each site that has one of the given roles."""
    placement = service.placement
    return tuple((s, placement[s]) for s, site in cloud.sites.items() if placement.get(s) and site.role in roles)


def get_full_placement(cloud: Cloud, name: str) -> Placement:
    """Return how many servers a service has at each site."""
    return get_placement(cloud, cloud.services[name], *SiteRole)


def group_hosts(role: str, service: str, at: Placement) -> dict[ServerSlot, HostGroup]:
    """Return a service's host groups by role and site."""
    return {ServerSlot(role, site): HostGroup(service, site, 1, count) for site, count in at}


def build_default_model(cloud: Cloud, name: str) -> tuple[FailureModel, Mapping[ServerSlot, HostGroup]]:
    """Return the default failure model: the service is available while any one server is up."""
    at = get_full_placement(cloud, name)
    return ServerPoolModel(at), group_hosts("server", name, at)
