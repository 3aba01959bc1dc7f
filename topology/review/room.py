"""Review rules for capacity: quotas, site resources (also after a site is lost) and IP addresses."""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Iterable, Iterator, Mapping
from ipaddress import IPv4Network

from govcloud.text import Text
from topology.addressing.addresses import edge_pool, fixed_range, pool
from topology.addressing.slots import SITE_BITS
from topology.derived.service_kind import accepted
from topology.diagnostics.check import Flaw
from topology.diagnostics.rules import Path
from topology.model import Cloud, External
from topology.review.context import ServerSet, Situation, demand, doubt, flaw

GIB_PER_TIB = 1024
DEFAULT_RULES = 2
"""Neutron adds two egress rules, for IPv4 and IPv6, to each new security group."""
TAKEN = 3
"""Unusable addresses per subnet: the network address, the gateway and the broadcast address."""
ALL_SERVERS = 4
"""The lowest GB/T 20988 level that requires standby capacity for all servers at another site."""
_CAPACITY = {"vcpus": 1, "ram_gb": 1, "disk_tb": GIB_PER_TIB}
_OF_CAPACITY = {"vcpus": "vcpus", "ram_gb": "ram_gb", "disk_tb": "disk_gb"}


def _quotas(situation: Situation) -> Iterator[Flaw]:
    """Yield each quota that is too small, once. If one server exceeds every quota, report its size instead."""
    by_place: defaultdict[tuple[str, str], list[ServerSet]] = defaultdict(list)
    for one in situation.server_sets:
        by_place[one.department, one.site].append(one)
    quotas = {name: department.quota for name, department in situation.cloud.departments.items()}
    largest = {key: max(getattr(quota, key) for quota in quotas.values()) for key in _SIZES} if quotas else {}
    told: set[Path] = set()
    for (department, site), sets in by_place.items():
        taken = demand(sets)
        taken["networks"] = len({one.zone for one in sets})
        taken["security_group_rules"] = _rules(situation.cloud, sets)
        for key, needed in taken.items():
            allowed = getattr(quotas[department], key)
            if needed <= allowed:
                continue
            huge = [one for one in sets if key in _SIZES and _size(one, key) > largest[key]]
            flaw = _huge(situation.cloud, huge[0], key) if huge else _over(department, site, key, needed, allowed)
            if flaw.path not in told:
                told.add(flaw.path)
                yield flaw


_SIZES = ("vcpus", "ram_gb", "disk_gb")


def _size(one: ServerSet, key: str) -> int:
    size: int = one.volume_gb if key == "disk_gb" else getattr(one.flavor, key)
    return size


def _huge(cloud: Cloud, one: ServerSet, key: str) -> Flaw:
    section, name, *rest = map(str, one.path)
    owner: Path = (section, name)
    if rest:
        owner = ("templates", cloud.departments[name].applications[rest[1]].template)
    path = (*owner, "volume_gb") if key == "disk_gb" else (*owner, "flavor", key)
    size = _size(one, key)
    message = Text(
        f"{size:,} for a single server exceeds every department's quota", f"单台服务器 {size:,} 超过任何部门的配额"
    )
    return Flaw(
        path, message, Text("correct the value or its unit, or raise the quota", "请更正数值或单位，或提高配额")
    )


def _over(department: str, site: str, key: str, needed: int, allowed: int) -> Flaw:
    message = Text(
        f"its servers at {site} need {needed:,}, but the quota is {allowed:,}",
        f"其服务器在 {site} 需要 {needed:,}，而配额为 {allowed:,}",
    )
    fix = Text(f"raise it to at least {needed}, or declare fewer resources", f"请提高到 {needed} 或以上，或减少需求")
    return Flaw(("departments", department, "quota", key), message, fix)


def _rules(cloud: Cloud, sets: Iterable[ServerSet]) -> int:
    """Return the minimum number of security group rules that these servers need."""
    total = 0
    for one in sets:
        section, name, *rest = one.path
        if section == "services":
            rules = len(accepted(cloud, str(name))) + len(set(cloud.services[str(name)].openings))
        else:
            application = cloud.departments[str(name)].applications[str(rest[1])]
            rules = len(set(cloud.templates[application.template].openings))
        total += rules + DEFAULT_RULES * bool(rules)
    return total


