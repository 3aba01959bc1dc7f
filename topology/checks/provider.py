"""Checks of the resources that a site's provider supplies: external networks and images."""

from collections.abc import Iterator
from ipaddress import IPv4Address, IPv4Network

from govcloud.text import Text
from topology.addressing.addresses import AddressRange, edge_gateway, edge_pool
from topology.diagnostics.rules import Path, Problem, TopologyCheck, ValidationRule, format_path
from topology.model import Cloud, External


def list_external_networks(cloud: Cloud) -> Iterator[tuple[Path, str, External]]:
    """Yield the path, the zone and the settings of each site's external networks."""
    for name, site in cloud.sites.items():
        for zone, external in site.external.items():
            if zone in cloud.zones:
                yield ("sites", name, "external", zone), zone, external


def _find_non_edge_externals(cloud: Cloud) -> Iterator[Problem]:
    for path, zone, _ in list_external_networks(cloud):
        if cloud.zones[zone].kind != "edge":
            message = Text(
                f"zone {zone} hosts servers and provides no floating IPs", f"网络区 {zone} 承载服务器，不提供浮动地址"
            )
            fix = Text("name a zone of kind edge", "请填写 kind 为 edge 的网络区")
            yield Problem(path, message, fix)


def list_floating_pools(cloud: Cloud) -> Iterator[tuple[str, str, AddressRange]]:
    """Yield (zone, site, address range) for each floating IP pool that a site's `external` settings define."""
    for path, zone, external in list_external_networks(cloud):
        if len(external.pool) == 2:
            yield zone, str(path[1]), AddressRange(*external.pool)
        elif external.cidr and not external.network:
            yield zone, str(path[1]), edge_pool(external.cidr, external)


def _find_invalid_addresses(cloud: Cloud) -> Iterator[Problem]:
    """Yield a problem for each provider gateway or pool that is malformed or not inside a declared `cidr`."""
    for path, _, external in list_external_networks(cloud):
        found = [("gateway", external.gateway), *(("pool", address) for address in external.pool)]
        for key, address in found:
            if address and (what := _explain_invalid_host(address, external.cidr)):
                yield Problem((*path, key), what, Text("correct the address or `cidr`", "请更正该地址或 `cidr`"))
        if external.pool and (len(external.pool) != 2 or external.pool[0] > external.pool[1]):
            message = Text("a pool must be two addresses, the first and the last", "地址池由首、末两个地址组成")
            yield Problem((*path, "pool"), message, Text("write [FIRST, LAST]", "请写 [首地址, 末地址]"))
        elif external.pool and external.cidr and _pool_contains(external.pool, edge_gateway(external.cidr, external)):
            router = edge_gateway(external.cidr, external)
            message = Text(f"the pool includes {router}, the provider's gateway", f"地址池包含服务商的网关 {router}")
            yield Problem((*path, "pool"), message, Text("exclude the gateway from the pool", "请将其排除在地址池之外"))


def _explain_invalid_host(address: IPv4Address, cidr: IPv4Network | None) -> Text | None:
    """Return why an address is not a valid host address in the range, or None if it is."""
    if cidr is None:
        return Text(f"{address} is given, but this external network declares no `cidr`", f"{address} 没有所属网段")
    if address not in cidr:
        return Text(f"{address} is not in the range {cidr}", f"{address} 不在网段 {cidr} 内")
    if address in {cidr.network_address, cidr.broadcast_address}:
        return Text(
            f"{address} is the network or broadcast address of {cidr}", f"{address} 是 {cidr} 的网络地址或广播地址"
        )
    return None


def _pool_contains(pool: tuple[IPv4Address, ...], address: IPv4Address) -> bool:
    return pool[0] <= address <= pool[-1]


def _find_flat_with_segment(cloud: Cloud) -> Iterator[Problem]:
    for path, _, external in list_external_networks(cloud):
        if external.segment and external.type == "flat":
            message = Text("a flat network has no segment", "flat 网络没有 VLAN 编号")
            yield Problem(
                (*path, "segment"), message, Text("remove `segment`, or use type: vlan", "请省略，或改用 type: vlan")
            )


