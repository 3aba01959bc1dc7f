"""Review rules that compare a topology with the estate file. None is an error, because that file may be out of date."""

import math
from collections import Counter, defaultdict
from collections.abc import Callable, Iterable, Iterator, Mapping
from dataclasses import dataclass
from datetime import timedelta
from functools import cached_property
from itertools import islice
from pathlib import Path as FilePath
from typing import NamedTuple

from govcloud.durations import format_duration
from govcloud.text import Text, abbreviate_names
from govcloud.times import format_time
from topology.addressing.addresses import AddressPlan
from topology.addressing.ledger import load_address_plan
from topology.derived.estate import FoundServer, SiteEstate, read_estate
from topology.derived.whole_servers import find_existing_site, list_protected_applications
from topology.diagnostics.findings import Severity
from topology.diagnostics.review_rule import ReviewRule
from topology.diagnostics.rules import MAX_FINDINGS, Path, Problem, ValidationRule
from topology.language.positions import Places
from topology.model import Application, Cloud, SiteRole
from topology.review.context import ReviewContext
from topology.review.run import ReviewResult, SkippedCheck
from topology.review.whole_servers import ROOT_DISK_PASSES, SECONDS_PER_GIB

UNANSWERED = "unknown"
"""The city and the tier that a draft uses until the operator names the real ones."""
MIN_BACKUP_AGE_S = 2 * 86400
"""A daily backup is up to a day old when the next one starts, and that one takes time too."""
_DISCOVER = Text("run `govcloud discover`", "请执行 `govcloud discover`")


class _NamedServer(NamedTuple):
    """A discovered server, with the application that names it and the estate of its site."""

    path: Path
    spec: Application
    estate: SiteEstate
    server: FoundServer
    label: str


@dataclass(frozen=True)
class _EstateContext:
    cloud: Cloud
    estates: Mapping[str, SiteEstate]
    addresses: AddressPlan

    @cached_property
    def applications(self) -> list[tuple[Path, Application, str]]:
        """The path, the entry and the site of each application that names servers at a discovered site."""
        return [
            (("departments", name, "applications", key), spec, site)
            for name, department in self.cloud.departments.items()
            for key, spec in department.applications.items()
            if (site := find_existing_site(self.cloud, name, spec) or "") in self.estates
        ]

    @cached_property
    def servers(self) -> dict[Path, list[_NamedServer]]:
        """The servers that were found, by the path of their application."""
        return {
            path: [
                _NamedServer(path, spec, self.estates[site], server, server.name or key)
                for key in spec.servers
                if (server := self.estates[site].servers.get(self.estates[site].follow(key)[-1]))
            ]
            for path, spec, site in self.applications
        }


def review_estate(cloud: Cloud, topology: FilePath, places: Places) -> ReviewResult:
    """Compare a valid cloud with the estate file of `topology`. Raises InputInvalid if that file is damaged."""
    estates = {site: one for site, one in read_estate(topology).items() if site in cloud.sites}
    existing = {site for department in cloud.departments.values() for site in department.existing}
    unseen: tuple[SkippedCheck, ...] = ()
    if missing := ", ".join(sorted(existing - estates.keys())):
        what = Text(f"the existing servers at {missing} ({_DISCOVER.en})", f"{missing} 的现有服务器（{_DISCOVER.zh}）")
        unseen = (SkippedCheck(what, ESTATE_RULE_IDS),)
    if not estates:
        return ReviewResult((), unseen)
    context = _EstateContext(cloud, estates, load_address_plan(cloud, topology))
    problems = ((review.rule, one) for review in ESTATE_REVIEWS for one in islice(review.run(context), MAX_FINDINGS))
    findings = places.make_findings((rule, one) for rule, one in problems if isinstance(one, Problem))
    at = format_time(min(one.read_at for one in estates.values()))
    return ReviewResult(tuple(findings), unseen, (Text(f"the sites were discovered at {at}", f"现有资源发现于 {at}"),))


def _report(path: Path, what: Text, names: Iterable[str], fix: Text) -> Iterator[Problem]:
    """Yield one problem that lists the names, unless there are none."""
    if (listed := abbreviate_names(names)).en:
        yield Problem(path, Text(f"{what.en}: {listed.en}", f"{what.zh}：{listed.zh}"), fix)


