"""Preflight checks of a site's capacity: quotas, free resources, compute hosts and block storage."""

from collections.abc import Iterator, Mapping

from govcloud.text import Text
from health.preflight.check import PreflightCheck, PreflightFinding, failed, noted, passed, unknown
from health.preflight.checks.login import NO_VOLUMES_FIX, VOLUME_SERVICE
from health.preflight.facts import ComputeHost, FreeCapacity, SiteFacts, require_fact
from health.preflight.requirements import RequiredServers, SiteRequirements
from stacks.inputs import DepartmentInputs, QuotaInput

UNLIMITED = -1
ADMIN_PROJECT = Text("the admin project", "管理员项目")


def _check_quotas_and_capacity(needs: SiteRequirements, facts: SiteFacts) -> Iterator[PreflightFinding]:
    for typed in needs.departments:
        server_sets = [servers for servers in needs.servers if servers.department == typed.department]
        yield from _check_department_quota(typed, server_sets)
    yield from _check_admin_quota(needs, facts)
    yield from _check_tenant_networks(needs, require_fact(facts.segments))
    if needs.unstarted_servers:
        yield from _check_compute_capacity(needs, require_fact(facts.free_capacity), require_fact(facts.hosts))


def _check_department_quota(typed: DepartmentInputs, server_sets: list[RequiredServers]) -> Iterator[PreflightFinding]:
    """Compare what a department's servers need with the quota that the topology gives the department."""
    quota: QuotaInput = typed.quota
    floating = sum(len(server_set.servers) for server_set in typed.sets if server_set.floating)
    demands = (
        ("vcpus", sum(server_set.count * server_set.flavor.vcpus for server_set in server_sets), quota.cores),
        (
            "ram_gb",
            sum(server_set.count * server_set.flavor.ram_gb for server_set in server_sets),
            quota.ram_mb // 1024,
        ),
        ("disk_gb", sum(server_set.count * sum(server_set.volumes) for server_set in server_sets), quota.disk_gb),
        ("servers", sum(server_set.count for server_set in server_sets), quota.servers),
        ("volumes", sum(server_set.count * len(server_set.volumes) for server_set in server_sets), quota.volumes),
        ("networks", len(typed.nets), quota.networks),
        ("floating_addresses", floating, quota.floating_addresses),
    )
    for name, needed, given in demands:
        if needed > given:
            key = f"departments.{typed.department}.quota"
            yield failed(
                Text(f"{key}.{name} is {given}", f"{key}.{name} 为 {given}"),
                Text(f"a quota of {needed} for the department's servers", f"其服务器需要 {needed}"),
                fix=Text(f"{key}: {{{name}: {needed}}}", f"{key}: {{{name}: {needed}}}"),
            )


def _check_admin_quota(needs: SiteRequirements, facts: SiteFacts) -> Iterator[PreflightFinding]:
    """Check that the admin project has enough Neutron quota for the networks and rules that all departments share."""
    required = needs.shared_objects
    if not required:
        return
    free = require_fact(facts.remaining_quota)
    for kind, count in required.items():
        left = free.get(kind, UNLIMITED)
        if UNLIMITED < left < count:
            yield failed(
                Text(
                    f"{ADMIN_PROJECT.en} has {left} left of its {kind} quota",
                    f"{ADMIN_PROJECT.zh}还可创建 {left} 个 {kind}",
                ),
                Text(
                    f"a quota of {count} for the resources that all departments share", f"各部门共用资源需要 {count} 个"
                ),
                Text(f"raise the admin project's {kind} quota", f"请提高该项目的 {kind} 配额"),
            )


def _check_tenant_networks(needs: SiteRequirements, left: int | None) -> Iterator[PreflightFinding]:
    required = len(needs.ranges)
    if left is not None and left < required:
        yield failed(
            Text(f"Neutron can allocate only {left} more tenant networks", f"Neutron 还可分配 {left} 个租户网络"),
            Text(f"{required} tenant networks for the departments and zones", f"各部门与网络区需要 {required} 个"),
            Text(
                "widen the ML2 range (`network_vlan_ranges` or `vni_ranges`), or delete unused networks",
                "请扩大其范围（ML2 的 `network_vlan_ranges` 或 `vni_ranges`），或删除不再需要的网络",
            ),
        )


