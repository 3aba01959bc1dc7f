"""Determines this machine's source address as seen by a site's servers, and whether they allow SSH from it."""

import socket
from collections.abc import Callable, Iterable
from dataclasses import dataclass
from ipaddress import IPv4Address, IPv4Network

from govcloud.text import Text
from inventories.routes import list_department_subnets
from topology.addressing.addresses import AddressPlan
from topology.model import Cloud

DISCARD_PORT = 9
FindSourceAddress = Callable[[IPv4Address], IPv4Address | None]
"""Returns this machine's source address for a destination, or None if there is no route."""


@dataclass(frozen=True)
class SourceAddressCheck:
    """The result of checking whether this machine's source IP address is in a site's `allowed` management networks.

    `is_allowed` is None if that cannot be determined from this machine; `reason` explains the result.
    """

    site: str
    address: IPv4Address | None
    allowed: str
    is_allowed: bool | None
    reason: Text


def find_source_address(destination: IPv4Address) -> IPv4Address | None:
    """Return this machine's source address for a destination. Connecting a UDP socket sends no packet."""
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as sock:
        try:
            sock.connect((str(destination), DISCARD_PORT))
        except OSError:
            return None
        return IPv4Address(sock.getsockname()[0])


def check_source_address(
    cloud: Cloud, addresses: AddressPlan, site: str, find_source: FindSourceAddress = find_source_address
) -> SourceAddressCheck:
    """Check this machine's source address for a site's servers, using its current routing table."""
    jumps = cloud.sites[site].access.jump
    if jumps:
        return evaluate_source_addresses(cloud, site, (), through=jumps[-1])
    try:
        targets = _sample_addresses(cloud, addresses, site)
    except ValueError:
        reason = Text(
            "the topology does not specify the site's floating IP range (sites.*.external.*.cidr)",
            "拓扑未说明该中心的浮动地址网段（sites.*.external.*.cidr）",
        )
        return SourceAddressCheck(site, None, _format_networks(cloud.management_at(site)), None, reason)
    return evaluate_source_addresses(cloud, site, [find_source(target) for target in targets])


def evaluate_source_addresses(
    cloud: Cloud, site: str, sources: Iterable[IPv4Address | None], through: str = ""
) -> SourceAddressCheck:
    """Return whether the operator's source addresses lie in the networks from which a site's servers accept SSH.

    The result describes the first address that is not allowed, if there is one. `through` names a jump host, whose
    source address cannot be checked from this machine.
    """
    networks = cloud.management_at(site)
    allowed = _format_networks(networks)
    if through:
        host = through.partition("@")[2]
        reason = Text(
            f"operators connect through {host}: its source address, as the servers see it, must be in {allowed}",
            f"运维经由 {host} 访问：服务器看到的源地址须在 {allowed} 内",
        )
        return SourceAddressCheck(site, None, allowed, None, reason)
    candidates = tuple(sources)
    if not candidates:
        return SourceAddressCheck(site, None, allowed, None, Text("no department uses this site", "该中心没有部门"))
    address = next(
        (source for source in candidates if source is None or not any(source in net for net in networks)), candidates[0]
    )
    if address is None:
        reason = Text("this machine has no route to the site's subnets", "本机没有通往该中心子网的路由")
        return SourceAddressCheck(site, None, allowed, None, reason)
    if any(address in net for net in networks):
        return SourceAddressCheck(
            site, address, allowed, True, Text(f"{address} is in {allowed}", f"{address} 在 {allowed} 内")
        )
    reason = Text(
        f"this machine connects from {address}, but the servers accept SSH only from {allowed}",
        f"本机以 {address} 访问，而服务器只允许来自 {allowed} 的 SSH 连接",
    )
    return SourceAddressCheck(site, address, allowed, False, reason)


def _format_networks(networks: Iterable[IPv4Network]) -> str:
    return ", ".join(map(str, networks))


def _sample_addresses(cloud: Cloud, addresses: AddressPlan, site: str) -> list[IPv4Address]:
    """Return one destination address in each subnet through which the site's servers are reached, for route lookups."""
    if cloud.sites[site].access.floating and addresses.edge_zones:
        return [addresses.edge_subnet(site).network_address + 1]
    return [
        subnet.cidr.network_address + 1 for subnet in list_department_subnets(cloud, addresses) if subnet.site == site
    ]
