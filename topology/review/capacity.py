"""Review rules for capacity: quotas, site resources (also after a site is lost) and IP addresses."""

from collections import Counter, defaultdict
from collections.abc import Iterable, Iterator, Mapping
from ipaddress import IPv4Network

from govcloud.text import Text
from topology.addressing.addresses import edge_pool, get_slot_layout
from topology.addressing.slots import SITE_BITS
from topology.derived.application_traffic import list_self_managed_ingress
from topology.derived.applications import DeclaredApplication
from topology.derived.service_kind import list_ingress_rules
from topology.diagnostics.rules import Path, Problem
from topology.model import Cloud, External
from topology.review.context import ReviewContext, ServerSet, error_rule, note_rule, sum_resources, warning_rule

GIB_PER_TIB = 1024
DEFAULT_RULES = 2
"""Neutron adds two egress rules, for IPv4 and IPv6, to each new security group."""
RESERVED_ADDRESSES = 3
"""Unusable addresses per subnet: the network address, the gateway and the broadcast address."""
FULL_STANDBY_LEVEL = 4
"""The lowest GB/T 20988 level that requires standby capacity for all servers at another site."""
MAX_QUOTA_OVERCOMMIT = 2
_CAPACITY_UNITS = {"vcpus": 1, "ram_gb": 1, "disk_tb": GIB_PER_TIB}
_QUOTA_KEY_BY_CAPACITY = {"vcpus": "vcpus", "ram_gb": "ram_gb", "disk_tb": "disk_gb"}


def _find_exceeded_quotas(context: ReviewContext) -> Iterator[Problem]:
    """Yield one problem for each department quota that is too small for the declared servers.

    If a single server is larger than every department's quota, that server's size is reported instead.
    """
    by_place: defaultdict[tuple[str, str], list[ServerSet]] = defaultdict(list)
    for one in context.server_sets:
        by_place[one.department, one.site].append(one)
    quotas = {name: department.quota for name, department in context.cloud.departments.items()}
    largest = {key: max(getattr(quota, key) for quota in quotas.values()) for key in _SIZES} if quotas else {}
    reported: set[Path] = set()
    for (department, site), sets in by_place.items():
        usage = sum_resources(sets)
        usage["networks"] = len({one.zone for one in sets})
        usage["security_group_rules"] = _count_security_group_rules(context.cloud, sets)
        for key, needed in usage.items():
            allowed = getattr(quotas[department], key)
            if needed <= allowed:
                continue
            huge = [one for one in sets if key in _SIZES and _get_server_size(one, key) > largest[key]]
            problem = (
                _report_oversized_server(context.cloud, huge[0], key)
                if huge
                else _report_exceeded_quota(department, site, key, needed, allowed)
            )
            if problem.path not in reported:
                reported.add(problem.path)
                yield problem


_SIZES = ("vcpus", "ram_gb", "disk_gb")


def _get_server_size(one: ServerSet, key: str) -> int:
    size: int = one.volume_gb if key == "disk_gb" else getattr(one.flavor, key)
    return size


def _report_oversized_server(cloud: Cloud, one: ServerSet, key: str) -> Problem:
    section, name, *rest = map(str, one.path)
    owner: Path = (section, name)
    if rest:
        owner = ("templates", str(cloud.departments[name].applications[rest[1]].template))
    path = (*owner, "volume_gb") if key == "disk_gb" else (*owner, "flavor", key)
    size = _get_server_size(one, key)
    message = Text(
        f"{key} of {size:,} for a single server exceeds every department's quota",
        f"单台服务器 {size:,} 超过任何部门的配额",
    )
    return Problem(
        path, message, Text("correct the value or its unit, or raise the quota", "请更正数值或单位，或提高配额")
    )


def _report_exceeded_quota(department: str, site: str, key: str, needed: int, allowed: int) -> Problem:
    message = Text(
        f"the department's servers at {site} need {needed:,} {key}, but the quota is {allowed:,}",
        f"其服务器在 {site} 需要 {needed:,}，而配额为 {allowed:,}",
    )
    fix = Text(
        f"raise the quota to at least {needed}, or declare fewer resources", f"请提高到 {needed} 或以上，或减少需求"
    )
    return Problem(("departments", department, "quota", key), message, fix)