def _list_usable_hosts(needs: SiteRequirements, hosts: tuple[ComputeHost, ...]) -> list[str]:
    """Return the compute hosts on which Nova may place the site's servers."""
    return [host.name for host in hosts if host.up and needs.declared.availability_zone in {None, host.zone}]


def _check_compute_capacity(
    needs: SiteRequirements, providers: tuple[FreeCapacity, ...], hosts: tuple[ComputeHost, ...]
) -> Iterator[PreflightFinding]:
    usable = _list_usable_hosts(needs, hosts)
    excluded = {host.name for host in hosts}.difference(usable)
    capacities = [capacity for capacity in providers if capacity.host not in excluded]
    required = {
        "vcpus": sum(server_set.count * server_set.flavor.vcpus for server_set in needs.unstarted_servers),
        "ram_gb": sum(server_set.count * server_set.flavor.ram_gb for server_set in needs.unstarted_servers),
        "disk_gb": sum(server_set.count * server_set.local_gb for server_set in needs.unstarted_servers),
    }
    free = {
        "vcpus": sum(capacity.vcpus for capacity in capacities),
        "ram_gb": sum(capacity.ram_mb for capacity in capacities) // 1024,
        "disk_gb": sum(capacity.disk_gb or 0 for capacity in capacities),
    }
    if all(free[kind] >= required[kind] for kind in required):
        yield passed(Text(f"free: {_format_amounts(free)}", f"可用：{_format_amounts(free)}"))
        yield from _check_shared_disks(capacities, required["disk_gb"])
        yield from _check_host_sizes(needs, capacities, len(usable))
        return
    fix = Text("place fewer servers at this site, or use smaller flavors", "减少该中心的服务器，或使用更小的规格")
    if all(free[kind] >= required[kind] for kind in ("vcpus", "ram_gb")):
        setting = f"{needs.key}.boot_from_volume: true"
        fix = Text(f"{setting} if the site has Cinder; or {fix.en}", f"若该中心有 Cinder，设置 {setting}；或{fix.zh}")
    yield failed(
        Text(f"the compute hosts have {_format_amounts(free)} free", f"计算节点可用：{_format_amounts(free)}"),
        Text(
            f"{_format_amounts(required)} for the servers still to be created",
            f"待建服务器需要 {_format_amounts(required)}",
        ),
        Text("add compute hosts, or raise the allocation ratio", "请增加计算节点，或调整超分比例"),
        fix,
    )


def _check_shared_disks(capacities: list[FreeCapacity], required_gb: int) -> Iterator[PreflightFinding]:
    """Check that root disk space still suffices if hosts with equal disk sizes share one pool, as with Ceph."""
    certain_gb = sum(capacity.disk_gb or 0 for capacity in capacities if capacity.disk_size_gb is None)
    for size in {capacity.disk_size_gb for capacity in capacities if capacity.disk_size_gb}:
        used = sum(size - (capacity.disk_gb or 0) for capacity in capacities if capacity.disk_size_gb == size)
        certain_gb += max(0, size - used)
    if certain_gb < required_gb:
        yield unknown(
            Text(
                f"hosts report disks of equal size; if these are one shared pool, only {certain_gb} GB are free",
                f"多个计算节点报告的磁盘大小相同；若它们是同一个共享存储池，则仅剩余 {certain_gb} GB",
            ),
            Text(f"{required_gb} GB for the servers' root disks", f"服务器的系统盘需要 {required_gb} GB"),
            Text(
                "confirm that each host has its own disks (Nova's `images_type` is not rbd); then P06 can be waived",
                "请确认各节点使用本地磁盘（Nova 的 `images_type` 不是 rbd）；确认后可豁免 P06",
            ),
        )


