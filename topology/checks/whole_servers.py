"""Checks of existing projects and servers, and of the applications whose servers are copied whole."""

from collections.abc import Callable, Iterator

from govcloud.text import Text
from topology.derived.applications import list_applications
from topology.derived.distances import round_trips
from topology.derived.whole_servers import (
    MIN_RPO_S,
    ProtectedApplication,
    count_servers_by_site,
    describe_protected_application,
    find_existing_site,
)
from topology.diagnostics.rules import Path, Problem, TopologyCheck, ValidationRule, format_path
from topology.model import Cloud
from topology.model.values import duration


def _find_misplaced_servers(cloud: Cloud) -> Iterator[Problem]:
    for one in list_applications(cloud):
        spec, existing = one.spec, cloud.departments[one.department].existing
        if not spec.servers:
            if spec.site:
                message = Text("`site` applies only to existing `servers`", "`site` 仅适用于已有的 `servers`")
                yield Problem((*one.path, "site"), message, Text("remove site", "请删除 site"))
            continue
        if not spec.site and len(existing) > 1:
            message = Text("the department has several `existing` sites", "该部门有多个 `existing` 中心")
            names = ", ".join(existing)
            fix = Text(f"add `site` with the servers' site: {names}", f"请添加 `site`，指明服务器所在的中心：{names}")
            yield Problem((*one.path, "servers"), message, fix)
        elif not existing or (spec.site in cloud.sites and spec.site not in existing):
            message = Text(
                "the department has no `existing` project for these servers",
                "该部门没有这些服务器所在的 `existing` 项目",
            )
            site = spec.site or "SITE"
            fix = Text(
                f"add existing: {{{site}: PROJECT_ID}} to the department",
                f"请为该部门添加 existing: {{{site}: 项目ID}}",
            )
            yield Problem((*one.path, "servers"), message, fix)
        for key in ("count", "dr_count", "program", "domain"):
            if getattr(spec, key) is not None:
                message = Text(
                    "an application with existing servers cannot have this", "使用已有服务器的应用不能设置此项"
                )
                yield Problem((*one.path, key), message, Text(f"remove {key}", f"请删除 {key}"))


def _list_ids(cloud: Cloud) -> Iterator[tuple[object, Path]]:
    for name, department in cloud.departments.items():
        for site, project in department.existing.items():
            yield (site, project), ("departments", name, "existing", site)
    for one in list_applications(cloud):
        for index, server in enumerate(one.spec.servers):
            yield server, (*one.path, "servers", index)


def _find_duplicate_ids(cloud: Cloud) -> Iterator[Problem]:
    first: dict[object, Path] = {}
    for key, path in _list_ids(cloud):
        if first.setdefault(key, path) != path:
            other = format_path(cloud.current_names.translate_path(first[key]))
            message = Text(f"this ID is already listed at {other}", f"该 ID 已在 {other} 列出")
            yield Problem(path, message, Text("remove one of the two entries", "请删除其中一处"))


def _find_servers_declared_at_existing_sites(cloud: Cloud) -> Iterator[Problem]:
    fix = Text("place the servers at another site or in another department", "请将服务器部署到其他中心或其他部门")

    def describe(site: str) -> Text:
        return Text(
            f"govcloud builds no server at {site} for this department, because its project there is `existing`",
            f"该部门在 {site} 的项目为 `existing`，govcloud 不在其中创建服务器",
        )

    for name, service in cloud.declared_services.items():
        owner = cloud.departments.get(service.department)
        for site in owner.existing if owner else ():
            if service.placement.get(site):
                yield Problem(("services", name, "placement", site), describe(site), fix)
    for one in list_applications(cloud):
        if one.spec.template in cloud.templates and not count_servers_by_site(cloud, one.department, one.spec):
            sites = (site for site in cloud.departments[one.department].existing if site in cloud.sites)
            if wanted := [site for site in sites if cloud.count_instances(one.spec, site)]:
                yield Problem((*one.path, "template"), describe(wanted[0]), fix)


