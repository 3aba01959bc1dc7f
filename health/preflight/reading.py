"""The OpenStack queries of preflight; each one fills the SiteFacts field of the same name."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator, Mapping
from dataclasses import dataclass
from functools import partial
from ipaddress import IPv4Address, IPv4Network
from typing import Any

from govcloud.errors import GovcloudError, OutsideFailed
from health.preflight.apis import Apis
from health.preflight.facts import (
    Host,
    Network,
    Physical,
    Pool,
    Room,
    Service,
    StoredImage,
    Subnet,
    Taken,
)
from health.preflight.needs import Needs
from stacks.names import is_id
from stacks.rollout.sites import understood

ASKED = ("identity", "network", "image", "compute", "block-storage")
INTERFACES = (
    "network:router_interface",
    "network:router_interface_distributed",
    "network:ha_router_replicated_interface",
)
NET_FIELDS = ("id", "name", "description", "router:external", "shared")
PROVIDER_FIELDS = ("provider:network_type", "provider:physical_network", "provider:segmentation_id")
_PLACEMENT_VERSION = "1.17"
_FLAVOR_VERSION = "2.61"
"""The first Nova microversion that includes a flavor's description."""
_BUILDER = "-builder"


@dataclass(frozen=True)
class Asking:
    """The inputs of every preflight query; `project` and `domain` are the scope of the admin token."""

    apis: Apis
    needs: Needs
    project: str
    domain: str


def _services(ask: Asking) -> Mapping[str, Service | GovcloudError]:
    site = ask.needs.site
    answers = {kind: understood(site, partial(ask.apis.service, kind)) for kind in ASKED}
    return {kind: answer for kind, answer in answers.items() if answer is not None}


def _roles(ask: Asking) -> frozenset[str]:
    return frozenset(role["name"] for role in ask.apis.listed("identity", "/roles", "roles"))


def _networks(ask: Asking) -> tuple[Network, ...]:
    """Return the external and shared networks, and those that the topology names or whose physical network it uses."""
    queries: list[dict[str, str]] = [{"router:external": "true"}, {"shared": "true"}]
    for edge in ask.needs.edges:
        given = edge.given
        queries.append(
            {"name": given.network} if given.network else {"provider:physical_network": given.physical_network}
        )
    fields = {"fields": [*NET_FIELDS, *PROVIDER_FIELDS]}
    found = (
        raw for query in queries for raw in ask.apis.listed("network", "/networks", "networks", {**query, **fields})
    )
    return tuple({raw["id"]: _network(raw) for raw in found}.values())


def _network(raw: Mapping[str, Any]) -> Network:
    return Network(
        id=raw["id"],
        name=raw["name"],
        external=bool(raw.get("router:external")),
        kind=raw.get("provider:network_type") or "",
        physical=raw.get("provider:physical_network") or "",
        segment=raw.get("provider:segmentation_id"),
        mark=raw.get("description") or "",
    )


def _subnets(ask: Asking) -> tuple[Subnet, ...]:
    wanted = ["id", "network_id", "name", "cidr", "gateway_ip", "allocation_pools", "description"]
    query = {"ip_version": "4", "fields": wanted}
    listed = list(ask.apis.listed("network", "/subnets", "subnets", query))
    shared = {
        raw["id"]
        for flag in ("router:external", "shared")
        for raw in ask.apis.listed("network", "/networks", "networks", {flag: "true", "fields": "id"})
    }
    routed = _untranslated(ask.apis)
    return tuple(_subnet(raw, plain=raw["network_id"] in shared or raw["id"] in routed) for raw in listed)


def _subnet(raw: Mapping[str, Any], *, plain: bool) -> Subnet:
    pools = tuple((IPv4Address(pool["start"]), IPv4Address(pool["end"])) for pool in raw.get("allocation_pools") or ())
    gateway = IPv4Address(raw["gateway_ip"]) if raw.get("gateway_ip") else None
    cidr, mark = IPv4Network(raw["cidr"]), raw.get("description") or ""
    return Subnet(raw["id"], raw["network_id"], raw["name"], cidr, gateway, pools, mark, plain)