def _select_servers(
    context: _EstateContext, matches: Callable[[_NamedServer], object], what: Text, fix: Text
) -> Iterator[Problem]:
    """Yield a problem for each protected application with matching servers, and one for a department's others."""
    labels = defaultdict(list)
    for one in (one for servers in context.servers.values() for one in servers if matches(one)):
        labels[one.path if one.spec.protect else one.path[:2]].append(one.label)
    for path, names in labels.items():
        yield from _report(path, what, names, fix)


def _find_unanswered(context: _EstateContext) -> Iterator[Problem]:
    sites, fix = (
        context.cloud.sites,
        Text("answer it in the topology; a draft marks the places with ASK", "请在拓扑中填写；草稿中以 ASK 标出"),
    )
    for name, site in sites.items():
        keys = [key for key, is_open in (("city", site.city == UNANSWERED), ("power", not site.power)) if is_open]
        yield from _report(
            ("sites", name), Text("unknown, because no API reveals it", "API 无法提供，因此未知"), keys, fix
        )
    if all(site.role is SiteRole.ACTIVE for site in sites.values()):
        yield Problem(("sites",), Text("no site has the role dr", "没有角色为 dr 的中心"), fix)
    linked = {site for link in context.cloud.links for site in link.between}
    unlinked = [site for site in sites if site not in linked and len(sites) > 1]
    yield from _report(("links",), Text("the links of these sites are unknown", "这些中心的线路未知"), unlinked, fix)
    names = (f"{path[1]}-{path[3]}" for path, spec, _ in context.applications if spec.tier == UNANSWERED)
    yield from _report(("tiers", UNANSWERED), Text("the tier is unknown", "等级未知"), names, fix)


def _find_unknown(context: _EstateContext) -> Iterator[Problem]:
    for site, estate in context.estates.items():
        yield from _report(("sites", site), Text("not listed in full", "未能完整列出"), estate.unknown, _DISCOVER)

    def lacks_facts(one: _NamedServer) -> bool:
        has_flavor = one.server.flavor in one.estate.flavors
        return not (one.estate.unknown or (has_flavor and all(key in one.estate.volumes for key in one.server.volumes)))

    what = Text("the size is unknown, because a flavor or volume no longer exists", "规格或卷已不存在，因此大小未知")
    yield from _select_servers(context, lacks_facts, what, Text("check these servers in Nova", "请在 Nova 中核对"))


def _find_missing(context: _EstateContext) -> Iterator[Problem]:
    fix = Text(
        "correct the ID or the department, or run `govcloud discover`", "请更正 ID 或部门，或执行 `govcloud discover`"
    )
    for path, spec, site in context.applications:
        estate, project = context.estates[site], context.cloud.departments[str(path[1])].existing.get(site)
        missing = [key for key in spec.servers if key not in estate.servers and "servers" not in estate.unknown]
        yield from _report((*path, "servers"), Text(f"not found at {site}", f"在 {site} 未找到"), missing, fix)
        foreign = (
            f"{one.label} ({one.server.project})" for one in context.servers[path] if one.server.project != project
        )
        yield from _report((*path, "servers"), Text("in another project", "属于其他项目"), foreign, fix)


def _find_unnamed(context: _EstateContext) -> Iterator[Problem]:
    listed = ((context.estates[site], key) for _, spec, site in context.applications for key in spec.servers)
    named = {one for estate, key in listed for one in estate.follow(key)}
    owners = {place: name for name, one in context.cloud.departments.items() for place in one.existing.items()}
    labels: defaultdict[Path, list[str]] = defaultdict(list)
    for site, estate in context.estates.items():
        for key, server in estate.servers.items():
            if key not in named:
                owner = owners.get((site, server.project))
                labels[("departments", owner) if owner else ("sites", site)].append(f"{server.name} ({key})")
    what = Text("no application names these servers, so they are not assessed", "没有应用列出这些服务器，因此未作评估")
    fix = Text(
        "add them to an application's `servers`, or accept this finding", "请加入某个应用的 `servers`，或接受此项"
    )
    for path, names in labels.items():
        yield from _report(path, what, names, fix)