def _find_segment_conflicts(cloud: Cloud) -> Iterator[Problem]:
    """Yield a problem if two external networks of a site would use the same VLAN or flat physical network.

    Automatically allocated VLAN IDs never collide, so they are not checked.
    """
    first: dict[tuple[object, ...], str] = {}
    for path, zone, external in list_external_networks(cloud):
        if external.network or (external.type == "vlan" and external.segment is None):
            continue
        other = first.setdefault((path[1], external.physical_network, external.segment), zone)
        if other != zone:
            where = external.physical_network
            message = Text(
                f"{other} already uses this segment of {where}", f"{other} 已使用 {where} 的这一 VLAN 或 flat 网络"
            )
            fix = Text("use another VLAN or another physical network", "请使用其他 VLAN 或其他物理网络")
            yield Problem(path, message, fix)


def _find_overlapping_pools(cloud: Cloud) -> Iterator[Problem]:
    """Yield overlapping pools, from which two sites could allocate the same floating IP."""
    seen: list[tuple[str, str, AddressRange]] = []
    for zone, site, pool in list_floating_pools(cloud):
        for other, other_site, taken in seen:
            if zone == other and pool.first <= taken.last and taken.first <= pool.last:
                message = Text(f"this pool overlaps the pool of {other_site}", f"{other_site} 也会分配相同的地址")
                fix = Text("give each site a pool of its own", "请为每个中心指定各自的地址池")
                yield Problem(("sites", site, "external", zone), message, fix)
                break
        seen.append((zone, site, pool))


def _find_unknown_sources(cloud: Cloud) -> Iterator[Problem]:
    """Yield a problem for each ingress rule whose source is an edge zone whose CIDR some site does not declare."""
    edges = [network for network in list_external_networks(cloud) if cloud.zones[network[1]].kind == "edge"]
    unknown = {zone: path for path, zone, external in edges if external.network and not external.cidr}
    owners = [(("templates", name), one.openings) for name, one in cloud.templates.items()]
    owners += [(("services", name), one.openings) for name, one in cloud.declared_services.items()]
    for path, openings in owners:
        for index, opening in enumerate(openings):
            if where := unknown.get(opening.source):
                message = Text(
                    f"the address range of {opening.source} at {where[1]} is not declared",
                    f"未说明 {opening.source} 在 {where[1]} 的网段",
                )
                fix = Text(f"add {format_path(where)}.cidr", f"请添加 {format_path(where)}.cidr")
                yield Problem((*path, "openings", index, "source"), message, fix)


def _find_missing_images(cloud: Cloud) -> Iterator[Problem]:
    for name, image in cloud.images.items():
        without = [site for site, has in cloud.sites.items() if name not in has.images]
        if image.file is None and without:
            message = Text(
                f"image {name} has no file and is not declared as existing at {', '.join(without)}",
                f"镜像 {name} 没有文件，且未说明 {'、'.join(without)} 已有该镜像",
            )
            fix = Text(
                f"add `file`, or sites.{without[0]}.images.{name} with its name in Glance",
                f"请添加 `file`，或在 sites.{without[0]}.images.{name} 填写其在 Glance 中的名称",
            )
            yield Problem(("images", name), message, fix)


PROVIDER_CHECKS = (
    TopologyCheck(
        ValidationRule("T361", Text("An external network belongs to an edge zone.", "外部网络属于 edge 区。")),
        _find_non_edge_externals,
    ),
    TopologyCheck(
        ValidationRule(
            "T362",
            Text("A provider's gateway and pool are within its range.", "服务商的网关与地址池位于其网段之内。"),
        ),
        _find_invalid_addresses,
    ),
    TopologyCheck(
        ValidationRule("T363", Text("Only a VLAN network has a segment ID.", "只有 VLAN 才有编号。")),
        _find_flat_with_segment,
    ),
    TopologyCheck(
        ValidationRule(
            "T364",
            Text(
                "An image is either uploaded from a file or already exists at every site.",
                "镜像由文件上传，或已存在于每个中心。",
            ),
        ),
        _find_missing_images,
        needs_all=True,
    ),
    TopologyCheck(
        ValidationRule(
            "T365",
            Text(
                "A physical network carries each VLAN ID at most once, and at most one flat network.",
                "每个物理网络上，同一 VLAN 与 flat 网络各只能有一个。",
            ),
        ),
        _find_segment_conflicts,
    ),
    TopologyCheck(
        ValidationRule(
            "T366", Text("The floating IP pools of different sites do not overlap.", "一个浮动地址只在一个中心分配。")
        ),
        _find_overlapping_pools,
    ),
    TopologyCheck(
        ValidationRule(
            "T367",
            Text("The source of an ingress rule has a known address range.", "入站规则的来源网段须为已知。"),
        ),
        _find_unknown_sources,
    ),
)
