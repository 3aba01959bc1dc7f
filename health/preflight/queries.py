"""The read-only OpenStack queries of preflight. FACT_QUERIES maps each field of SiteFacts to its query."""

import math
from collections.abc import Callable, Iterable, Iterator, Mapping
from dataclasses import dataclass
from functools import partial
from ipaddress import IPv4Address, IPv4Network
from typing import Any

from govcloud.errors import GovcloudError
from health.preflight.apis import OpenStackReader
from health.preflight.conventions import read_conventions
from health.preflight.copy_queries import read_copy_facts
from health.preflight.facts import (
    NOT_QUERIED,
    ApiVersion,
    CinderPool,
    ComputeHost,
    FreeCapacity,
    GlanceImage,
    PhysicalNetworks,
    RuleTemplate,
    SiteNetwork,
    SiteSubnet,
    TakenName,
)
from health.preflight.requirements import SiteRequirements
from stacks.names import is_uuid
from stacks.sites import call_catching_errors

SERVICE_TYPES = ("identity", "network", "image", "compute", "block-storage")
ROUTER_PORT_OWNERS = (
    "network:router_interface",
    "network:router_interface_distributed",
    "network:ha_router_replicated_interface",
)
NET_FIELDS = ("id", "name", "description", "router:external", "shared")
PROVIDER_FIELDS = ("provider:network_type", "provider:physical_network", "provider:segmentation_id")
_FLAVOR_VERSION = "2.61"
"""The first Nova microversion that includes a flavor's description."""
_BUILDER = "-builder"
PLACEMENT_VERSION = "1.17"
"""The first Placement microversion that lists the traits of each candidate."""
HYPERVISOR_UUID_VERSION = "2.53"
"""The first Nova microversion in which a hypervisor's id is the UUID of its Placement resource provider."""
DISABLED_TRAIT = "COMPUTE_STATUS_DISABLED"
DEFAULT_OVERSUBSCRIPTION = 20.0
"""The `max_over_subscription_ratio` assumed for a thin-provisioned Cinder pool that does not report one."""


@dataclass(frozen=True)
class QueryContext:
    """The inputs of every preflight query; `project` is the scope of the admin token."""

    apis: OpenStackReader
    needs: SiteRequirements
    project: str


def _read_api_versions(context: QueryContext) -> Mapping[str, ApiVersion | GovcloudError]:
    site = context.needs.site
    answers = {kind: call_catching_errors(site, partial(context.apis.discover_version, kind)) for kind in SERVICE_TYPES}
    return {kind: answer for kind, answer in answers.items() if answer is not None}


def _read_roles(context: QueryContext) -> frozenset[str]:
    return frozenset(role["name"] for role in context.apis.list_all("identity", "/roles", "roles"))


def _read_implied_roles(context: QueryContext) -> Mapping[str, frozenset[str]]:
    rules = context.apis.get("identity", "/role_inferences")["role_inferences"]
    return {rule["prior_role"]["name"]: frozenset(role["name"] for role in rule["implies"]) for rule in rules}


def _read_rule_templates(context: QueryContext) -> tuple[RuleTemplate, ...] | None:
    key = "default_security_group_rules"
    rules = context.apis.list_optional("network", "/default-security-group-rules", key, {})
    return None if rules is None else tuple(_parse_template(raw) for raw in rules if raw["used_in_non_default_sg"])


def _parse_template(raw: Mapping[str, Any]) -> RuleTemplate:
    keys = (
        "protocol",
        "port_range_min",
        "port_range_max",
        "remote_ip_prefix",
        "remote_group_id",
        "remote_address_group_id",
    )
    limits = dict.fromkeys(str(raw[key]) for key in keys if raw.get(key) not in {None, "0.0.0.0/0"})
    return RuleTemplate(raw["direction"], raw["ethertype"] == "IPv4", " ".join(limits))


def _read_networks(context: QueryContext) -> tuple[SiteNetwork, ...]:
    """Return the Neutron networks that matter to preflight.

    These are all external and shared networks, the networks that the topology names, and the networks on a physical
    network that the topology uses.
    """
    queries: list[dict[str, str]] = [{"router:external": "true"}, {"shared": "true"}]
    for edge in context.needs.edges:
        given = edge.given
        queries.append(
            {"name": given.network} if given.network else {"provider:physical_network": given.physical_network}
        )
    fields = {"fields": [*NET_FIELDS, *PROVIDER_FIELDS]}
    networks = (
        raw
        for query in queries
        for raw in context.apis.list_all("network", "/networks", "networks", {**query, **fields})
    )
    return tuple({raw["id"]: _parse_network(raw) for raw in networks}.values())


