"""Review rules for whole-server copies: they keep their RPO, can be tested, and fit their target."""

from collections import Counter, defaultdict
from collections.abc import Iterator
from math import ceil

from govcloud.text import Text
from topology.derived.applications import list_applications
from topology.derived.whole_servers import ProtectedApplication, count_servers_by_site, list_protected_applications
from topology.diagnostics.rules import Problem
from topology.model import Cloud
from topology.model.values import duration
from topology.review.capacity import list_shortfalls
from topology.review.context import ReviewContext, sum_resources, warning_rule

SECONDS_PER_GIB = 2**30 / 200e6
"""The time to read or write a disk at an assumed 200 MB/s, which is 83 minutes per TB."""
ROOT_DISK_PASSES = 3
"""A root disk outside Cinder is uploaded to Glance, written to a volume, and then scanned."""
MIN_SCAN_RPO_S = 3600
"""The shortest RPO to expect without `ceph`, if the disks' sizes are unknown."""
MIN_HISTORY_S = 86400


def _find_targets_in_same_city(context: ReviewContext) -> Iterator[Problem]:
    sites = context.cloud.sites
    for one in list_protected_applications(context.cloud):
        if (city := sites[one.protect.to].city) in context.cities(one.sources):
            message = Text(
                f"the servers and their copies are both in {city}, so one disaster can destroy both",
                f"服务器与其副本都在 {city}，一次灾害即可同时损毁两者",
            )
            yield Problem(
                (*one.path, "protect", "to"), message, Text("name a site in another city", "请填写其他城市的中心")
            )


def _find_slow_scans(context: ReviewContext) -> Iterator[Problem]:
    """Yield a problem for each application with declared disks, and once for each site with existing ones."""
    cloud, short = context.cloud, dict[str, int]()
    for one in list_protected_applications(cloud):
        scanned = [site for site in one.sources if cloud.sites[site].ceph is None]
        if one.spec.servers:
            short |= {site: one.rpo_s for site in scanned if one.rpo_s < short.get(site, MIN_SCAN_RPO_S)}
            continue
        template = cloud.get_template(one.spec)
        seconds = (template.flavor.disk_gb * ROOT_DISK_PASSES + template.volume_gb * bool(scanned)) * SECONDS_PER_GIB
        if one.interval_s + seconds > one.rpo_s:
            minutes, every, rpo = ceil(seconds / 60), duration(one.interval_s), duration(one.rpo_s)
            message = Text(
                f"a recovery point every {every} takes about {minutes:,} minute(s) to read, but the RPO is {rpo}",
                f"每 {every} 一个恢复点，读取约需 {minutes:,} 分钟，而 RPO 为 {rpo}",
            )
            fix = Text(
                "choose a tier with a longer rpo, or a smaller root disk; `ceph` at the site speeds up only volumes",
                "请选用 rpo 更长的等级或更小的系统盘；中心的 `ceph` 只能加快数据卷的读取",
            )
            yield Problem((*one.path, "tier"), message, fix)
    for site, rpo_s in short.items():
        message = Text(
            f"servers at {site} have an RPO of {duration(rpo_s)}, but without `ceph` each recovery point reads every "
            "byte of their disks: about 83 minutes per TB",
            f"{site} 的服务器 RPO 为 {duration(rpo_s)}，但没有 `ceph` 时每个恢复点都须读取整块磁盘：每 TB 约 83 分钟",
        )
        fix = Text(
            "add `ceph` to the site, or choose tiers with an rpo of at least 1h",
            "请为该中心添加 `ceph`，或选用 rpo 至少为 1h 的等级",
        )
        yield Problem(("sites", site), message, fix)


def _find_unchecked_boots(context: ReviewContext) -> Iterator[Problem]:
    for one in list_protected_applications(context.cloud):
        if not one.test_port:
            message = Text(
                "the application has no port, so a test boot cannot show that it serves",
                "该应用没有端口，启动测试无法证明其能提供服务",
            )
            fix = Text(
                "add port: PORT, and for HTTP also probe: {ready: /PATH}",
                "请添加 port: 端口；HTTP 服务另加 probe: {ready: /路径}",
            )
            yield Problem((*one.path, "protect"), message, fix)


def _count_copies(cloud: Cloud, one: ProtectedApplication) -> Counter[str]:
    """Return what an application's servers need at their target, by quota name. Each of their disks is a volume there.

    The topology has no sizes for existing servers, so only their number counts.
    """
    template, counts = cloud.get_template(one.spec), count_servers_by_site(cloud, one.department, one.spec)
    each = {
        "servers": 1,
        "volumes": 1 + bool(template.volume_gb),
        "vcpus": template.flavor.vcpus,
        "ram_gb": template.flavor.ram_gb,
        "disk_gb": template.flavor.disk_gb + template.volume_gb,
    }
    return Counter({key: amount * sum(counts[site] for site in one.sources) for key, amount in each.items()})


def _find_small_targets(context: ReviewContext) -> Iterator[Problem]:
    cloud, added = context.cloud, defaultdict[str, Counter[str]](Counter)
    for one in list_protected_applications(cloud):
        copies = _count_copies(cloud, one)
        added[one.protect.to].update(copies, disk_gb=copies["disk_gb"])  # the warm volumes stay during a failover
    for site, copies in added.items():
        for key, needed, available in list_shortfalls(cloud, (site,), context.demand[site] + copies):
            message = Text(
                f"after a failover of the copied servers, {site} needs {needed:,} {key}, but has {available:,}",
                f"整机副本切换后，{site} 需要 {needed:,}，而可提供 {available:,}",
            )
            fix = Text("add capacity, or copy some servers to another site", "请扩容，或将部分服务器复制到其他中心")
            yield Problem(("sites", site, "capacity", key), message, fix)