def _find_local_roots(context: _EstateContext) -> Iterator[Problem]:
    what = Text(
        "the root disk is outside Cinder, so Nova must upload all of it for each recovery point",
        "系统盘不在 Cinder 中，每个恢复点都须由 Nova 完整上传",
    )
    fix = Text("boot these servers from volumes", "请改为从卷启动")
    return _select_servers(context, lambda one: one.server.local_root, what, fix)


def _find_uncopyable_disks(context: _EstateContext) -> Iterator[Problem]:
    def matches(one: _NamedServer) -> bool:
        flavor, volumes = one.estate.flavors.get(one.server.flavor), map(one.estate.volumes.get, one.server.volumes)
        return bool(flavor and flavor.ephemeral_gb) or any(disk and (disk.encrypted or disk.shared) for disk in volumes)

    what = Text("an encrypted, shared or ephemeral disk cannot be protected", "加密卷、共享卷和临时盘无法保护")
    fix = Text("move the data to plain volumes, or replicate it in the guest", "请将数据移到普通卷，或在虚拟机内部复制")
    return _select_servers(context, matches, what, fix)


def _find_inconsistent_disks(context: _EstateContext) -> Iterator[Problem]:
    def matches(one: _NamedServer) -> bool:
        disks = len(one.server.volumes) + one.server.local_root
        return disks > 1 and one.spec.protect is not None and one.spec.protect.consistency == "crash"

    what = Text(
        "a running server with several disks gets no recovery point", "有多块磁盘的服务器在运行时无法生成恢复点"
    )
    fix = Text("set protect.consistency to pause or quiesce", "请将 protect.consistency 设为 pause 或 quiesce")
    return _select_servers(context, matches, what, fix)


def _find_missing_backups(context: _EstateContext) -> Iterator[Problem]:
    def matches(one: _NamedServer) -> bool:
        if one.spec.protect or one.spec.data or {"backups", "volumes"} & one.estate.unknown.keys():
            return False
        limit = one.estate.read_at - timedelta(seconds=max(MIN_BACKUP_AGE_S, context.cloud.tiers[one.spec.tier].rpo))
        return one.server.local_root or any(one.estate.backups.get(key, limit) <= limit for key in one.server.volumes)

    what = Text("not protected, and a disk has no recent Cinder backup", "未受保护，且有磁盘没有近期的 Cinder 备份")
    return _select_servers(context, matches, what, Text("add protect: {to: SITE}", "请添加 protect: {to: 中心}"))


def _find_shared_hypervisors(context: _EstateContext) -> Iterator[Problem]:
    fix = Text("migrate a server to another host", "请将其中的服务器迁移到其他宿主机")
    for path, servers in context.servers.items():
        if len(servers) > 1 and len(hosts := {one.server.host for one in servers}) == 1:
            yield from _report(
                path, Text("all its servers are on one hypervisor", "其服务器都在同一宿主机上"), hosts, fix
            )


def _find_overlaps(context: _EstateContext) -> Iterator[Problem]:
    ranges = sorted({subnet.cidr for estate in context.estates.values() for subnet in estate.subnets.values()})
    what = Text(
        "existing subnets overlap the addresses that are routed to the sites", "现有子网与路由到各中心的地址重叠"
    )
    fix = Text(
        "move the zone, or accept this if those subnets are behind NAT",
        "请更换网段；若这些子网位于 NAT 之后，可接受此项",
    )
    for name, zone in context.cloud.zones.items():
        if zone.kind == "tenant":
            blocks = [context.addresses.site_block(name, site) for site in context.cloud.sites]
            overlapping = (str(one) for one in ranges if any(map(one.overlaps, blocks)))
            yield from _report(("zones", name, "cidr"), what, overlapping, fix)


