"""Address allocation for labs.

Each lab has a slot: one /24 of the benchmarking range (RFC 2544) and 64 addresses of its cloud's management range.
Both are split into /30 point-to-point links.
"""

import hashlib
from collections.abc import Collection
from ipaddress import IPv4Address, IPv4Interface, IPv4Network
from typing import NamedTuple

from topology.model import Cloud

BENCHMARK_RANGE = IPv4Network("198.18.0.0/15")
SLOT_COUNT = 2 ** (24 - BENCHMARK_RANGE.prefixlen)
SITES_PER_LAB = 8
MANAGEMENT_BLOCK_SIZE = 64
"""Number of addresses that one lab uses in its cloud's management range."""
_SEAT_LINK_OFFSET = 8
_EDGE_LINK_OFFSET = 16


class LinkAddresses(NamedTuple):
    """The addresses of a point-to-point link of a site; `inside` is the end nearer to the site's control plane."""

    outside: IPv4Interface
    inside: IPv4Interface


class MachineRoute(NamedTuple):
    """A route of the lab machine; `is_direct` means that the network is directly connected, with no gateway."""

    network: IPv4Network
    device: str
    is_direct: bool


def slot_network(slot: int) -> IPv4Network:
    """Return the /24 of 198.18.0.0/15 that belongs to a slot (the number of one lab's address allocation)."""
    return IPv4Network((int(BENCHMARK_RANGE.network_address) + slot * 256, 24))


def site_link(slot: int, index: int) -> LinkAddresses:
    """Return the addresses of the link from the lab machine to the control plane of site number `index`."""
    return _link_addresses(slot_network(slot), index)


def edge_link(slot: int, index: int) -> LinkAddresses:
    """Return the addresses of the link between a site's edge router and its control plane."""
    return _link_addresses(slot_network(slot), index + _EDGE_LINK_OFFSET)


def management_block(management: IPv4Network, slot: int) -> IPv4Network:
    """Return one lab's 64 addresses of the cloud's management range.

    `slot` is the number of the lab's address allocation. It wraps around if the range has too few blocks.
    """
    blocks = max(1, management.num_addresses // MANAGEMENT_BLOCK_SIZE)
    return IPv4Network((int(management.network_address) + slot % blocks * MANAGEMENT_BLOCK_SIZE, 26))


def operator_link(management: IPv4Network, slot: int, index: int) -> LinkAddresses:
    """Return the addresses of the link from the lab machine to a site's edge router."""
    return _link_addresses(management_block(management, slot), index)


def seat_link(management: IPv4Network, slot: int, index: int) -> LinkAddresses:
    """Return the addresses of the link between a site's operator workstation and its edge router."""
    return _link_addresses(management_block(management, slot), index + _SEAT_LINK_OFFSET)


def _link_addresses(block: IPv4Network, index: int) -> LinkAddresses:
    base = int(block.network_address) + 4 * index
    return LinkAddresses(*(IPv4Interface((IPv4Address(base + host), 30)) for host in (1, 2)))


def choose_slot(
    cloud: str, management: IPv4Network, taken: Collection[IPv4Network], wanted: int | None = None
) -> int | None:
    """Choose the number of the address block (slot) for a lab: `wanted` if it is free, else another; None if none is.

    The search starts at a hash of the cloud's name, so a cloud normally keeps its slot. A route that covers the whole
    management range, such as one to a corporate network, does not count as using a slot.
    """
    start = int.from_bytes(hashlib.sha256(cloud.encode()).digest()[:4])
    order = [] if wanted is None else [wanted]
    order += [(start + step) % SLOT_COUNT for step in range(SLOT_COUNT)]
    narrow = [net for net in taken if not management.subnet_of(net)]

    def free(slot: int) -> bool:
        block = management_block(management, slot)
        return not any(slot_network(slot).overlaps(net) for net in taken) and not any(map(block.overlaps, narrow))

    return next(filter(free, order), None)


def number_sites(names: Collection[str], known: dict[str, int]) -> dict[str, int]:
    """Return an index for every site name; a site keeps its `known` index when other sites are added or removed."""
    kept = {name: known[name] for name in names if name in known}
    unused = (index for index in range(SITES_PER_LAB) if index not in kept.values())
    # A site that has left the topology keeps its interfaces until `lab down`, so its index is taken last.
    free = iter(sorted(unused, key=lambda index: index in known.values()))
    return {name: kept[name] if name in kept else next(free) for name in names}


def find_address_conflicts(cloud: Cloud, routes: Collection[MachineRoute]) -> tuple[str, ...]:
    """Return the conflicts between the machine's routes and the cloud's address ranges, as language-neutral strings.

    A zone conflicts with a directly connected network that overlaps it, and with any route to a part of it. A wider
    route, such as one to a whole corporate network, is no conflict because the lab's routes are more specific.
    """
    zones = [(name, net) for name in cloud.zones for net in cloud.ranges_of(name)]
    found = [
        f"{route.network} ({route.device}) / {name} {cidr}"
        for route in routes
        for name, cidr in zones
        if route.network.subnet_of(cidr) or (route.is_direct and route.network.overlaps(cidr))
    ]
    found += [
        f"{route.network} ({route.device}) / management {cloud.management}"
        for route in routes
        if route.is_direct and cloud.management.subnet_of(route.network)
    ]
    return tuple(dict.fromkeys(found))
