"""Reads only the Neutron objects that booted servers need. A cloud has hundreds of ports without a booted server."""

from collections.abc import Callable, Collection, Iterable, Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from typing import Any

from lab.edge.snapshot import (
    TAP_PREFIX,
    AddressPair,
    FixedIp,
    FloatingIpMapping,
    NeutronNetwork,
    NeutronPort,
    NeutronRouter,
    NeutronRule,
    NeutronSnapshot,
    NeutronSubnet,
)

NeutronObject = Mapping[str, Any]
NeutronLister = Callable[[str, Mapping[str, Sequence[str]], Sequence[str]], Sequence[NeutronObject]]
"""Lists Neutron objects, given the collection, filters and fields."""

QUERY_BATCH_SIZE = 60
THREADS = 4
PORT_FIELDS = (
    *("id", "network_id", "mac_address", "fixed_ips", "device_id", "device_owner"),
    *("security_groups", "port_security_enabled", "allowed_address_pairs"),
)
GATEWAY, INTERFACE = "network:router_gateway", "network:router_interface"


class SnapshotReader:
    """Reads snapshots from one site's Neutron. It caches port IDs to resolve tap interface names."""

    def __init__(self, ask: NeutronLister) -> None:
        self._list_objects = ask
        self._known: set[str] = set()

    def read(self, taps: Collection[str]) -> NeutronSnapshot:
        """Read the Neutron objects that these tap interfaces depend on. Taps whose port was deleted are ignored."""
        if not taps:
            return NeutronSnapshot()
        ports = tuple(map(_parse_port, self._find("ports", "id", self._resolve_port_ids(taps), PORT_FIELDS)))
        inner = {port.network for port in ports}
        groups = {group for port in ports if port.secured for group in port.groups}
        # Independent queries run in parallel. New threads inherit this thread's network namespace, the site's.
        with ThreadPoolExecutor(THREADS) as pool:
            asked_rules = pool.submit(self._rules, groups)
            inner_legs = self._router_ports("network_id", inner, INTERFACE)
            devices = {leg.device for leg in inner_legs}
            asked_gateways = pool.submit(self._router_ports, "device_id", devices, GATEWAY)
            asked_routers = pool.submit(self._routers, devices)
            asked_floating = pool.submit(self._floating, devices)
            rules = asked_rules.result()
            asked_members = pool.submit(self._members, {rule.remote for rule in rules if rule.remote})
            legs = (*inner_legs, *asked_gateways.result())
            beyond = inner | {leg.network for leg in legs}
            asked_networks = pool.submit(self._networks, beyond)
            return NeutronSnapshot(
                ports=ports,
                router_ports=legs,
                subnets=self._subnets(beyond),
                networks=asked_networks.result(),
                routers=asked_routers.result(),
                floating=asked_floating.result(),
                rules=rules,
                members=asked_members.result(),
            )

    def _resolve_port_ids(self, taps: Collection[str]) -> list[str]:
        """Return the IDs of the taps' ports. All ports are listed only if a tap matches no cached ID."""
        begins = {tap.removeprefix(TAP_PREFIX) for tap in taps}
        if not all(any(port.startswith(begin) for port in self._known) for begin in begins):
            self._known = {row["id"] for row in self._list_objects("ports", {}, ("id",))}
        return sorted(port for port in self._known if port.startswith(tuple(begins)))

    def cache_ids(self, ids: Iterable[str]) -> None:
        """Cache IDs that may be port IDs, so that their taps can be resolved without listing all ports."""
        self._known.update(ids)

    def _find(
        self, resource: str, key: str, values: Collection[str], fields: Sequence[str], **also: Sequence[str]
    ) -> list[NeutronObject]:
        """List the Neutron objects whose field `key` has one of `values`, in batches; no values means no request."""
        wanted = sorted(values)
        parts = (wanted[at : at + QUERY_BATCH_SIZE] for at in range(0, len(wanted), QUERY_BATCH_SIZE))
        return [row for part in parts for row in self._list_objects(resource, {key: part, **also}, fields)]

    def _router_ports(self, key: str, values: Collection[str], owner: str) -> tuple[NeutronPort, ...]:
        """Return the router ports with this device owner."""
        return tuple(map(_parse_port, self._find("ports", key, values, PORT_FIELDS, device_owner=(owner,))))

    def _networks(self, ids: Collection[str]) -> dict[str, NeutronNetwork]:
        rows = self._find("networks", "id", ids, ("id", "mtu", "router:external"))
        return {row["id"]: NeutronNetwork(row["id"], row["mtu"] or 1500, row["router:external"]) for row in rows}

    def _subnets(self, networks: Collection[str]) -> dict[str, NeutronSubnet]:
        fields = ("id", "network_id", "cidr", "gateway_ip", "ip_version")
        rows = self._find("subnets", "network_id", networks, fields)
        found = [
            NeutronSubnet(r["id"], r["network_id"], r["cidr"], r["gateway_ip"]) for r in rows if r["ip_version"] == 4
        ]
        return {subnet.id: subnet for subnet in found}

    def _routers(self, ids: Collection[str]) -> tuple[NeutronRouter, ...]:
        fields = ("id", "external_gateway_info", "routes", "admin_state_up")
        rows = self._find("routers", "id", ids, fields)
        return tuple(_parse_router(row) for row in rows if row["admin_state_up"])

    def _floating(self, routers: Collection[str]) -> tuple[FloatingIpMapping, ...]:
        fields = ("floating_ip_address", "fixed_ip_address", "router_id")
        rows = self._find("floatingips", "router_id", routers, fields)
        bound = [row for row in rows if row["fixed_ip_address"]]
        return tuple(FloatingIpMapping(r["floating_ip_address"], r["fixed_ip_address"], r["router_id"]) for r in bound)

    def _rules(self, groups: Collection[str]) -> tuple[NeutronRule, ...]:
        fields = (
            *("security_group_id", "direction", "ethertype", "protocol"),
            *("port_range_min", "port_range_max", "remote_ip_prefix", "remote_group_id"),
        )
        rows = self._find("security-group-rules", "security_group_id", groups, fields)
        return tuple(_parse_rule(row) for row in rows if row["ethertype"] == "IPv4")

    def _members(self, groups: Collection[str]) -> dict[str, tuple[str, ...]]:
        """Return the IP addresses of the members of each security group."""
        found: dict[str, set[str]] = {group: set() for group in groups}
        for row in self._find("ports", "security_groups", groups, ("fixed_ips", "security_groups")):
            for group in found.keys() & set(row["security_groups"]):
                found[group] |= {fixed["ip_address"] for fixed in row["fixed_ips"] if ":" not in fixed["ip_address"]}
        return {group: tuple(sorted(addresses)) for group, addresses in found.items()}


