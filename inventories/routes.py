"""Lists the department subnets and the next hop of each, for the network team's routing tables."""

from collections.abc import Callable, Mapping
from dataclasses import dataclass
from ipaddress import IPv4Network
from typing import Any

from govcloud.errors import GovcloudError
from govcloud.text import Text
from inventories.loading import stack_output_reader
from stacks import names
from stacks.budget import site_timeouts
from stacks.rollout.workspace import Workspace
from stacks.sites import query_sites
from topology.addressing.addresses import AddressPlan
from topology.derived.application_traffic import department_zones
from topology.model import Cloud


@dataclass(frozen=True)
class DepartmentSubnet:
    """The subnet of one department in one zone of a site."""

    site: str
    zone: str
    department: str
    cidr: IPv4Network


def list_department_subnets(cloud: Cloud, addresses: AddressPlan) -> tuple[DepartmentSubnet, ...]:
    """Return all department subnets in topology order: by site, department and zone."""
    return tuple(
        DepartmentSubnet(site, zone, department, addresses.subnet(zone, site, department))
        for site in cloud.sites
        for department in cloud.departments
        if site in cloud.sites_of(department)
        for zone in department_zones(cloud, department)
    )


@dataclass(frozen=True)
class SubnetRoute:
    """The route to one subnet; `next_hop` is the external address of the department's router, None if unknown."""

    subnet: DepartmentSubnet
    built: bool
    next_hop: str | None


@dataclass(frozen=True)
class RoutesReport:
    """The routes for a network team to configure; `messages` has the errors of sites that could not be queried."""

    cloud: str
    routes: tuple[SubnetRoute, ...]
    messages: tuple[GovcloudError, ...] = ()

    @property
    def exit_code(self) -> int:
        """The command's exit code: 0, or the highest exit code among the errors of sites that could not be queried."""
        return max((error.exit_code for error in self.messages), default=0)

    def document(self) -> dict[str, Any]:
        routes = [
            {
                "site": route.subnet.site,
                "department": route.subnet.department,
                "zone": route.subnet.zone,
                "subnet": str(route.subnet.cidr),
                "next_hop": route.next_hop,
                "built": route.built,
            }
            for route in self.routes
        ]
        return {"ok": self.exit_code == 0, "exit_code": self.exit_code, "cloud": self.cloud, "routes": routes}


QuerySites = Callable[..., Mapping[str, Any]]
"""A function that queries several sites, like `stacks.sites.query_sites`."""


def list_routes(
    workspace: Workspace,
    environ: Mapping[str, str],
    note: Callable[[Text], None],
    query_sites: QuerySites = query_sites,
) -> RoutesReport:
    """Return the routes to the department subnets of the selected sites. Only reads from Neutron."""
    cloud = workspace.cloud
    subnets = [
        subnet for subnet in list_department_subnets(cloud, workspace.addresses) if subnet.site in workspace.sites
    ]
    outputs = stack_output_reader(workspace.home, workspace.folder, environ, note)
    stacks = {
        (site, department): outputs(names.stack_name(cloud.name, site, names.department_shard(department)))
        for site, department in dict.fromkeys((subnet.site, subnet.department) for subnet in subnets)
    }
    networks = {subnet: _network_ids(stacks[subnet.site, subnet.department], subnet.zone) for subnet in subnets}
    deployed_sites = dict.fromkeys(subnet.site for subnet, network in networks.items() if network)
    responses = (
        query_sites(workspace.entries(deployed_sites), _read_router_addresses, site_timeouts(cloud))
        if deployed_sites
        else {}
    )
    hops = {site: answer for site, answer in responses.items() if not isinstance(answer, GovcloudError)}
    router_addresses = (
        SubnetRoute(subnet, bool(network), hops.get(subnet.site, {}).get(network.get("router")))
        for subnet, network in networks.items()
    )
    return RoutesReport(
        cloud.name,
        tuple(router_addresses),
        tuple(answer for answer in responses.values() if isinstance(answer, GovcloudError)),
    )


def _network_ids(outputs: Mapping[str, Any], zone: str) -> Mapping[str, Any]:
    """Return the resource ids of a department's network in a zone; empty if it is not deployed."""
    network: Mapping[str, Any] = (outputs.get("networks") or {}).get(zone) or {}
    return network


def _read_router_addresses(_: str, connection: Any) -> dict[str, str]:
    """Return the external IPv4 address of each router, by router id."""
    addresses = {}
    for router in connection.network.routers():
        fixed = (router.external_gateway_info or {}).get("external_fixed_ips") or ()
        address = next(
            (str(fixed_ip["ip_address"]) for fixed_ip in fixed if ":" not in str(fixed_ip["ip_address"])), None
        )
        if address:
            addresses[str(router.id)] = address
    return addresses