def _parse_network(raw: Mapping[str, Any]) -> SiteNetwork:
    return SiteNetwork(
        id=raw["id"],
        name=raw["name"],
        external=bool(raw.get("router:external")),
        kind=raw.get("provider:network_type") or "",
        physical=raw.get("provider:physical_network") or "",
        segment=raw.get("provider:segmentation_id"),
        mark=raw.get("description") or "",
    )


def _read_subnets(context: QueryContext) -> tuple[SiteSubnet, ...]:
    fields = ["id", "network_id", "name", "cidr", "gateway_ip", "allocation_pools", "description"]
    query = {"ip_version": "4", "fields": fields}
    listed = list(context.apis.list_all("network", "/subnets", "subnets", query))
    shared = {
        raw["id"]
        for flag in ("router:external", "shared")
        for raw in context.apis.list_all("network", "/networks", "networks", {flag: "true", "fields": "id"})
    }
    routed = _find_subnets_without_nat(context.apis)
    return tuple(_parse_subnet(raw, without_nat=raw["network_id"] in shared or raw["id"] in routed) for raw in listed)


def _parse_subnet(raw: Mapping[str, Any], *, without_nat: bool) -> SiteSubnet:
    pools = tuple((IPv4Address(pool["start"]), IPv4Address(pool["end"])) for pool in raw.get("allocation_pools") or ())
    gateway = IPv4Address(raw["gateway_ip"]) if raw.get("gateway_ip") else None
    cidr, mark = IPv4Network(raw["cidr"]), raw.get("description") or ""
    return SiteSubnet(raw["id"], raw["network_id"], raw["name"], cidr, gateway, pools, mark, without_nat)


def _find_subnets_without_nat(apis: OpenStackReader) -> frozenset[str]:
    """Return the ids of the subnets behind gateway routers with SNAT disabled, whose addresses are visible outside."""
    fields = {"fields": ["id", "external_gateway_info"]}
    routers = {
        raw["id"]
        for raw in apis.list_all("network", "/routers", "routers", fields)
        if (raw.get("external_gateway_info") or {}).get("enable_snat") is False
    }
    if not routers:
        return frozenset()
    query = {"device_owner": list(ROUTER_PORT_OWNERS), "fields": ["device_id", "fixed_ips"]}
    ports = apis.list_all("network", "/ports", "ports", query)
    return frozenset(ip["subnet_id"] for port in ports if port["device_id"] in routers for ip in port["fixed_ips"])


def _count_used_addresses(context: QueryContext) -> Mapping[str, int]:
    """Return the number of IP addresses in use in each existing external network that the topology names."""
    named = [edge.given.network for edge in context.needs.edges if edge.given.network]
    counts: dict[str, int] = {}
    for name in named:
        for network in context.apis.list_all(
            "network", "/networks", "networks", {"router:external": "true", "fields": ["id", "name"]}
        ):
            if name in {network["id"], network["name"]}:
                query = {"network_id": network["id"], "fields": "fixed_ips"}
                ports = context.apis.list_all("network", "/ports", "ports", query)
                counts[network["id"]] = sum(len(port["fixed_ips"]) for port in ports)
    return counts


def _read_physical_networks(context: QueryContext) -> PhysicalNetworks:
    """Return the physical networks from Neutron's agents and, if that extension is enabled, its segment ranges."""
    if all(edge.given.network for edge in context.needs.edges):
        return PhysicalNetworks()
    agents = context.apis.list_all("network", "/agents", "agents", {"fields": "configurations"})
    names = {name for agent in agents for name in _list_mapped_networks(agent.get("configurations") or {})}
    vlans: dict[str, list[tuple[int, int]]] = {}
    for raw in _read_segment_ranges(context.apis):
        if raw["network_type"] == "vlan":
            vlans.setdefault(raw["physical_network"], []).append((raw["minimum"], raw["maximum"]))
    return PhysicalNetworks(frozenset(names), {name: tuple(ranges) for name, ranges in vlans.items()})


def _list_mapped_networks(configuration: Mapping[str, Any]) -> Iterator[str]:
    """Yield the physical networks that an Open vSwitch, Linux bridge or OVN agent maps."""
    yield from configuration.get("bridge_mappings") or ()
    yield from configuration.get("interface_mappings") or ()
    for pair in str(configuration.get("bridge-mappings") or "").split(","):
        if ":" in pair:
            yield pair.partition(":")[0]


def _count_free_segments(context: QueryContext) -> int | None:
    """Return how many more tenant networks can be created; overlapping ranges are counted twice."""
    ranges = _read_segment_ranges(context.apis)
    return sum(raw["maximum"] - raw["minimum"] + 1 - len(raw["used"]) for raw in ranges) if ranges else None


def _read_segment_ranges(apis: OpenStackReader) -> list[Mapping[str, Any]]:
    fields = {"fields": ["network_type", "physical_network", "minimum", "maximum", "used"]}  # skip the long free list
    return apis.list_optional("network", "/network-segment-ranges", "network_segment_ranges", fields) or []