def _short(cloud: Cloud, sites: Iterable[str], taken: Mapping[str, int]) -> Iterator[tuple[str, int, int]]:
    """Yield (key, needed, available) for each `capacity` key of which the sites together have too little."""
    held = [cloud.sites[site].capacity for site in sites]
    for key, unit in _CAPACITY.items():
        needed, there = -(-taken[_OF_CAPACITY[key]] // unit), sum(getattr(one, key) for one in held)
        if needed > there:
            yield key, needed, there


def _capacity(situation: Situation) -> Iterator[Flaw]:
    for site, taken in situation.demand.items():
        for key, needed, there in _short(situation.cloud, (site,), taken):
            message = Text(
                f"the servers declared at this site need {needed:,}, but its capacity is {there:,}",
                f"此处声明的内容需要 {needed:,}，而可提供 {there:,}",
            )
            yield Flaw(("sites", site, "capacity", key), message, _LARGER)


def _full(situation: Situation) -> set[tuple[str, str]]:
    """Return the (site, capacity key) pairs that are insufficient even without a failure."""
    return {
        (site, key) for site, taken in situation.demand.items() for key, _, _ in _short(situation.cloud, (site,), taken)
    }


def _after_a_site(situation: Situation) -> Iterator[Flaw]:
    """Yield the capacity that the remaining active sites lack to take over the servers of a lost one."""
    taken, full = situation.demand, _full(situation)
    needed_by_all = sum((taken[site] for site in situation.active), Counter[str]())
    for lost in situation.active if len(situation.active) > 1 else ():
        rest = [site for site in situation.active if site != lost]
        for key, needed, there in _short(situation.cloud, rest, needed_by_all):
            if (rest[0], key) in full:
                continue
            full.add((rest[0], key))
            names = ", ".join(rest)
            message = Text(
                f"if {lost} is lost, the servers need {needed:,} at {names}, but the capacity is {there:,}",
                f"失去 {lost} 后，{names} 共需承担 {needed:,}，而可提供 {there:,}",
            )
            yield Flaw(("sites", rest[0], "capacity", key), message, _LARGER)


def _after_the_city(situation: Situation) -> Iterator[Flaw]:
    """Yield the capacity that the DR sites lack to run the load of the largest active site if all are lost."""
    full = _full(situation)
    taken = {
        site: demand(one for one in situation.server_sets if one.site == site and _starts_elsewhere(situation, one))
        for site in situation.active
    }
    waiting = [site for site in situation.cloud.sites if site not in situation.active]
    largest: Counter[str] = Counter()
    for site in situation.active:
        largest |= taken[site]
    for key, needed, there in _short(situation.cloud, waiting, largest) if waiting else ():
        if (waiting[0], key) in full:
            continue
        message = Text(
            f"if the active sites are lost, the servers need {needed:,} here, but the capacity is {there:,}",
            f"生产中心全部失效后，此处须启动 {needed:,}，而可提供 {there:,}",
        )
        yield Flaw(("sites", waiting[0], "capacity", key), message, _LARGER)


def _starts_elsewhere(situation: Situation, one: ServerSet) -> bool:
    tier = situation.tier(one.tier)
    return tier is None or tier.gbt20988 >= ALL_SERVERS


_LARGER = Text("correct the value, add capacity, or declare fewer resources", "请更正数值、扩容，或减少声明的内容")


def _large_quotas(situation: Situation) -> Iterator[Flaw]:
    for name, department in situation.cloud.departments.items():
        for key, unit in _CAPACITY.items():
            mine = getattr(department.quota, _OF_CAPACITY[key])
            most = max(getattr(situation.cloud.sites[site].capacity, key) for site in situation.cloud.sites_of(name))
            if mine > most * unit:
                message = Text(
                    f"the quota of {mine:,} exceeds the capacity of the department's largest site ({most * unit:,})",
                    f"{mine:,} 超过其任一中心的总量（{most * unit:,}）",
                )
                path = ("departments", name, "quota", _OF_CAPACITY[key])
                yield Flaw(path, message, Text("correct the value or its unit", "请更正数值或单位"))


def _subnets(situation: Situation) -> Iterator[Flaw]:
    """Yield subnets with too few addresses. Service servers use the fixed range, and other servers the pool."""
    held: Counter[tuple[str, str, str, bool]] = Counter()
    for one in situation.server_sets:
        held[one.department, one.site, one.zone, one.path[0] == "services"] += one.servers
    told = set()
    for (department, site, zone, planned), count in held.items():
        prefix = situation.cloud.zones[zone].subnet_prefix
        subnet = IPv4Network((0, prefix))
        room = len(fixed_range(subnet) if planned else pool(subnet))
        if count > room and (department, zone, planned) not in told:
            told.add((department, zone, planned))
            kind, zh = ("service servers", "服务的服务器") if planned else ("servers", "服务器")
            message = Text(
                f"{department} has {count} {kind} at {site}, but a /{prefix} has only {room} addresses for them",
                f"{department} 在 {site} 有 {count} 台{zh}，而 /{prefix} 只能容纳 {room} 台",
            )
            yield Flaw(("zones", zone, "subnet_prefix"), message, _SPREAD if planned else _WIDER)


_WIDER = Text(
    "use larger subnets (a smaller subnet_prefix), or fewer servers", "请扩大子网（减小 subnet_prefix），或减少服务器"
)
_SPREAD = Text("place fewer servers, or give a service to another department", "请减少服务器，或把某个服务划归其他部门")


def _edges(situation: Situation) -> Iterator[Flaw]:
    """Yield sites whose first edge zone has too few addresses for the routers and floating IPs."""
    zone = next((name for name, one in situation.cloud.zones.items() if one.kind == "edge"), None)
    for site in situation.cloud.sites if zone else ():
        room = _edge_room(situation.cloud, str(zone), site)
        here = [one for one in situation.server_sets if one.site == site]
        routers = len({(one.department, one.zone) for one in here})
        entered = situation.cloud.sites[site].access.floating
        needed = routers + sum(one.servers for one in here if one.floating or (entered and one.path[0] == "services"))
        if room is not None and needed > room:
            message = Text(
                f"{site} needs {needed} external addresses ({routers} for routers), but only {room} are available",
                f"{site} 需要 {needed} 个地址（其中路由器 {routers} 个），而可分配 {room} 个",
            )
            fix = Text("request a larger range, or use fewer floating IPs", "请申请更大的网段，或减少浮动地址")
            yield Flaw(("sites", site, "external", str(zone)), message, fix)


def _edge_room(cloud: Cloud, zone: str, site: str) -> int | None:
    """Return how many addresses an edge zone can allocate at a site, or None if only the provider knows."""
    given, own = cloud.sites[site].external.get(zone, External()), cloud.zones[zone].cidr
    if given.network and not given.pool:
        return given.cidr.num_addresses - TAKEN if given.cidr else None
    subnet = given.cidr or (IPv4Network((0, own.prefixlen + SITE_BITS)) if own else None)
    return len(edge_pool(subnet, given)) if subnet else None


def _in_an_edge(situation: Situation) -> Iterator[Flaw]:
    zones = situation.cloud.zones
    named = [(("templates", name, "zone"), template.zone) for name, template in situation.cloud.templates.items()]
    named += [(("services", name, "zone"), service.zone or "") for name, service in situation.cloud.services.items()]
    for path, zone in named:
        if zone in zones and zones[zone].kind == "edge":
            message = Text(
                f"zone {zone} provides floating IPs and cannot host servers",
                f"网络区 {zone} 提供浮动地址，不承载服务器",
            )
            yield Flaw(path, message, Text("name a zone of kind tenant", "请填写 kind 为 tenant 的网络区"))


def _beside_private(situation: Situation) -> Iterator[Flaw]:
    """Yield public ranges that resemble private ones. Other public ranges may really be assigned to the cloud."""
    for name, zone in situation.cloud.zones.items():
        if (
            zone.cidr
            and zone.kind == "tenant"
            and zone.cidr.is_global
            and zone.cidr.network_address.packed[0] in _ALIKE
        ):
            message = Text(
                f"{zone.cidr} is a public range: servers here could not reach its real owners",
                f"{zone.cidr} 属于互联网地址：此处的服务器将无法访问其真正的持有者",
            )
            fix = Text(f"use a private range: {_PRIVATE}", f"私有地址为 {_PRIVATE}")
            yield Flaw(("zones", name, "cidr"), message, fix)


_ALIKE = frozenset({100, 172, 192})
_PRIVATE = "10.0.0.0/8, 172.16.0.0/12, 192.168.0.0/16, 100.64.0.0/10"


ROOM_REVIEWS = (
    flaw(
        "T541",
        "Declared resources fit the project's quota; Nova, Cinder and Neutron reject anything above it.",
        "Nova、Cinder 和 Neutron 会拒绝超出项目配额的请求。",
        _quotas,
    ),
    doubt(
        "T542", "A site has enough capacity for the servers declared there.", "中心须能容纳在此声明的内容。", _capacity
    ),
    doubt(
        "T543",
        "If an active site is lost, the other active sites have enough capacity for its servers too.",
        "失去一个生产中心时，其余中心须能同时容纳它的服务器。",
        _after_a_site,
    ),
    doubt(
        "T544",
        "The DR sites have enough capacity for one active site's workloads of GB/T 20988 level 4 and above.",
        "灾备中心须能容纳一个生产中心所运行、且声明为 GB/T 20988 4 级及以上的内容。",
        _after_the_city,
    ),
    doubt(
        "T549",
        "Only a part of 172.*, 192.* and 100.* is private.",
        "172.*、192.* 和 100.* 中只有一部分是私有地址。",
        _beside_private,
    ),
    doubt("T545", "A quota does not exceed the capacity of a whole site.", "配额不应超过整个中心。", _large_quotas),
    flaw(
        "T548",
        "Servers are placed in a tenant zone; an edge zone has no subnets for them.",
        "服务器位于 tenant 网络区；edge 区没有供其使用的子网。",
        _in_an_edge,
    ),
    flaw(
        "T546",
        "Each server needs an address in its department's subnet; 8 addresses per subnet are reserved for services.",
        "每台服务器在部门子网中各有一个地址；每个子网为服务保留 8 个。",
        _subnets,
    ),
    flaw(
        "T547",
        "Each router and each floating IP needs one address in the edge zone.",
        "每个路由器和每个浮动地址各占用 edge 区的一个地址。",
        _edges,
    ),
)