def _untranslated(apis: Apis) -> frozenset[str]:
    """Return the ids of the subnets behind gateway routers with SNAT disabled, whose addresses are visible outside."""
    fields = {"fields": ["id", "external_gateway_info"]}
    routers = {
        raw["id"]
        for raw in apis.listed("network", "/routers", "routers", fields)
        if (raw.get("external_gateway_info") or {}).get("enable_snat") is False
    }
    if not routers:
        return frozenset()
    query = {"device_owner": list(INTERFACES), "fields": ["device_id", "fixed_ips"]}
    ports = apis.listed("network", "/ports", "ports", query)
    return frozenset(ip["subnet_id"] for port in ports if port["device_id"] in routers for ip in port["fixed_ips"])


def _addresses(ask: Asking) -> Mapping[str, int]:
    """Return the number of IP addresses in use in each existing external network that the topology names."""
    named = [edge.given.network for edge in ask.needs.edges if edge.given.network]
    found: dict[str, int] = {}
    for name in named:
        for network in ask.apis.listed(
            "network", "/networks", "networks", {"router:external": "true", "fields": ["id", "name"]}
        ):
            if name in {network["id"], network["name"]}:
                query = {"network_id": network["id"], "fields": "fixed_ips"}
                ports = ask.apis.listed("network", "/ports", "ports", query)
                found[network["id"]] = sum(len(port["fixed_ips"]) for port in ports)
    return found


def _physical(ask: Asking) -> Physical:
    """Return the physical networks from Neutron's agents and, if that extension is enabled, its segment ranges."""
    if all(edge.given.network for edge in ask.needs.edges):
        return Physical()
    agents = ask.apis.listed("network", "/agents", "agents", {"fields": "configurations"})
    names = {name for agent in agents for name in _mapped(agent.get("configurations") or {})}
    vlans: dict[str, list[tuple[int, int]]] = {}
    for raw in _segment_ranges(ask.apis):
        if raw["network_type"] == "vlan":
            vlans.setdefault(raw["physical_network"], []).append((raw["minimum"], raw["maximum"]))
    return Physical(frozenset(names | vlans.keys()), {name: tuple(ranges) for name, ranges in vlans.items()})


def _mapped(configuration: Mapping[str, Any]) -> Iterator[str]:
    """Yield the physical networks that an Open vSwitch, Linux bridge or OVN agent maps."""
    yield from configuration.get("bridge_mappings") or ()
    yield from configuration.get("interface_mappings") or ()
    for pair in str(configuration.get("bridge-mappings") or "").split(","):
        if ":" in pair:
            yield pair.partition(":")[0]


def _segments(ask: Asking) -> int | None:
    """Return how many more tenant networks can be created; overlapping ranges are counted twice."""
    ranges = _segment_ranges(ask.apis)
    return sum(raw["maximum"] - raw["minimum"] + 1 - len(raw["used"]) for raw in ranges) if ranges else None


def _segment_ranges(apis: Apis) -> list[Mapping[str, Any]]:
    fields = {"fields": ["network_type", "physical_network", "minimum", "maximum", "used"]}  # skip the long free list
    try:
        return list(apis.listed("network", "/network-segment-ranges", "network_segment_ranges", fields))
    except OutsideFailed:
        return []  # most sites do not have the extension


def _taken(ask: Asking) -> tuple[Taken, ...]:
    """Return the projects, groups, users and flavors that could clash by name; of users, only `*-builder` ones."""
    domain = ask.domain
    rows = (
        ("project", "/projects", "projects", {"domain_id": domain}),
        ("group", "/groups", "groups", {"domain_id": domain}),
        ("user", "/users", "users", {"domain_id": domain, "name__endswith": _BUILDER}),
    )
    found = [
        Taken(kind, raw["name"], raw.get("description") or "")
        for kind, path, key, query in rows
        for raw in ask.apis.listed("identity", path, key, query)
    ]
    flavors = ask.apis.listed("compute", "/flavors", "flavors", {"is_public": "None"}, _FLAVOR_VERSION)
    return (*found, *(Taken("flavor", raw["name"], raw.get("description") or "") for raw in flavors))