def _find_missing_capacity(context: _EstateContext) -> Iterator[Problem]:
    """Yield the sites that are too small for the servers that would move there: by default, to the first DR site."""
    cloud, incoming = context.cloud, defaultdict[str, Counter[str]](Counter)
    default = next((name for name, site in cloud.sites.items() if site.role is SiteRole.DR), None)
    for path, spec, site in context.applications:
        if (target := spec.protect.to if spec.protect else default) and target != site:
            for one in context.servers[path]:
                need = one.estate.measure(one.server)
                incoming[target].update(need, disk_gb=math.ceil(need["disk_gb"]))  # the warm volumes stay too
    declared = ReviewContext(cloud).demand
    for site, needed in incoming.items():
        used, capacity, estate = declared[site].copy(), cloud.sites[site].capacity, context.estates.get(site)
        for use in map(estate.measure, estate.servers.values()) if estate else ():
            used.update(use)
        totals = {"vcpus": capacity.vcpus, "ram_gb": capacity.ram_gb, "disk_gb": capacity.disk_tb * 1024}
        short = (
            f"{key} {math.ceil(needed[key]):,} > {max(0, int(total - used[key])):,}"
            for key, total in totals.items()
            if needed[key] > max(0, total - used[key])
        )
        what = Text(
            "the existing servers need more than is free at this site", "现有服务器所需的资源超过该中心的空闲容量"
        )
        fix = Text("add capacity, or protect some servers at another site", "请增加容量，或将部分服务器保护到其他中心")
        yield from _report(("sites", site, "capacity"), what, short, fix)


def _find_slow_scans(context: _EstateContext) -> Iterator[Problem]:
    fix = Text(
        "choose a tier with a longer RPO, or boot from volumes and add `ceph` to the site",
        "请选择 RPO 更长的等级，或改为从卷启动并为该中心添加 `ceph`",
    )
    for one in list_protected_applications(context.cloud):
        scan_s, is_scanned = 0.0, not context.cloud.sites[one.sources[0]].ceph
        for found in context.servers.get(one.path, ()):
            use = found.estate.measure(found.server)
            root_gb = found.estate.measure(found.server.model_copy(update={"volumes": ()}))["disk_gb"]
            scan_s += (root_gb * ROOT_DISK_PASSES + (use["disk_gb"] - root_gb) * is_scanned) * SECONDS_PER_GIB
        # A point is oldest just before the next one is complete, and two scans of one server never overlap.
        if (age_s := max(one.interval_s, scan_s) + scan_s) > one.rpo_s:
            scan, age, rpo = map(format_duration, (scan_s, age_s, one.rpo_s))
            message = Text(
                f"reading the disks takes about {scan}, so the newest point can be {age} old, but the RPO is {rpo}",
                f"读取磁盘约需 {scan}，最新的恢复点最多落后 {age}，而 RPO 为 {rpo}",
            )
            yield Problem((*one.path, "protect"), message, fix)


_RULES = (
    ("T951", "A discovered topology states what no API reveals.", "须填写 API 无法提供的信息。", _find_unanswered),
    ("T952", "The existing resources are known in full.", "现有资源须完整可知。", _find_unknown),
    ("T953", "A named server exists in its department's project.", "所列服务器须在其部门的项目中。", _find_missing),
    ("T954", "Every existing server belongs to an application.", "每台现有服务器都属于某个应用。", _find_unnamed),
    ("T955", "An existing server boots from a volume.", "现有服务器应从卷启动。", _find_local_roots),
    ("T956", "Every disk of an existing server can be copied.", "现有服务器的磁盘都可复制。", _find_uncopyable_disks),
    ("T957", "Several disks are snapshotted at one instant.", "多块磁盘须在同一时刻快照。", _find_inconsistent_disks),
    ("T958", "An unprotected server has a recent backup.", "未受保护的服务器应有近期备份。", _find_missing_backups),
    ("T959", "An application spans hypervisors.", "应用的服务器应分散于多台宿主机。", _find_shared_hypervisors),
    ("T960", "The sites' address blocks avoid existing subnets.", "各中心的地址块应避开现有子网。", _find_overlaps),
    ("T961", "The DR site can hold the existing servers.", "灾备中心须能容纳现有服务器。", _find_missing_capacity),
    ("T962", "A scan of the disks is fast enough for the RPO.", "磁盘扫描的速度须满足 RPO。", _find_slow_scans),
)  # fmt: skip
ESTATE_REVIEWS = tuple(
    ReviewRule(ValidationRule(number, Text(en, zh), Severity.NOTE if number == "T955" else Severity.WARNING), run)
    for number, en, zh, run in _RULES
)
ESTATE_RULE_IDS = frozenset(review.rule.id for review in ESTATE_REVIEWS)