def _find_small_quotas(context: ReviewContext) -> Iterator[Problem]:
    cloud, usage = context.cloud, defaultdict[tuple[str, str], Counter[str]](Counter)
    for one in list_protected_applications(cloud):
        usage[one.department, one.protect.to].update(_count_copies(cloud, one))
    for servers in context.server_sets:
        if (servers.department, servers.site) in usage:
            usage[servers.department, servers.site].update(sum_resources([servers]))
    for (department, site), amounts in usage.items():
        for key, needed in amounts.items():
            if needed > (allowed := getattr(cloud.departments[department].quota, key)):
                message = Text(
                    f"after a failover, the department needs {needed:,} {key} at {site}, but its quota is {allowed:,}",
                    f"切换后该部门在 {site} 需要 {needed:,}，而配额为 {allowed:,}",
                )
                fix = Text(f"raise the quota to at least {needed}", f"请将配额提高到 {needed} 或以上")
                yield Problem(("departments", department, "quota", key), message, fix)


def _find_short_pauses(context: ReviewContext) -> Iterator[Problem]:
    for one in list_protected_applications(context.cloud):
        template = context.cloud.get_template(one.spec)
        upload_s = ceil(template.flavor.disk_gb * SECONDS_PER_GIB)
        if template.volume_gb and one.protect.max_pause < upload_s:
            message = Text(
                f"the pause lasts until Nova has uploaded the root disk, about {upload_s:,} s if it is full; "
                f"a pause over {duration(one.protect.max_pause)} gives no recovery point",
                f"暂停须持续到 Nova 上传完系统盘，写满时约 {upload_s:,} 秒；"
                f"暂停超过 {duration(one.protect.max_pause)} 则不产生恢复点",
            )
            fix = Text(
                f"write max_pause: {upload_s}s if the department agrees, or use a smaller root disk",
                f"请征得部门同意后写 max_pause: {upload_s}s，或使用更小的系统盘",
            )
            yield Problem((*one.path, "protect", "max_pause"), message, fix)


def _find_short_history(context: ReviewContext) -> Iterator[Problem]:
    for one in list_protected_applications(context.cloud):
        if one.protect.keep < MIN_HISTORY_S:
            message = Text(
                f"recovery points cover only {duration(one.protect.keep)}, so damage overnight cannot be undone",
                f"恢复点只保留 {duration(one.protect.keep)}，夜间发生的数据损坏将无法恢复",
            )
            yield Problem((*one.path, "protect", "keep"), message, Text("keep at least 1d", "请至少保留 1d"))


def _find_unadmitted_servers(context: ReviewContext) -> Iterator[Problem]:
    for one in list_applications(context.cloud):
        if one.spec.servers and not one.spec.clients and (needs := one.list_needs("database", "bucket")):
            message = Text(
                f"no ingress rule admits these existing servers to {needs[0].service}",
                f"没有入站规则允许这些已有服务器访问 {needs[0].service}",
            )
            fix = Text(
                "declare their networks under external_systems, and name that system in `clients`",
                "请在 external_systems 下声明其网段，并在 `clients` 中填写该系统",
            )
            yield Problem((*one.path, "needs", needs[0].key), message, fix)


WHOLE_SERVER_REVIEWS = (
    warning_rule(
        "T661", "Servers are copied to another city.", "服务器须复制到另一座城市。", _find_targets_in_same_city
    ),
    warning_rule(
        "T662",
        "Disks can be read within the RPO. Without `ceph`, and for a root disk outside Cinder, every byte is read.",
        "磁盘须能在 RPO 之内读完；没有 `ceph` 或系统盘不在 Cinder 中时，须读取整块磁盘。",
        _find_slow_scans,
    ),
    warning_rule(
        "T663",
        "An application with `protect` has a port that its test boots check: its `port`, or one of its template's.",
        "设有 `protect` 的应用须有供启动测试检查的端口：其 `port`，或其模板开放的端口。",
        _find_unchecked_boots,
    ),
    warning_rule(
        "T664",
        "A site has the capacity to keep and run the declared servers that are copied to it.",
        "中心须有容量保存并运行复制到此处的已声明服务器。",
        _find_small_targets,
    ),
    warning_rule(
        "T665",
        "A department's quota holds its copied servers after a failover.",
        "部门的配额须能容纳切换后的服务器。",
        _find_small_quotas,
    ),
    warning_rule(
        "T666",
        "`max_pause` lets Nova upload the root disk of a declared server that also has a volume.",
        "`max_pause` 须足以让 Nova 上传带数据卷的已声明服务器的系统盘。",
        _find_short_pauses,
    ),
    warning_rule(
        "T667",
        "Recovery points cover at least a day, because ransomware and mistakes are copied too.",
        "恢复点至少保留一天，因为勒索软件与误操作同样会被复制。",
        _find_short_history,
    ),
    warning_rule(
        "T668",
        "Existing servers that need a database or bucket say in `clients` where they connect from.",
        "需要数据库或存储桶的已有服务器须在 `clients` 中说明其连接来源。",
        _find_unadmitted_servers,
    ),
)
