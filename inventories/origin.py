"""Determines this machine's source address as seen by a site's servers, and whether they allow SSH from it."""

from __future__ import annotations

import socket
from collections.abc import Callable, Iterable
from dataclasses import dataclass
from ipaddress import IPv4Address, IPv4Network

from govcloud.text import Text
from inventories.routes import subnets
from topology.addressing.addresses import AddressPlan
from topology.model import Cloud

DISCARD = 9
Towards = Callable[[IPv4Address], IPv4Address | None]
"""Returns this machine's source address for a destination, or None if there is no route."""


@dataclass(frozen=True)
class Origin:
    """The operator's source address at one site, compared with the `allowed` management networks.

    `is_allowed` is None if that cannot be determined from this machine; `reason` explains the result.
    """

    site: str
    address: IPv4Address | None
    allowed: str
    inside: bool | None
    reason: Text


def towards(other: IPv4Address) -> IPv4Address | None:
    """Return this machine's source address for a destination. Connecting a UDP socket sends no packet."""
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as end:
        try:
            end.connect((str(other), DISCARD))
        except OSError:
            return None
        return IPv4Address(end.getsockname()[0])


def origin(cloud: Cloud, addresses: AddressPlan, site: str, own: Towards = towards) -> Origin:
    """Check this machine's source address for a site's servers, using its current routing table."""
    jumps = cloud.sites[site].access.jump
    if jumps:
        return judged(cloud, site, (), through=jumps[-1])
    try:
        targets = _targets(cloud, addresses, site)
    except ValueError:
        reason = Text(
            "the topology does not specify the site's floating IP range (sites.*.external.*.cidr)",
            "拓扑未说明该中心的浮动地址网段（sites.*.external.*.cidr）",
        )
        return Origin(site, None, _listed(cloud.management_at(site)), None, reason)
    return judged(cloud, site, [own(target) for target in targets])


def judged(cloud: Cloud, site: str, seen: Iterable[IPv4Address | None], through: str = "") -> Origin:
    """Compare source addresses with a site's management networks and report the first that is not allowed."""
    networks = cloud.management_at(site)
    allowed = _listed(networks)
    if through:
        host = through.partition("@")[2]
        reason = Text(
            f"operators connect through {host}: its source address, as the servers see it, must be in {allowed}",
            f"运维经由 {host} 访问：服务器看到的源地址须在 {allowed} 内",
        )
        return Origin(site, None, allowed, None, reason)
    found = tuple(seen)
    if not found:
        return Origin(site, None, allowed, None, Text("no department uses this site", "该中心没有部门"))
    address = next((one for one in found if one is None or not any(one in net for net in networks)), found[0])
    if address is None:
        reason = Text("this machine has no route to the site's subnets", "本机没有通往该中心子网的路由")
        return Origin(site, None, allowed, None, reason)
    if any(address in net for net in networks):
        return Origin(site, address, allowed, True, Text(f"{address} is in {allowed}", f"{address} 在 {allowed} 内"))
    reason = Text(
        f"this machine connects from {address}, but the servers accept operators only from {allowed}",
        f"本机以 {address} 访问，而服务器只允许来自 {allowed} 的运维",
    )
    return Origin(site, address, allowed, False, reason)


def _listed(networks: Iterable[IPv4Network]) -> str:
    return ", ".join(map(str, networks))


def _targets(cloud: Cloud, addresses: AddressPlan, site: str) -> list[IPv4Address]:
    """Return one address from each range in which the site's servers are reached."""
    if cloud.sites[site].access.floating and addresses.edge_zones:
        return [addresses.edge_subnet(site).network_address + 1]
    return [subnet.cidr.network_address + 1 for subnet in subnets(cloud, addresses) if subnet.site == site]
