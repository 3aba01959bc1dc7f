"""Determines the Neutron external network of each edge zone (a network zone that provides floating IPs).

At each site, that network either exists already or is created by govcloud.
"""

from collections.abc import Iterable, Mapping

from stacks import names
from stacks.inputs import EdgeNetworkInput, NetworkInput, ProvidedEdge
from topology.addressing.addresses import AddressPlan, edge_gateway, edge_pool
from topology.addressing.server_slots import find_free_slot
from topology.model import Cloud, External

FIRST_VLAN, LAST_VLAN = 100, 3900
"""The VLAN range that a site's physical network `public` must offer. Lower ids are often used by the site itself."""


def edge_vlans(cloud: str, zones: Iterable[str]) -> Mapping[str, int]:
    """Return the VLAN id of each edge zone's external network.

    Two clouds on one OpenStack rarely get the same VLAN id; if they do, the collision is rejected.
    """
    taken: dict[int, str] = {}
    for zone in zones:
        taken[find_free_slot(f"{cloud}/{zone}", LAST_VLAN - FIRST_VLAN + 1, taken)] = zone
    return {zone: FIRST_VLAN + number for number, zone in taken.items()}


def external_networks(
    cloud: Cloud, addresses: AddressPlan, site: str
) -> tuple[tuple[EdgeNetworkInput, ...], tuple[ProvidedEdge, ...]]:
    """Return the external networks to create at a site, and the existing ones to look up."""
    vlans = edge_vlans(cloud.name, addresses.edge_zones)
    given = {zone: cloud.sites[site].external.get(zone, External()) for zone in vlans}
    edges_to_create = tuple(
        EdgeNetworkInput(
            _build_network_input(cloud.name, addresses, site, zone, external),
            external.physical_network,
            None if external.type == "flat" else external.segment or vlans[zone],
        )
        for zone, external in given.items()
        if not external.network
    )
    return edges_to_create, tuple(
        ProvidedEdge(zone, external.network) for zone, external in given.items() if external.network
    )


def edge_network(cloud: Cloud, site: str, zone: str) -> str:
    """Return the name or id of the network that provides an edge zone's floating IPs at a site."""
    external = cloud.sites[site].external.get(zone, External())
    return external.network or names.zone_network(cloud.name, zone)


def _build_network_input(cloud: str, addresses: AddressPlan, site: str, zone: str, external: External) -> NetworkInput:
    subnet = addresses.edge_subnet(site, zone)
    pool = edge_pool(subnet, external)
    name = names.zone_network(cloud, zone)
    return NetworkInput(zone, name, str(subnet), str(edge_gateway(subnet, external)), str(pool.first), str(pool.last))
