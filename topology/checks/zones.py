"""Checks of network zones: their address ranges, their size and their use."""

from collections.abc import Callable, Iterator
from ipaddress import IPv4Network

from govcloud.text import Text
from topology.addressing.slots import AddressLedger, find_allocation_errors
from topology.checks.provider import list_external_networks, list_floating_pools
from topology.diagnostics.rules import Path, Problem, TopologyCheck, ValidationRule
from topology.model import Cloud

LINK_NETWORK = IPv4Network("198.18.0.0/15")
"""The range from which the endpoints of links between sites get their addresses."""


def _build_addressing_check(kind: str) -> Callable[[Cloud], Iterator[Problem]]:
    """Return a validation check that reports the IP address allocation errors with the ID `kind`."""

    def run(cloud: Cloud) -> Iterator[Problem]:
        for fault in find_allocation_errors(cloud, AddressLedger()):
            if fault.id == kind:
                yield Problem(tuple(fault.path.split(".")), fault.message, fault.fix)

    return run


def _list_ranges(cloud: Cloud) -> Iterator[tuple[Path, str, IPv4Network]]:
    """Yield (topology path, zone, CIDR) for each declared address range: the zones' first, then the providers'."""
    yield from ((("zones", name, "cidr"), name, zone.cidr) for name, zone in cloud.zones.items() if zone.cidr)
    for path, zone, external in list_external_networks(cloud):
        if external.cidr:
            yield (*path, "cidr"), zone, external.cidr


def _find_unusable_ranges(cloud: Cloud) -> Iterator[Problem]:
    for path, _, net in _list_ranges(cloud):
        if (
            net.is_loopback
            or net.is_multicast
            or net.is_link_local
            or net.is_reserved
            or net.network_address.packed[0] == 0
        ):
            message = Text(f"{net} cannot be assigned to servers", f"{net} 不能分配给服务器")
            fix = Text("use a private network such as 10.64.0.0/12", "请使用私有网段，如 10.64.0.0/12")
            yield Problem(path, message, fix)


def _find_overlaps(cloud: Cloud) -> Iterator[Problem]:
    """Yield a problem for each zone CIDR or provider CIDR that overlaps the addresses of another zone."""
    yield from _build_addressing_check("zone-overlap")(cloud)
    ranges = list(_list_ranges(cloud))
    for index, (path, zone, net) in enumerate(ranges):
        for _, other, taken in ranges[:index] if path[0] == "sites" else ():
            if other != zone and net.overlaps(taken):
                message = Text(f"{net} overlaps zone {other} ({taken})", f"{net} 与网络区 {other} ({taken}) 重叠")
                yield Problem(
                    path,
                    message,
                    Text("correct the provider's cidr, or change the zone's range", "请更正，或调整该网络区的网段"),
                )
                break


def _find_floating_without_edge(cloud: Cloud) -> Iterator[Problem]:
    if any(zone.kind == "edge" for zone in cloud.zones.values()):
        return
    wanted: list[tuple[Path, bool]] = [(("templates", name), one.floating) for name, one in cloud.templates.items()]
    wanted += [(("sites", name, "access"), site.access.floating) for name, site in cloud.sites.items()]
    for path, floating in wanted:
        if floating:
            message = Text("there is no edge zone to allocate floating IPs from", "没有可提供浮动地址的 edge 网络区")
            fix = Text(
                "add a zone of kind edge, or leave floating out", "请添加 kind 为 edge 的网络区，或去掉 floating"
            )
            yield Problem((*path, "floating"), message, fix)


def _find_management_overlaps(cloud: Cloud) -> Iterator[Problem]:
    taken = [(f"zone {name}", f"网络区 {name}", zone.cidr) for name, zone in cloud.zones.items() if zone.cidr]
    seen: list[tuple[Path, IPv4Network]] = [(("management",), cloud.management)]
    for name, site in cloud.sites.items():
        if site.access.management:
            seen.append((("sites", name, "access", "management"), site.access.management))
    for path, management in seen:
        for en, zh, net in (*taken, ("the links between sites", "中心间线路", LINK_NETWORK)):
            if management.overlaps(net):
                message = Text(f"{management} overlaps {en} ({net})", f"{management} 与{zh}（{net}）重叠")
                fix = Text("use a separate network for management", "请为运维使用独立的网段")
                yield Problem(path, message, fix)
        for zone, pool_site, pool in list_floating_pools(cloud):
            if pool.first <= management.broadcast_address and management.network_address <= pool.last:
                message = Text(
                    f"the floating IP pool of {pool_site} in {zone} overlaps {management}",
                    f"{pool_site} 在 {zone} 中分配 {management} 内的地址",
                )
                yield Problem(
                    path,
                    message,
                    Text("restrict `management` to the operators' own network", "请只填写运维人员所在的网段"),
                )


ZONE_CHECKS = (
    TopologyCheck(
        ValidationRule("T311", Text("The address ranges of zones do not overlap.", "一个地址只属于一个网络区。")),
        _find_overlaps,
    ),
    TopologyCheck(
        ValidationRule(
            "T312",
            Text(
                "A zone is large enough for 8 site blocks, each with one subnet per department and one for the site.",
                "网络区须容纳 8 个中心地址块，每块须容纳每个部门一个子网及自身一个子网。",
            ),
        ),
        _build_addressing_check("zone-too-small"),
    ),
    TopologyCheck(
        ValidationRule(
            "T317",
            Text(
                "A zone has its own address range; an edge zone may use each provider's range instead.",
                "网络区须有自己的网段；edge 区也可使用各服务商分配的网段。",
            ),
        ),
        _build_addressing_check("zone-range"),
    ),
    TopologyCheck(
        ValidationRule(
            "T313", Text("Departments get their addresses from a tenant zone.", "部门的地址来自 tenant 网络区。")
        ),
        _build_addressing_check("zone-missing"),
        needs_all=True,
    ),
    TopologyCheck(
        ValidationRule(
            "T314",
            Text(
                "Loopback, multicast and reserved networks cannot be used for servers.",
                "环回、组播与保留网段无法用于服务器。",
            ),
        ),
        _find_unusable_ranges,
    ),
    TopologyCheck(
        ValidationRule("T315", Text("Floating IPs come from an edge zone.", "浮动地址来自 edge 网络区。")),
        _find_floating_without_edge,
        needs_all=True,
    ),
    TopologyCheck(
        ValidationRule(
            "T316",
            Text(
                "The management network overlaps no other network, because operators are recognised by source address.",
                "按来源地址区分运维人员与服务器。",
            ),
        ),
        _find_management_overlaps,
    ),
)