def _check_host_sizes(
    needs: SiteRequirements, capacities: list[FreeCapacity], hosts: int
) -> Iterator[PreflightFinding]:
    """Check that each server set has enough compute hosts with the free capacity for one server of its flavor."""
    for servers in needs.unstarted_servers:
        flavor = servers.flavor
        fitting = sum(
            free.vcpus >= flavor.vcpus
            and free.ram_mb >= flavor.ram_gb * 1024
            and (free.disk_gb is None or free.disk_gb >= servers.local_gb)
            for free in capacities
        )
        if fitting < servers.count <= hosts:  # check P07 reports too few hosts
            yield failed(
                Text(
                    f"{fitting} compute host(s) have the capacity for a server of flavor {flavor.name}",
                    f"有 {fitting} 个计算节点容得下规格为 {flavor.name} 的服务器",
                ),
                Text(
                    f"{servers.count} such compute hosts for the servers of {servers.name}",
                    f"{servers.name} 的服务器需要 {servers.count} 个这样的计算节点",
                ),
                Text(
                    "add compute hosts, or free capacity on the existing ones", "请增加计算节点，或释放现有节点的容量"
                ),
                Text(f"use a smaller flavor for {servers.name}", f"为 {servers.name} 使用更小的规格"),
            )
            return


def _format_amounts(of: Mapping[str, int]) -> str:
    return f"{of['vcpus']} vCPU, {of['ram_gb']} GiB RAM, {of['disk_gb']} GB disk"


def _check_compute_hosts(needs: SiteRequirements, facts: SiteFacts) -> Iterator[PreflightFinding]:
    hosts, zone = require_fact(facts.hosts), needs.declared.availability_zone
    zones = sorted({host.zone for host in hosts if host.up})
    if zone and zone not in zones:
        observed = ", ".join(zones) or "-"
        yield failed(
            Text(
                f"there is no availability zone {zone} with a usable compute host; zones that have one: {observed}",
                f"可用区 {zone} 不存在或其中没有可用的计算节点；有可用计算节点的可用区：{observed}",
            ),
            Text("an availability zone in which servers can be created", "可创建服务器的可用区"),
            fix=Text(f"{needs.key}.availability_zone: {zones[0]}", f"{needs.key}.availability_zone: {zones[0]}")
            if zones
            else Text("", ""),
        )
        return
    host_count = len(_list_usable_hosts(needs, hosts))
    if needs.servers:
        yield _check_anti_affinity(max(needs.servers, key=lambda server_set: server_set.count), host_count)
    if needs.volumes_gb and VOLUME_SERVICE in require_fact(facts.services):  # check P02 reports a missing Cinder
        yield from _check_block_storage(needs, facts)
        yield from _check_volume_types(needs, facts)


def _check_volume_types(needs: SiteRequirements, facts: SiteFacts) -> Iterator[PreflightFinding]:
    for wanted in sorted({servers.volume_type for servers in needs.servers if servers.volume_type}):
        types = require_fact(facts.volume_types)
        if wanted not in {*types, *types.values()}:
            names = ", ".join(sorted(types.values())) or "-"
            yield failed(
                Text(
                    f"Cinder has no public volume type {wanted}; it has: {names}",
                    f"Cinder 没有公开的云硬盘类型 {wanted}；现有：{names}",
                ),
                Text("a volume type that every department may use", "各部门均可使用的云硬盘类型"),
                Text("create that volume type, or make it public", "请创建该类型，或将其设为公开"),
                Text("correct `volume_type`", "更正 `volume_type`"),
            )


def _check_anti_affinity(largest: RequiredServers, hosts: int) -> PreflightFinding:
    if hosts == largest.count:
        return noted(
            Text(
                f"{largest.name} needs all {hosts} compute host(s), so Nova has no other host for a change of flavor",
                f"{largest.name} 需占用全部 {hosts} 个计算节点，更改规格时 Nova 没有其他节点可用",
            ),
            Text(
                "add a compute host, or set Nova's `allow_resize_to_same_host`",
                "请增加一个计算节点，或设置 Nova 的 `allow_resize_to_same_host`",
            ),
        )
    if hosts > largest.count:
        return passed(Text(f"{hosts} compute hosts", f"{hosts} 个计算节点"))
    return failed(
        Text(f"{hosts} compute host(s) accept new servers", f"有 {hosts} 个计算节点可创建服务器"),
        Text(
            f"{largest.count} compute hosts: the servers of {largest.name} must each run on a different host",
            f"{largest.count} 个：{largest.name} 的服务器不得位于同一节点",
        ),
        Text("add compute hosts, or start the compute hosts that are down", "请增加计算节点，或恢复停用的节点"),
        Text(f"place fewer servers of {largest.name} at this site", f"减少 {largest.name} 在该中心的服务器"),
    )