def _read_existing_objects(context: QueryContext) -> tuple[TakenName, ...]:
    """Return the existing projects, groups, users and flavors, whose names could clash with the cloud's.

    Only users named `*-builder` are listed, because the deployment creates no others.
    """
    domain = context.apis.find_domain(context.needs.declared.domain)
    listings = (
        ("project", "/projects", "projects", {"domain_id": domain}),
        ("group", "/groups", "groups", {"domain_id": domain}),
        ("user", "/users", "users", {"domain_id": domain, "name__endswith": _BUILDER}),
    )
    taken = [
        TakenName(kind, raw["name"], raw.get("description") or "")
        for kind, path, key, query in (listings if domain else ())  # check P03 reports a missing domain
        for raw in context.apis.list_all("identity", path, key, query)
    ]
    flavors = context.apis.list_all("compute", "/flavors", "flavors", {"is_public": "None"}, _FLAVOR_VERSION)
    return (*taken, *(TakenName("flavor", raw["name"], raw.get("description") or "") for raw in flavors))


def _read_remaining_quota(context: QueryContext) -> Mapping[str, int]:
    if not context.needs.shared_objects:
        return {}
    quota = context.apis.get("network", f"/quotas/{context.project}/details.json")["quota"]
    return {kind: _remaining_quota(quota[kind]) for kind in context.needs.shared_objects if kind in quota}


def _remaining_quota(quota: Mapping[str, int]) -> int:
    return -1 if quota["limit"] < 0 else max(0, quota["limit"] - quota["used"] - quota.get("reserved", 0))


def _read_compute_hosts(context: QueryContext) -> tuple[ComputeHost, ...]:
    services = context.apis.get("compute", "/os-services", {"binary": "nova-compute"})["services"]
    return tuple(ComputeHost(s["host"], s["zone"], s["state"] == "up" and s["status"] == "enabled") for s in services)


def _read_hypervisor_types(context: QueryContext) -> frozenset[str]:
    """Return the site's hypervisor types. They show whether the site is the test lab, which needs no bootable image."""
    listed = context.apis.get("compute", "/os-hypervisors/detail")["hypervisors"]
    return frozenset(str(hypervisor["hypervisor_type"]) for hypervisor in listed)


def _read_images(context: QueryContext) -> tuple[GlanceImage, ...]:
    images: dict[str, GlanceImage] = {}
    for name in context.needs.images:
        if name_or_id := context.needs.declared.images.get(name):
            listed = context.apis.list_all("image", "/images", "images", {"name": name_or_id})
            images |= {raw["id"]: _parse_image(raw) for raw in (*listed, *_find_image_by_id(context.apis, name_or_id))}
    return tuple(images.values())


def _find_image_by_id(apis: OpenStackReader, image_id: str) -> Iterable[Mapping[str, Any]]:
    image = apis.find("image", f"/images/{image_id}") if is_uuid(image_id) else None
    return [image] if image else []


def _parse_image(raw: Mapping[str, Any]) -> GlanceImage:
    machine = raw.get("hw_architecture") or raw.get("architecture") or ""
    limits = raw.get("min_disk") or 0, raw.get("min_ram") or 0
    texts = raw["id"], raw["name"] or "", raw["status"], raw["visibility"], raw.get("disk_format") or ""
    return GlanceImage(*texts, *limits, machine, raw.get("hw_cdrom_bus") or "")


FACT_QUERIES: Mapping[str, Callable[[QueryContext], Any]] = {
    "services": _read_api_versions,
    "roles": _read_roles,
    "implied_roles": _read_implied_roles,
    "has_domain": lambda context: bool(context.apis.find_domain(context.needs.declared.domain)),
    "rule_templates": _read_rule_templates,
    "networks": _read_networks,
    "subnets": _read_subnets,
    "addresses": _count_used_addresses,
    "physical": _read_physical_networks,
    "taken": _read_existing_objects,
    "remaining_quota": _read_remaining_quota,
    "segments": _count_free_segments,
    "free_capacity": lambda context: read_free_capacity(
        context.apis, with_disk=not context.needs.declared.boot_from_volume
    ),
    "hosts": _read_compute_hosts,
    "volume_types": lambda context: read_volume_types(context.apis, context.needs),
    "pools": lambda context: read_cinder_pools(context.apis, context.needs),
    "conventions": lambda context: read_conventions(context.apis, with_volumes=bool(context.needs.volumes_gb)),
    "hypervisors": _read_hypervisor_types,
    "images": _read_images,
    "copies": lambda context: read_copy_facts(context.needs) if context.needs.protected else NOT_QUERIED,
}