def _find_protect_without_servers(cloud: Cloud) -> Iterator[Problem]:
    for one in list_applications(cloud):
        spec, path = one.spec, (*one.path, "protect")
        if spec.protect and spec.program:
            message = Text(
                "a managed application is rebuilt at each site, so its servers are not copied",
                "托管应用在各中心重新构建，其服务器不做整机复制",
            )
            fix = Text(
                "remove `protect`, and keep its data under `needs`", "请删除 `protect`，并将数据保存在 `needs` 中"
            )
            yield Problem(path, message, fix)
        elif spec.protect and (spec.template in cloud.templates or not (spec.template or spec.servers)):
            message = Text("the application has no servers to copy", "该应用没有可复制的服务器")
            if not count_servers_by_site(cloud, one.department, spec):
                yield Problem(path, message, Text("add servers, or remove `protect`", "请添加服务器，或删除 `protect`"))


def _list_protected(cloud: Cloud) -> Iterator[ProtectedApplication]:
    """Yield the applications with `protect`, except those whose servers, tier or sites other rules report."""
    for one in list_applications(cloud):
        spec = one.spec
        if not spec.protect or spec.program or spec.tier not in cloud.tiers or spec.protect.to not in cloud.sites:
            continue
        existing = find_existing_site(cloud, one.department, spec)
        is_known = (spec.template in cloud.templates and not spec.servers) if spec.template else existing in cloud.sites
        if is_known and count_servers_by_site(cloud, one.department, spec):
            yield describe_protected_application(cloud, one.department, one.key, spec, spec.protect)


def _find_invalid_targets(cloud: Cloud) -> Iterator[Problem]:
    for one in _list_protected(cloud):
        target, path = one.protect.to, (*one.path, "protect", "to")
        if not one.sources:
            message = Text(f"the servers are at {target} themselves", f"这些服务器本就位于 {target}")
            yield Problem(path, message, Text("name another site", "请填写其他中心"))
        elif target not in cloud.sites_of(one.department):
            message = Text(
                f"the department has no stack at {target}, in whose project the servers would start",
                f"该部门在 {target} 没有堆栈，服务器无法在其项目中启动",
            )
            fix = Text(
                "name a site that is among the department's `sites`, and not under `existing`",
                "请填写属于该部门 `sites` 且不在 `existing` 中的中心",
            )
            yield Problem(path, message, fix)


def _find_missing_movers(cloud: Cloud) -> Iterator[Problem]:
    users = {site: one.name for one in _list_protected(cloud) for site in (*one.sources, one.protect.to)}
    for site, name in users.items():
        if cloud.sites[site].movers is None:
            shown = cloud.current_names.translate_application(name)
            message = Text(
                f"{site} has no `movers` to copy the disks of {shown}", f"{site} 没有 `movers`，无法复制 {shown} 的磁盘"
            )
            fix = Text(
                "add movers: {network: NAME, image: NAME, flavor: NAME}",
                "请添加 movers: {network: 名称, image: 名称, flavor: 名称}",
            )
            yield Problem(("sites", site), message, fix)


def _find_unlinked_sites(cloud: Cloud) -> Iterator[Problem]:
    linked = round_trips(cloud)
    routes = {(source, one.protect.to): one for one in _list_protected(cloud) for source in one.sources}
    for (source, target), one in routes.items():
        if frozenset({source, target}) not in linked:
            message = Text(f"no link connects {source} and {target}", f"{source} 与 {target} 之间没有线路")
            fix = Text(
                "declare a link between them, or connect them through links with `transit`",
                "请声明两者之间的线路，或带 transit 的中转线路",
            )
            yield Problem((*one.path, "protect", "to"), message, fix)


def _find_impossible_rpos(cloud: Cloud) -> Iterator[Problem]:
    for one in _list_protected(cloud):
        rpo, least, every = duration(one.rpo_s), duration(MIN_RPO_S), one.protect.every
        if one.rpo_s < MIN_RPO_S:
            message = Text(
                f"tier {one.spec.tier} has an RPO of {rpo}, but snapshots cannot keep one below {least}",
                f"等级 {one.spec.tier} 的 RPO 为 {rpo}，而快照无法达到 {least} 以下",
            )
            fix = Text(
                "choose a tier with a longer rpo, or move the data to a replicated database under `needs`",
                "请选用 rpo 更长的等级，或将数据迁入 `needs` 中有副本的数据库",
            )
            yield Problem((*one.path, "tier"), message, fix)
        elif every is not None and not 0 < every < one.rpo_s:
            message = Text(
                f"`every` must be above 0s and below the RPO of {rpo}, because a point is usable only after its copy",
                f"`every` 须大于 0s 且小于 RPO（{rpo}），因为恢复点在复制完成后才可用",
            )
            fix = Text(
                "remove `every`, which defaults to a third of the RPO", "请删除 `every`，其默认值为 RPO 的三分之一"
            )
            yield Problem((*one.path, "protect", "every"), message, fix)