def _check_block_storage(needs: SiteRequirements, facts: SiteFacts) -> Iterator[PreflightFinding]:
    pools, required = (
        require_fact(facts.pools),
        sum(server_set.count * sum(server_set.volumes) for server_set in needs.unstarted_servers),
    )
    if not pools and (zone := needs.declared.volume_zone):
        yield failed(
            Text(f"Cinder has no storage backend in the zone {zone}", f"Cinder 在可用区 {zone} 没有存储后端"),
            Text("a storage backend for data volumes", "用于数据卷的存储后端"),
            fix=Text(f"correct {needs.key}.volume_zone", f"更正 {needs.key}.volume_zone"),
        )
        return
    if not pools:
        observed = Text("Cinder has no storage backend", "Cinder 没有存储后端")
        needed = Text("a storage backend for data volumes", "用于数据卷的存储后端")
        yield failed(observed, needed, Text("start cinder-volume", "请启用 cinder-volume"), NO_VOLUMES_FIX)
        return
    free_gb = [pool.free_gb for pool in pools if pool.free_gb is not None]
    if len(free_gb) < len(pools):
        return  # Cinder accepts any volume for a pool that reports no size
    largest = max((size for server_set in needs.unstarted_servers for size in server_set.volumes), default=0)
    physical = sum((pool.free_gb if pool.physical_gb is None else pool.physical_gb) or 0 for pool in pools)
    request = Text("add block storage", "请扩充块存储")
    if sum(free_gb) < required:
        observed = Text(f"{sum(free_gb):.0f} GiB are free in Cinder", f"Cinder 剩余 {sum(free_gb):.0f} GiB")
        needed = Text(f"{required} GiB for data volumes", f"数据卷共需 {required} GiB")
        yield failed(observed, needed, request, NO_VOLUMES_FIX)
    elif max(free_gb) < largest:
        observed = Text(
            f"no Cinder pool has more than {max(free_gb):.0f} GiB free",
            f"Cinder 各存储池最多剩余 {max(free_gb):.0f} GiB",
        )
        yield failed(
            observed, Text(f"one pool for a volume of {largest} GiB", f"容得下 {largest} GiB 卷的存储池"), request
        )
    elif physical < required:
        yield noted(
            Text(
                f"the volumes total {required} GiB, but the thin-provisioned storage has only {physical:.0f} GiB free",
                f"数据卷共 {required} GiB，而精简配置的存储实际仅剩余 {physical:.0f} GiB",
            ),
            Text("add block storage before the volumes fill up", "请在数据卷写满之前扩充块存储"),
        )


CAPACITY_CHECKS = (
    PreflightCheck(
        "P06",
        Text("quotas and capacity", "配额与容量"),
        Text(
            "Free virtual CPUs, memory and disk on the compute hosts for all servers; enough Neutron quota in the"
            " admin project; a tenant network for each department and zone.",
            "计算节点有足够的虚拟 CPU、内存与磁盘；管理员项目的 Neutron 配额有余量；"
            "每个部门与网络区各有一个租户网络可用。",
        ),
        _check_quotas_and_capacity,
        reads=("remaining_quota", "segments", "free_capacity", "hosts"),
        applies=lambda needs: bool(needs.pending),
        quick=True,
    ),
    PreflightCheck(
        "P07",
        Text("compute hosts, volumes", "计算节点与存储"),
        Text(
            "A compute host for each server of the largest server set; a storage backend and each named volume type if"
            " servers have volumes.",
            "计算节点数不少于最大一组同类服务器的台数；有数据卷时需要存储后端及所指定的云硬盘类型。",
        ),
        _check_compute_hosts,
        reads=("hosts", "services", "pools", "volume_types"),
        applies=lambda needs: bool(needs.servers) or bool(needs.declared.availability_zone),
        quick=True,
    ),
)