def read_free_capacity(apis: OpenStackReader, *, with_disk: bool = True) -> tuple[FreeCapacity, ...]:
    """Return the free capacity of each resource provider according to Placement; full and disabled ones are omitted."""
    query = {"resources": "VCPU:1,MEMORY_MB:1" + ",DISK_GB:1" * with_disk}
    summaries = apis.get("placement", "/allocation_candidates", query, PLACEMENT_VERSION)["provider_summaries"]
    listed = apis.list_all("compute", "/os-hypervisors/detail", "hypervisors", version=HYPERVISOR_UUID_VERSION)
    hypervisors = {raw["id"]: raw for raw in listed}
    return tuple(
        _parse_provider(summary["resources"], hypervisors.get(provider, {}))
        for provider, summary in summaries.items()
        if DISABLED_TRAIT not in summary.get("traits", ())
    )


def _parse_provider(resources: Mapping[str, Mapping[str, int]], hypervisor: Mapping[str, Any]) -> FreeCapacity:
    def count_free(kind: str) -> int:
        return max(0, resources[kind]["capacity"] - resources[kind]["used"]) if kind in resources else 0

    # Nova's fake driver stores no disks, so its hosts cannot be reporting one pool.
    may_share_disk = "DISK_GB" in resources and hypervisor.get("hypervisor_type", "fake") != "fake"
    return FreeCapacity(
        count_free("VCPU"),
        count_free("MEMORY_MB"),
        count_free("DISK_GB") if "DISK_GB" in resources else None,
        host=(hypervisor.get("service") or {}).get("host", ""),
        disk_size_gb=resources["DISK_GB"]["capacity"] if may_share_disk else None,
    )


def read_cinder_pools(apis: OpenStackReader, needs: SiteRequirements) -> tuple[CinderPool, ...]:
    """Return the Cinder pools available for the site's volumes, limited to its `volume_zone` if one is set."""
    if not needs.volumes_gb:
        return ()
    pools = apis.get("block-storage", "/scheduler-stats/get_pools", {"detail": "true"})["pools"]
    if zone := needs.declared.volume_zone:
        services = apis.get("block-storage", "/os-services", {"binary": "cinder-volume"})["services"]
        here = {service["host"] for service in services if service["zone"] == zone}
        elsewhere = {service["host"] for service in services} - here
        # The pools of a clustered backend carry the cluster's name, so only those known to be elsewhere are dropped.
        pools = [pool for pool in pools if here and pool["name"].partition("#")[0] not in elsewhere]
    # Several cinder-volume services can each report the same Ceph pool.
    distinct = {}
    for pool in pools:
        (host, _, name), capabilities = pool["name"].partition("#"), pool.get("capabilities") or {}
        distinct[capabilities.get("location_info") or host, name] = parse_cinder_pool(pool["name"], capabilities)
    return tuple(distinct.values())


def read_volume_types(apis: OpenStackReader, needs: SiteRequirements) -> Mapping[str, str]:
    """Return the names of the volume types that every project may use, by ID, if the topology names any."""
    if not any(servers.volume_type for servers in needs.servers):
        return {}
    listed = apis.get("block-storage", "/types", {"is_public": "true"})["volume_types"]
    return {one["id"]: one["name"] for one in listed}


def parse_cinder_pool(name: str, capabilities: Mapping[str, Any]) -> CinderPool:
    """Build a CinderPool from its reported capabilities, computing free space as Cinder's capacity filter does."""
    free, total = (_parse_number(capabilities.get(key)) for key in ("free_capacity_gb", "total_capacity_gb"))
    if free is None or "total_capacity_gb" not in capabilities:
        return CinderPool(name, free)
    reserved_percent = _parse_number(capabilities.get("reserved_percentage")) or 0.0
    if total is None:  # `infinite` or `unknown`: Cinder cannot compute a reserve, and refuses the pool if it has one
        return CinderPool(name, 0.0 if reserved_percent else None)
    usable = total - math.floor(total * reserved_percent / 100)
    allocated = capabilities.get("allocated_capacity_gb")
    provisioned = _parse_number(capabilities.get("provisioned_capacity_gb", allocated)) or 0.0
    if not capabilities.get("thin_provisioning_support"):
        return CinderPool(name, max(0.0, min(free, usable - provisioned)))
    reported = capabilities.get("max_over_subscription_ratio")
    ratio = _parse_number(reported) or DEFAULT_OVERSUBSCRIPTION
    if reported == "auto" and provisioned:
        ratio = 1 + provisioned / (total - free + 1)
    return CinderPool(name, max(0.0, usable * ratio - provisioned) if ratio >= 1 else 0.0, physical_gb=free)


def _parse_number(value: Any) -> float | None:
    """Parse a Cinder driver's numeric or string value as a float; return None for words such as `infinite`."""
    try:
        number = float(value)
    except TypeError, ValueError:
        return None
    return number if math.isfinite(number) else None