def _parse_port(row: NeutronObject) -> NeutronPort:
    return NeutronPort(
        id=row["id"],
        network=row["network_id"],
        mac=row["mac_address"],
        fixed=tuple(FixedIp(f["subnet_id"], f["ip_address"]) for f in row["fixed_ips"] if ":" not in f["ip_address"]),
        device=row["device_id"],
        owner=row["device_owner"],
        groups=tuple(sorted(row["security_groups"])),
        secured=row["port_security_enabled"],
        pairs=tuple(AddressPair(p["ip_address"], p["mac_address"]) for p in row["allowed_address_pairs"]),
    )


def _parse_router(row: NeutronObject) -> NeutronRouter:
    gateway = row["external_gateway_info"] or {}
    routes = tuple((route["destination"], route["nexthop"]) for route in row["routes"])
    return NeutronRouter(row["id"], gateway.get("network_id"), gateway.get("enable_snat", True), routes)


def _parse_rule(row: NeutronObject) -> NeutronRule:
    return NeutronRule(
        group=row["security_group_id"],
        ingress=row["direction"] == "ingress",
        protocol=row["protocol"],
        first=row["port_range_min"],
        last=row["port_range_max"],
        prefix=row["remote_ip_prefix"],
        remote=row["remote_group_id"],
    )