def _count_security_group_rules(cloud: Cloud, sets: Iterable[ServerSet]) -> int:
    """Return the minimum number of security group rules that these servers need."""
    total = 0
    for one in sets:
        if one.service:
            rules = len(list_ingress_rules(cloud, one.service)) + len(set(cloud.services[one.service].openings))
        else:
            key = str(one.path[-1])
            application = DeclaredApplication(one.department, key, cloud.departments[one.department].applications[key])
            rules = len(set(cloud.get_template(application.spec).openings))
            rules += len(set(list_self_managed_ingress(cloud, application)))
        total += rules + DEFAULT_RULES * bool(rules)
    return total


def list_shortfalls(cloud: Cloud, sites: Iterable[str], usage: Mapping[str, int]) -> Iterator[tuple[str, int, int]]:
    """Yield (resource, needed, available) wherever the sites' combined vCPUs, memory or disk fall short of `usage`."""
    capacities = [cloud.sites[site].capacity for site in sites]
    for key, unit in _CAPACITY_UNITS.items():
        needed, available = -(-usage[_QUOTA_KEY_BY_CAPACITY[key]] // unit), sum(getattr(one, key) for one in capacities)
        if needed > available:
            yield key, needed, available


def _find_overcommitted_sites(context: ReviewContext) -> Iterator[Problem]:
    for site, usage in context.demand.items():
        for key, needed, available in list_shortfalls(context.cloud, (site,), usage):
            message = Text(
                f"the servers declared at this site need {needed:,} {key}, but its capacity is {available:,}",
                f"此处声明的内容需要 {needed:,}，而可提供 {available:,}",
            )
            yield Problem(("sites", site, "capacity", key), message, _ADD_CAPACITY_FIX)


def _list_overcommitted(context: ReviewContext) -> set[tuple[str, str]]:
    """Return (site, resource) for each vCPU, memory or disk capacity that is exceeded in normal operation."""
    return {
        (site, key)
        for site, usage in context.demand.items()
        for key, _, _ in list_shortfalls(context.cloud, (site,), usage)
    }


def _find_shortfall_after_site_loss(context: ReviewContext) -> Iterator[Problem]:
    """Yield a problem for each resource that the other active sites lack to run a lost site's servers."""
    usage, full = context.demand, _list_overcommitted(context)
    needed_by_all = sum((usage[site] for site in context.active_sites), Counter[str]())
    for lost in context.active_sites if len(context.active_sites) > 1 else ():
        rest = [site for site in context.active_sites if site != lost]
        for key, needed, available in list_shortfalls(context.cloud, rest, needed_by_all):
            if (rest[0], key) in full:
                continue
            full.add((rest[0], key))
            names = ", ".join(rest)
            message = Text(
                f"if {lost} is lost, the servers need {needed:,} {key} at {names}, but the capacity is {available:,}",
                f"失去 {lost} 后，{names} 共需承担 {needed:,}，而可提供 {available:,}",
            )
            yield Problem(("sites", rest[0], "capacity", key), message, _ADD_CAPACITY_FIX)


def _find_shortfall_after_city_loss(context: ReviewContext) -> Iterator[Problem]:
    """Yield a problem for each resource that the DR sites lack to run the largest active site's servers."""
    full = _list_overcommitted(context)
    usage = {
        site: sum_resources(one for one in context.server_sets if one.site == site and _needs_dr_capacity(context, one))
        for site in context.active_sites
    }
    waiting = [site for site in context.cloud.sites if site not in context.active_sites]
    largest: Counter[str] = Counter()
    for site in context.active_sites:
        largest |= usage[site]
    for key, needed, available in list_shortfalls(context.cloud, waiting, largest) if waiting else ():
        if (waiting[0], key) in full:
            continue
        message = Text(
            f"if the active sites are lost, the servers need {needed:,} {key} here, but the capacity is {available:,}",
            f"生产中心全部失效后，此处须启动 {needed:,}，而可提供 {available:,}",
        )
        yield Problem(("sites", waiting[0], "capacity", key), message, _ADD_CAPACITY_FIX)


def _needs_dr_capacity(context: ReviewContext, one: ServerSet) -> bool:
    tier = context.tier(one.tier)
    return tier is None or tier.gbt20988 >= FULL_STANDBY_LEVEL


_ADD_CAPACITY_FIX = Text(
    "correct the value, add capacity, or declare fewer resources", "请更正数值、扩容，或减少声明的内容"
)


def _find_oversized_quotas(context: ReviewContext) -> Iterator[Problem]:
    for name, department in context.cloud.departments.items():
        for key, unit in _CAPACITY_UNITS.items() if context.cloud.sites_of(name) else ():
            quota = getattr(department.quota, _QUOTA_KEY_BY_CAPACITY[key])
            most = max(getattr(context.cloud.sites[site].capacity, key) for site in context.cloud.sites_of(name))
            if quota > most * unit:
                message = Text(
                    f"the quota of {quota:,} exceeds the capacity of the department's largest site ({most * unit:,})",
                    f"{quota:,} 超过其任一中心的总量（{most * unit:,}）",
                )
                path = ("departments", name, "quota", _QUOTA_KEY_BY_CAPACITY[key])
                yield Problem(path, message, Text("correct the value or its unit", "请更正数值或单位"))


def _find_oversold_sites(context: ReviewContext) -> Iterator[Problem]:
    """Yield a problem for each active site whose departments' quotas add up to more than twice its capacity.

    DR sites are not checked, because they are smaller by design.
    """
    cloud = context.cloud
    for site in context.active_sites:
        quotas = [one.quota for name, one in cloud.departments.items() if site in cloud.sites_of(name)]
        for key, unit in _CAPACITY_UNITS.items():
            capacity = getattr(cloud.sites[site].capacity, key) * unit
            # Rule T545 reports a single quota above the capacity.
            promised = sum(min(getattr(quota, _QUOTA_KEY_BY_CAPACITY[key]), capacity) for quota in quotas)
            if promised > MAX_QUOTA_OVERCOMMIT * capacity:
                message = Text(
                    f"the quotas at {site} add up to {promised / capacity:.1f} times its {key}",
                    f"{site} 各部门的配额合计为其 {key} 的 {promised / capacity:.1f} 倍",
                )
                fix = Text("lower the quotas, or add capacity", "请调低配额，或扩容")
                yield Problem(("sites", site, "capacity", key), message, fix)


def _find_undersized_subnets(context: ReviewContext) -> Iterator[Problem]:
    """Yield a problem for each subnet size that leaves too few addresses for the declared servers.

    Servers of services and of managed or routed applications use fixed addresses, and those beyond the reserved ones
    reduce the pool of the others.
    """
    address_counts: Counter[tuple[str, str, str, bool]] = Counter()
    for one in context.server_sets:
        address_counts[one.department, one.site, one.zone, one.has_fixed_addresses] += one.servers
    reported = set()
    for (department, site, zone, planned), count in address_counts.items():
        prefix = context.cloud.zones[zone].subnet_prefix
        layout, fixed = get_slot_layout(IPv4Network((0, prefix))), address_counts[department, site, zone, True]
        pool = max(0, layout.capacity - fixed) if fixed > layout.reserved else layout.total - layout.reserved
        available = layout.capacity if planned else pool
        if count > available and (department, zone, planned) not in reported:
            reported.add((department, zone, planned))
            kind, zh = ("servers with fixed addresses", "使用固定地址的服务器") if planned else ("servers", "服务器")
            message = Text(
                f"{department} has {count} {kind} at {site}, but a /{prefix} has only {available} addresses for them",
                f"{department} 在 {site} 有 {count} 台{zh}，而 /{prefix} 只能容纳 {available} 台",
            )
            yield Problem(("zones", zone, "subnet_prefix"), message, _SPREAD if planned else _WIDER)


_WIDER = Text(
    "use larger subnets (a smaller subnet_prefix), or fewer servers", "请扩大子网（减小 subnet_prefix），或减少服务器"
)
_SPREAD = Text(
    "place fewer servers, or give a service or application to another department",
    "请减少服务器，或把某个服务或应用划归其他部门",
)


def _find_undersized_edge_pools(context: ReviewContext) -> Iterator[Problem]:
    """Yield a problem for each site whose external network has too few addresses for its routers and floating IPs."""
    zone = next((name for name, one in context.cloud.zones.items() if one.kind == "edge"), None)
    for site in context.cloud.sites if zone else ():
        available = _count_edge_addresses(context.cloud, str(zone), site)
        here = [one for one in context.server_sets if one.site == site]
        routers = len({(one.department, one.zone) for one in here})
        entered = context.cloud.sites[site].access.floating
        needed = routers + sum(one.servers for one in here if one.floating or (entered and one.service))
        if available is not None and needed > available:
            message = Text(
                f"{site} needs {needed} external addresses ({routers} for routers), but only {available} are available",
                f"{site} 需要 {needed} 个地址（其中路由器 {routers} 个），而可分配 {available} 个",
            )
            fix = Text("request a larger range, or use fewer floating IPs", "请申请更大的网段，或减少浮动地址")
            yield Problem(("sites", site, "external", str(zone)), message, fix)


def _count_edge_addresses(cloud: Cloud, zone: str, site: str) -> int | None:
    """Return how many addresses an edge zone can allocate at a site, or None if only the provider knows."""
    given, own = cloud.sites[site].external.get(zone, External()), cloud.zones[zone].cidr
    if given.network and not given.pool:
        return given.cidr.num_addresses - RESERVED_ADDRESSES if given.cidr else None
    subnet = given.cidr or (IPv4Network((0, own.prefixlen + SITE_BITS)) if own else None)
    return len(edge_pool(subnet, given)) if subnet else None


def _find_servers_in_edge_zones(context: ReviewContext) -> Iterator[Problem]:
    zones = context.cloud.zones
    named = [(("templates", name, "zone"), template.zone) for name, template in context.cloud.templates.items()]
    named += [(("services", name, "zone"), one.zone or "") for name, one in context.cloud.declared_services.items()]
    for path, zone in named:
        if zone in zones and zones[zone].kind == "edge":
            message = Text(
                f"zone {zone} provides floating IPs and cannot host servers",
                f"网络区 {zone} 提供浮动地址，不承载服务器",
            )
            yield Problem(path, message, Text("name a zone of kind tenant", "请填写 kind 为 tenant 的网络区"))


def is_nearly_private(network: IPv4Network) -> bool:
    return network.is_global and network.network_address.packed[0] in _PARTLY_PRIVATE_OCTETS


def _find_nearly_private_ranges(context: ReviewContext) -> Iterator[Problem]:
    """Yield a problem for each zone CIDR that looks private but is public, such as 172.32.0.0/12."""
    for name, zone in context.cloud.zones.items():
        if zone.cidr and zone.kind == "tenant" and is_nearly_private(zone.cidr):
            message = Text(
                f"{zone.cidr} is a public range: servers in this zone could not reach internet hosts in that range",
                f"{zone.cidr} 属于互联网地址：此处的服务器将无法访问其真正的持有者",
            )
            fix = Text(f"use a private range: {_PRIVATE}", f"私有地址为 {_PRIVATE}")
            yield Problem(("zones", name, "cidr"), message, fix)


_PARTLY_PRIVATE_OCTETS = frozenset({100, 172, 192})
_PRIVATE = "10.0.0.0/8, 172.16.0.0/12, 192.168.0.0/16, 100.64.0.0/10"


CAPACITY_REVIEWS = (
    error_rule(
        "T541",
        "Declared resources fit the project's quota; Nova, Cinder and Neutron reject anything above it.",
        "Nova、Cinder 和 Neutron 会拒绝超出项目配额的请求。",
        _find_exceeded_quotas,
    ),
    warning_rule(
        "T542",
        "A site has enough capacity for the servers declared there.",
        "中心须能容纳在此声明的内容。",
        _find_overcommitted_sites,
    ),
    warning_rule(
        "T543",
        "If an active site is lost, the other active sites have enough capacity for its servers too.",
        "失去一个生产中心时，其余中心须能同时容纳它的服务器。",
        _find_shortfall_after_site_loss,
    ),
    warning_rule(
        "T544",
        "The DR sites have enough capacity for one active site's workloads of GB/T 20988 level 4 and above.",
        "灾备中心须能容纳一个生产中心所运行、且声明为 GB/T 20988 4 级及以上的内容。",
        _find_shortfall_after_city_loss,
    ),
    warning_rule(
        "T549",
        "A tenant zone in 172.*, 192.* or 100.* stays within the private part of that range.",
        "位于 172.*、192.* 或 100.* 的 tenant 网络区须在其私有地址范围之内。",
        _find_nearly_private_ranges,
    ),
    warning_rule(
        "T545",
        "A quota does not exceed the capacity of a whole site.",
        "配额不应超过整个中心。",
        _find_oversized_quotas,
    ),
    note_rule(
        "T869",
        "The quotas at an active site add up to at most twice its capacity, to keep a reserve for failover.",
        "生产中心的配额合计不超过其容量的两倍，否则租户可能占满为故障切换预留的资源。",
        _find_oversold_sites,
    ),
    error_rule(
        "T548",
        "Servers are placed in a tenant zone; an edge zone has no subnets for them.",
        "服务器位于 tenant 网络区；edge 区没有供其使用的子网。",
        _find_servers_in_edge_zones,
    ),
    error_rule(
        "T546",
        "Each server needs an address in its department's subnet.",
        "每台服务器在部门子网中各有一个地址。",
        _find_undersized_subnets,
    ),
    error_rule(
        "T547",
        "Each router and each floating IP needs one address in the edge zone.",
        "每个路由器和每个浮动地址各占用 edge 区的一个地址。",
        _find_undersized_edge_pools,
    ),
)