def _find_missing_history(cloud: Cloud) -> Iterator[Problem]:
    for one in _list_protected(cloud):
        if one.protect.keep < 2 * one.interval_s:
            keep, least = duration(one.protect.keep), duration(2 * one.interval_s)
            message = Text(
                f"`keep: {keep}` leaves no earlier recovery point, so damage at the source would replace the only copy",
                f"`keep: {keep}` 不会留下更早的恢复点，源端的数据损坏将覆盖唯一的副本",
            )
            yield Problem(
                (*one.path, "protect", "keep"), message, Text(f"keep at least {least}", f"请至少保留 {least}")
            )


def _find_inconsistent_disks(cloud: Cloud) -> Iterator[Problem]:
    for one in _list_protected(cloud):
        path, consistency = (*one.path, "protect", "consistency"), one.protect.consistency
        if one.spec.template and cloud.get_template(one.spec).volume_gb and consistency != "pause":
            message = Text(
                "these servers have a volume and a root disk outside Cinder, which agree only if the server is paused",
                "这些服务器有数据卷，且系统盘不在 Cinder 中，只有暂停服务器才能使两者一致",
            )
            fix = Text(
                "with the department's consent, write consistency: pause, and a max_pause in which Nova can upload "
                "the root disk",
                "请征得部门同意后写 consistency: pause，并设置足以让 Nova 上传系统盘的 max_pause",
            )
            yield Problem(path, message, fix)
        elif one.spec.template and consistency == "quiesce":
            message = Text(
                "the root disk of these servers is outside Cinder, so they cannot be quiesced",
                "这些服务器的系统盘不在 Cinder 中，无法冻结其文件系统",
            )
            yield Problem(path, message, Text("remove consistency", "请删除 consistency"))


def _build_check(number: str, en: str, zh: str, find: Callable[[Cloud], Iterator[Problem]]) -> TopologyCheck:
    return TopologyCheck(ValidationRule(number, Text(en, zh)), find, needs_all=True)


WHOLE_SERVER_CHECKS = (
    _build_check(
        "T450",
        "`servers` are at one `existing` site of their department, and have no count, program or domain.",
        "`servers` 位于其部门的一个 `existing` 中心，且不能设置台数、程序或域名。",
        _find_misplaced_servers,
    ),
    _build_check(
        "T451",
        "An existing project belongs to one department, and an existing server to one application.",
        "一个已有项目只属于一个部门，一台已有服务器只属于一个应用。",
        _find_duplicate_ids,
    ),
    _build_check(
        "T452",
        "No service, and no application with a template, depends on servers at its department's `existing` site.",
        "服务与设有模板的应用不得依赖于在其部门的 `existing` 中心创建服务器。",
        _find_servers_declared_at_existing_sites,
    ),
    _build_check(
        "T453",
        "`protect` belongs to a self-managed application that has servers.",
        "`protect` 仅用于有服务器的自管应用。",
        _find_protect_without_servers,
    ),
    _build_check(
        "T454",
        "Servers are copied to another site, at which their department has a stack.",
        "服务器须复制到另一个中心，且其部门在该中心有堆栈。",
        _find_invalid_targets,
    ),
    _build_check(
        "T455",
        "The source and the target of a copy have `movers`.",
        "复制的源中心与目标中心均须有 `movers`。",
        _find_missing_movers,
    ),
    _build_check(
        "T456",
        "Links connect the source and the target of a copy.",
        "复制的源中心与目标中心之间须有线路。",
        _find_unlinked_sites,
    ),
    _build_check(
        "T457",
        f"Copied servers have an RPO of at least {MIN_RPO_S} s, and recovery points are closer together than that RPO.",
        f"整机复制的 RPO 至少为 {MIN_RPO_S} 秒，且恢复点的间隔须小于该 RPO。",
        _find_impossible_rpos,
    ),
    _build_check(
        "T458",
        "`keep` covers at least two recovery points, because a replica is not a backup.",
        "`keep` 须至少涵盖两个恢复点，因为副本不等于备份。",
        _find_missing_history,
    ),
    _build_check(
        "T459",
        "Servers from a template cannot be quiesced, and need `consistency: pause` if they have a volume.",
        "由模板创建的服务器无法冻结文件系统；带数据卷时须写 `consistency: pause`。",
        _find_inconsistent_disks,
    ),
)