def _allowance(ask: Asking) -> Mapping[str, int]:
    if not ask.needs.shared_objects:
        return {}
    quota = ask.apis.get("network", f"/quotas/{ask.project}/details.json")["quota"]
    return {kind: _left(quota[kind]) for kind in ask.needs.shared_objects if kind in quota}


def _left(quota: Mapping[str, int]) -> int:
    return -1 if quota["limit"] < 0 else max(0, quota["limit"] - quota["used"] - quota.get("reserved", 0))


def _rooms(ask: Asking) -> tuple[Room, ...]:
    """Return the free capacity of each compute host according to Placement; full hosts are omitted."""
    query = {"resources": "VCPU:1,MEMORY_MB:1,DISK_GB:1"}
    answer = ask.apis.get("placement", "/allocation_candidates", query, _PLACEMENT_VERSION)
    return tuple(
        Room(*(_free(summary["resources"].get(kind)) for kind in ("VCPU", "MEMORY_MB", "DISK_GB")))
        for summary in answer["provider_summaries"].values()
    )


def _free(resource: Mapping[str, int] | None) -> int:
    return max(0, resource["capacity"] - resource["used"]) if resource else 0


def _hosts(ask: Asking) -> tuple[Host, ...]:
    services = ask.apis.get("compute", "/os-services", {"binary": "nova-compute"})["services"]
    return tuple(Host(s["host"], s["zone"], s["state"] == "up" and s["status"] == "enabled") for s in services)


def _pools(ask: Asking) -> tuple[Pool, ...]:
    if not ask.needs.volumes_gb:
        return ()
    pools = ask.apis.get("block-storage", "/scheduler-stats/get_pools", {"detail": "true"})["pools"]
    free = [(pool["name"], (pool.get("capabilities") or {}).get("free_capacity_gb")) for pool in pools]
    return tuple(Pool(name, float(gb) if isinstance(gb, int | float) else None) for name, gb in free)


def _hypervisors(ask: Asking) -> frozenset[str]:
    """Return the hypervisor types, which matter only when an image file is a lab recipe."""
    listed = ask.apis.get("compute", "/os-hypervisors/detail")["hypervisors"]
    return frozenset(str(one["hypervisor_type"]) for one in listed)


def _images(ask: Asking) -> tuple[StoredImage, ...]:
    found: dict[str, StoredImage] = {}
    for name in ask.needs.images:
        if wanted := ask.needs.declared.images.get(name):
            listed = ask.apis.listed("image", "/images", "images", {"name": wanted})
            found |= {raw["id"]: _image(raw) for raw in (*listed, *_by_id(ask.apis, wanted))}
    return tuple(found.values())


def _by_id(apis: Apis, wanted: str) -> Iterable[Mapping[str, Any]]:
    if not is_id(wanted):
        return ()
    try:
        return [apis.get("image", f"/images/{wanted}")]
    except OutsideFailed:
        return ()  # no image has the id


def _image(raw: Mapping[str, Any]) -> StoredImage:
    limits = raw.get("min_disk") or 0, raw.get("min_ram") or 0
    return StoredImage(
        raw["id"], raw["name"] or "", raw["status"], raw["visibility"], raw.get("disk_format") or "", *limits
    )


QUESTIONS: Mapping[str, Callable[[Asking], Any]] = {
    "services": _services,
    "roles": _roles,
    "networks": _networks,
    "subnets": _subnets,
    "addresses": _addresses,
    "physical": _physical,
    "taken": _taken,
    "allowance": _allowance,
    "segments": _segments,
    "rooms": _rooms,
    "hosts": _hosts,
    "pools": _pools,
    "hypervisors": _hypervisors,
    "images": _images,
}
