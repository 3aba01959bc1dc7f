"""Computes a site's desired bridges, routers, routes and announced prefixes from a Neutron snapshot. No I/O."""

from collections.abc import Iterator, Mapping
from dataclasses import dataclass, field

from lab.edge.reading import GATEWAY
from lab.edge.snapshot import (
    SHORT_ID_LENGTH,
    NeutronPort,
    NeutronRouter,
    NeutronSnapshot,
    NeutronSubnet,
    bridge_name,
    tap_name,
)

ROUTER_ID_LENGTH = 13


@dataclass(frozen=True)
class RouterInterfacePlan:
    """A router's veth pair: `device` is in its namespace and `peer` on the edge's bridge. Addresses are CIDRs."""

    device: str
    peer: str
    bridge: str
    mac: str
    mtu: int
    addresses: tuple[str, ...]


@dataclass(frozen=True)
class RouterPlan:
    """The desired state of a router namespace. `routes` are (prefix, next hop) pairs; `nat` is an nftables script."""

    namespace: str
    interfaces: tuple[RouterInterfacePlan, ...]
    routes: tuple[tuple[str, str], ...]
    nat: str


@dataclass(frozen=True)
class SiteNetworkPlan:
    """A site's desired network: bridges and their addresses, each tap's bridge, routers, routes and announcements."""

    bridges: Mapping[str, tuple[str, ...]] = field(default_factory=dict)
    taps: Mapping[str, str] = field(default_factory=dict)
    routers: tuple[RouterPlan, ...] = ()
    routes: Mapping[str, str] = field(default_factory=dict)
    announced: tuple[str, ...] = ()


def plan_site_network(snapshot: NeutronSnapshot, prefix: str) -> SiteNetworkPlan:
    """Return the site's desired network. `prefix` starts the name of each router namespace."""
    routers = tuple(_plan_router(snapshot, router, prefix) for router in sorted(snapshot.routers, key=lambda r: r.id))
    routes = dict(_iter_tenant_routes(snapshot))
    external = [s.cidr for s in snapshot.subnets.values() if snapshot.networks[s.network].external]
    return SiteNetworkPlan(
        bridges={bridge_name(id_): _edge_addresses(snapshot, id_) for id_ in sorted(snapshot.networks)},
        taps={tap_name(port.id): bridge_name(port.network) for port in snapshot.ports},
        routers=routers,
        routes=routes,
        announced=tuple(sorted({*external, *routes})),
    )


def _edge_addresses(snapshot: NeutronSnapshot, network: str) -> tuple[str, ...]:
    """Return the edge router's addresses on a Neutron network. It is the gateway of external networks only."""
    if not snapshot.networks[network].external:
        return ()
    subnets = [subnet for subnet in snapshot.subnets.values() if subnet.network == network and subnet.gateway]
    return tuple(sorted(f"{subnet.gateway}/{subnet.prefix_length}" for subnet in subnets))


def _list_router_ports(snapshot: NeutronSnapshot, router: NeutronRouter) -> list[NeutronPort]:
    return sorted((port for port in snapshot.router_ports if port.device == router.id), key=lambda port: port.id)


def _plan_router(snapshot: NeutronSnapshot, router: NeutronRouter, prefix: str) -> RouterPlan:
    gateway = next((port for port in _list_router_ports(snapshot, router) if port.owner == GATEWAY), None)
    defaults = [("default", hop) for hop in _next_hops(snapshot, gateway)]
    return RouterPlan(
        namespace=f"{prefix}r-{router.id[:ROUTER_ID_LENGTH]}",
        interfaces=tuple(_plan_interface(snapshot, router, port) for port in _list_router_ports(snapshot, router)),
        routes=(*defaults[:1], *router.routes),
        nat=_render_nat(snapshot, router, gateway),
    )


def _iter_port_subnets(snapshot: NeutronSnapshot, port: NeutronPort) -> Iterator[tuple[str, NeutronSubnet]]:
    """Yield each address of a router port with its subnet, skipping IPv6 and deleted subnets."""
    for fixed in port.fixed:
        if fixed.subnet in snapshot.subnets:
            yield fixed.address, snapshot.subnets[fixed.subnet]


def _next_hops(snapshot: NeutronSnapshot, gateway: NeutronPort | None) -> Iterator[str]:
    if gateway is not None:
        for _, subnet in _iter_port_subnets(snapshot, gateway):
            if subnet.gateway:
                yield subnet.gateway


def _plan_interface(snapshot: NeutronSnapshot, router: NeutronRouter, port: NeutronPort) -> RouterInterfacePlan:
    outside = port.owner == GATEWAY
    addresses = [f"{address}/{subnet.prefix_length}" for address, subnet in _iter_port_subnets(snapshot, port)]
    if outside:
        addresses += sorted(f"{row.address}/32" for row in snapshot.floating if row.router == router.id)
    return RouterInterfacePlan(
        device=f"{'qg' if outside else 'qr'}-{port.id[:SHORT_ID_LENGTH]}",
        peer=f"rp-{port.id[:SHORT_ID_LENGTH]}",
        bridge=bridge_name(port.network),
        mac=port.mac,
        mtu=snapshot.networks[port.network].mtu,
        addresses=tuple(addresses),
    )


def _render_nat(snapshot: NeutronSnapshot, router: NeutronRouter, gateway: NeutronPort | None) -> str:
    """Return the router's NAT script: floating IPs first, then SNAT to the gateway address if enabled."""
    floating = sorted((row for row in snapshot.floating if row.router == router.id), key=lambda row: row.address)
    into = [f"    ip daddr {row.address} dnat to {row.fixed}" for row in floating]
    out = []
    if gateway is not None and gateway.fixed:
        device = f'oifname "qg-{gateway.id[:SHORT_ID_LENGTH]}"'
        out = [f"    {device} ip saddr {row.fixed} snat to {row.address}" for row in floating]
        out += [f"    {device} snat to {gateway.fixed[0].address}"] if router.snat else []
    return "\n".join(
        [
            "add table ip nat",
            "delete table ip nat",
            "table ip nat {",
            "  chain into { type nat hook prerouting priority dstnat;",
            *into,
            "  }",
            "  chain out { type nat hook postrouting priority srcnat;",
            *out,
            "  }",
            "}\n",
        ]
    )


def _iter_tenant_routes(snapshot: NeutronSnapshot) -> Iterator[tuple[str, str]]:
    """Yield each routed tenant subnet with its router's gateway address. For duplicate CIDRs the first router wins."""
    taken = set()
    for router in sorted(snapshot.routers, key=lambda row: row.id):
        ports = _list_router_ports(snapshot, router)
        gateway = next((port for port in ports if port.owner == GATEWAY and port.fixed), None)
        if gateway is None or router.snat:
            continue
        for port in ports:
            for _, subnet in () if port.owner == GATEWAY else _iter_port_subnets(snapshot, port):
                if subnet.cidr not in taken:
                    taken.add(subnet.cidr)
                    yield subnet.cidr, gateway.fixed[0].address
