"""Where the servers of a site see this machine come from, and whether they let it in from there."""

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
"""Returns this machine's own address towards another one, None where it has no route."""


@dataclass(frozen=True)
class Origin:
    """`inside` says whether `address` lies in `allowed`, None where it cannot be told from here; `reason` says it."""

    site: str
    address: IPv4Address | None
    allowed: str
    inside: bool | None
    reason: Text


def towards(other: IPv4Address) -> IPv4Address | None:
    """Return the address that this machine would send from; a UDP socket that connects sends nothing."""
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as end:
        try:
            end.connect((str(other), DISCARD))
        except OSError:
            return None
        return IPv4Address(end.getsockname()[0])


def origin(cloud: Cloud, addresses: AddressPlan, site: str, own: Towards = towards) -> Origin:
    """Return how this machine stands towards a site's servers, by the routes it has now."""
    jumps = cloud.sites[site].access.jump
    if jumps:
        return judged(cloud, site, (), through=jumps[-1])
    try:
        targets = _targets(cloud, addresses, site)
    except ValueError:
        reason = Text(
            "the topology does not say which floating addresses the site has (sites.*.external.*.cidr)",
            "拓扑未说明该中心的浮动地址网段（sites.*.external.*.cidr）",
        )
        return Origin(site, None, _listed(cloud.management_at(site)), None, reason)
    return judged(cloud, site, [own(target) for target in targets])


def judged(cloud: Cloud, site: str, seen: Iterable[IPv4Address | None], through: str = "") -> Origin:
    """Return what to make of the addresses used towards a site, the first that is not let in counting; pure."""
    networks = cloud.management_at(site)
    allowed = _listed(networks)
    if through:
        host = through.partition("@")[2]
        reason = Text(
            f"operators come through {host}: what the servers see of it must lie in {allowed}",
            f"运维经由 {host} 进入：服务器看到的其地址须在 {allowed} 内",
        )
        return Origin(site, None, allowed, None, reason)
    found = tuple(seen)
    if not found:
        return Origin(site, None, allowed, None, Text("no department lives there", "该处没有部门"))
    address = next((one for one in found if one is None or not any(one in net for net in networks)), found[0])
    if address is None:
        reason = Text("this machine has no route to its subnets", "本机没有通往其子网的路由")
        return Origin(site, None, allowed, None, reason)
    if any(address in net for net in networks):
        return Origin(site, address, allowed, True, Text(f"{address} lies in {allowed}", f"{address} 在 {allowed} 内"))
    reason = Text(
        f"this machine comes from {address}, and servers let operators in from {allowed} only",
        f"本机以 {address} 访问，而服务器只允许来自 {allowed} 的运维",
    )
    return Origin(site, address, allowed, False, reason)


def _listed(networks: Iterable[IPv4Network]) -> str:
    return ", ".join(map(str, networks))


def _targets(cloud: Cloud, addresses: AddressPlan, site: str) -> list[IPv4Address]:
    """Return an address in each range that the site's servers are entered at."""
    if cloud.sites[site].access.floating and addresses.edge_zones:
        return [addresses.edge_subnet(site).network_address + 1]
    return [subnet.cidr.network_address + 1 for subnet in subnets(cloud, addresses) if subnet.site == site]
