"""The address plan: derives a subnet per zone, site and department from the topology and its address ledger.

The ledger is the file that records earlier address assignments, so that they stay stable.
"""

from collections.abc import Collection, Mapping
from dataclasses import dataclass, field, replace
from ipaddress import IPv4Address, IPv4Network

from govcloud.errors import TopologyInvalid
from topology.addressing.server_slots import SlotLayout, assign_slots, servers_by_subnet
from topology.addressing.slots import SITE_BITS, ZONE_SLOT, AddressLedger, assign_numbers, find_allocation_errors
from topology.model import Cloud, External, Zone

FIXED_HOSTS = 9


@dataclass(frozen=True)
class AddressRange:
    """An inclusive range of host addresses."""

    first: IPv4Address
    last: IPv4Address

    def __len__(self) -> int:
        return int(self.last) - int(self.first) + 1


def gateway_address(subnet: IPv4Network) -> IPv4Address:
    """Return the gateway address of a subnet: its first host address."""
    return subnet.network_address + 1


def fixed_range(subnet: IPv4Network) -> AddressRange:
    """Return the addresses after the gateway that are reserved for fixed IP addresses: .2 to .9."""
    return AddressRange(subnet.network_address + 2, subnet.network_address + _count_reserved(subnet))


def allocation_pool(subnet: IPv4Network) -> AddressRange:
    """Return the addresses of a subnet that Neutron may allocate: all host addresses after the first nine.

    A subnet with fewer than 18 host addresses reserves its first half instead.
    """
    return AddressRange(subnet.network_address + _count_reserved(subnet) + 1, subnet.broadcast_address - 1)


def get_slot_layout(subnet: IPv4Network) -> SlotLayout:
    reserved = len(fixed_range(subnet))
    return SlotLayout(reserved, reserved + len(allocation_pool(subnet)))


def edge_gateway(subnet: IPv4Network, external: External) -> IPv4Address:
    """Return an external subnet's gateway: the one declared in the topology, or else the first host address."""
    return external.gateway or gateway_address(subnet)


def edge_pool(subnet: IPv4Network, external: External) -> AddressRange:
    """Return the range from which Neutron allocates floating IPs and router addresses in an external subnet.

    This is the `pool` declared in the topology, or else the default allocation pool. If the gateway lies inside the
    default pool, the larger part before or after the gateway is used.
    """
    if external.pool:
        return AddressRange(external.pool[0], external.pool[-1])
    free, router = allocation_pool(subnet), edge_gateway(subnet, external)
    if not free.first <= router <= free.last:
        return free
    below, above = AddressRange(free.first, router - 1), AddressRange(router + 1, free.last)
    return max(below, above, key=len)


def _count_reserved(subnet: IPv4Network) -> int:
    return min(FIXED_HOSTS, (subnet.num_addresses - 2) // 2)


@dataclass(frozen=True)
class AddressPlan:
    """The subnets of a cloud. Write `ledger`, the record of address assignments, to disk before deploying.

    `provider_ranges` holds the providers' CIDRs by (edge zone, site); None if the topology does not state the CIDR.
    Methods raise KeyError for an unknown name, and ValueError for an edge zone whose range at the site is unknown.
    """

    ledger: AddressLedger
    zones: Mapping[str, Zone] = field(repr=False)
    provider_ranges: Mapping[tuple[str, str], IPv4Network | None] = field(default_factory=dict, repr=False)

    def site_block(self, zone: str, site: str) -> IPv4Network:
        """Return a zone's address block at a site, which is the prefix that other sites route to it."""
        if (zone, site) in self.provider_ranges:
            if (range_ := self.provider_ranges[zone, site]) is None:
                raise ValueError(f"the topology does not state the address range of zone {zone} at {site}")
            return range_
        cidr = self.zones[zone].addresses
        prefix = cidr.prefixlen + SITE_BITS
        return IPv4Network((int(cidr.network_address) + (self.ledger.sites[site] << (32 - prefix)), prefix))

    def subnet(self, zone: str, site: str, department: str) -> IPv4Network:
        """Return a department's subnet in a tenant zone at a site; ValueError for an edge zone."""
        return self._slot(zone, site, self.ledger.departments[department])

    def zone_subnet(self, zone: str, site: str) -> IPv4Network:
        """Return a zone's shared subnet at a site: the subnet that is not assigned to any department.

        In a tenant zone this is the first subnet of the site's address block; in an edge zone it is the whole block.
        """
        if self.zones[zone].kind == "edge":
            return self.site_block(zone, site)
        return self._slot(zone, site, ZONE_SLOT)

    def edge_subnet(self, site: str, zone: str | None = None) -> IPv4Network:
        """Return a site's external subnet in `zone` (default: the first edge zone); KeyError if there is none."""
        edges = self.edge_zones if zone is None else (zone,)
        if not edges or edges[0] not in self.edge_zones:
            raise KeyError(f"no such edge zone: {zone or 'the cloud has none'}")
        return self.site_block(edges[0], site)

    @property
    def edge_zones(self) -> tuple[str, ...]:
        """The names of the edge zones in the order of the file."""
        return tuple(name for name, zone in self.zones.items() if zone.kind == "edge")

    def _slot(self, zone: str, site: str, slot: int) -> IPv4Network:
        if self.zones[zone].kind == "edge":
            raise ValueError(f"zone {zone} is an edge zone and has no department subnets")
        prefix = self.zones[zone].subnet_prefix
        block = self.site_block(zone, site)
        return IPv4Network((int(block.network_address) + (slot << (32 - prefix)), prefix))


def plan_addresses(
    cloud: Cloud, ledger: AddressLedger | None = None, in_use: Collection[IPv4Network] = ()
) -> AddressPlan:
    """Return the cloud's address plan, keeping the earlier address assignments recorded in `ledger`.

    New assignments avoid the ranges `in_use`.

    Raises TopologyInvalid if the zones are too small or the recorded assignments conflict.
    """
    previous = ledger or AddressLedger()
    findings = find_allocation_errors(cloud, previous)
    if findings:
        raise TopologyInvalid(findings)
    given = {
        (zone, name): external.cidr
        for name, site in cloud.sites.items()
        for zone, external in site.external.items()
        if external.cidr or external.network
    }
    return AddressPlan(
        replace(assign_numbers(cloud, previous, in_use), servers=_assign_server_slots(cloud, previous)),
        cloud.zones,
        given,
    )


def _assign_server_slots(cloud: Cloud, held: AddressLedger) -> dict[str, int]:
    found: dict[str, int] = {}
    for (_, zone, _), servers in servers_by_subnet(cloud, held.servers).items():
        if zone in cloud.zones:
            layout = get_slot_layout(IPv4Network((0, cloud.zones[zone].subnet_prefix)))
            found |= assign_slots(servers, layout, held.servers)
    return found
