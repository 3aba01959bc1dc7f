"""Review rules for redundancy: workloads survive the loss of a site or city, and backups have enough space."""

from collections import Counter
from collections.abc import Iterator

from govcloud.text import Text
from topology.derived.applications import list_needs_of_service
from topology.derived.backup_sites import explain_no_backup_site, find_backup_sites
from topology.derived.backup_space import BackupSpace, estimate_volume_gb
from topology.derived.dependencies import list_dependencies
from topology.derived.history import compute_store_capacity_gb, list_history_limits
from topology.derived.service_kind import get_kind_spec
from topology.diagnostics.rules import Path, Problem
from topology.model import Service, Tier
from topology.model.values import duration
from topology.review.context import ReviewContext, error_rule, get_data_capacity_gb, note_rule, warning_rule

MANUAL_FAILOVER_S = 420
"""Minimum time for a manual failover to the DR site. The fastest published region failover took 7 minutes."""
BACKUPS_ONLY, REMOTE_COPY, REMOTE_SERVERS = 2, 5, 6
"""GB/T 20988 levels: off-site backups suffice up to 2; 5 requires a remote replica; 6 requires remote servers."""


def _find_single_site_workloads(context: ReviewContext) -> Iterator[Problem]:
    for path, name, tier, sites in context.tiered_workloads:
        active = [site for site in sites if site in context.active_sites]
        if len(context.active_sites) > 1 and len(active) == 1 and tier.rto < MANUAL_FAILOVER_S:
            message = Text(
                f"tier {name} has an RTO of {duration(tier.rto)}, but {active[0]} is the only active site serving it",
                f"{name} 只允许中断 {duration(tier.rto)}，而只有 {active[0]} 这一个生产中心提供服务",
            )
            yield Problem(path, message, Text("place its servers at two active sites", "请部署到两个生产中心"))
        elif len(sites) == 1 < len(context.cloud.sites) and path[0] == "services" and tier.gbt20988 > BACKUPS_ONLY:
            message = Text(
                f"all servers of this service are at {sites[0]}, so tier {name} cannot be met if that site is lost",
                f"它全部位于 {sites[0]}：该中心失效后无法达到 {name} 的目标",
            )
            yield Problem(path, message, Text("place the service at a second site", "请再部署到第二个中心"))


def _find_missing_remote_replicas(context: ReviewContext) -> Iterator[Problem]:
    for name, service in context.cloud.services.items():
        tier, cities = context.tier(service.tier), context.cities(context.sites_of(service))
        if get_kind_spec(service.kind).keeps_data and tier and tier.gbt20988 >= REMOTE_COPY and len(cities) == 1:
            yield from _report_single_city(context, ("services", name, "placement"), tier, cities[0], _ADD_REPLICA_FIX)


def _find_missing_remote_servers(context: ReviewContext) -> Iterator[Problem]:
    """Yield a problem for each GB/T 20988 level 6 application that has no servers in a second city.

    If that applies to all of a tier's several applications, the tier is reported once instead.
    """
    alone: dict[str, list[Path]] = {}
    counts: Counter[str] = Counter()
    for path, name, tier, sites in context.tiered_workloads:
        if path[0] == "departments" and tier.gbt20988 >= REMOTE_SERVERS and sites:
            counts[name] += 1
            if len(context.cities(sites)) == 1:
                alone.setdefault(name, []).append(path)
    for name, paths in alone.items():
        all_of_them = len(paths) == counts[name] > 1
        for path in [("tiers", name, "gbt20988")] if all_of_them else paths:
            yield from _report_single_city(context, path, context.cloud.tiers[name], "", _ADD_DR_SERVER_FIX)


def _report_single_city(context: ReviewContext, path: Path, tier: Tier, city: str, fix: Text) -> Iterator[Problem]:
    """Yield a problem for a workload whose servers are all in one city.

    Nothing is yielded if all the cloud's sites are in one city, because rule T537 reports that.
    """
    if len(context.cities(tuple(context.cloud.sites))) > 1:
        message = Text(
            f"GB/T 20988 level {tier.gbt20988} is claimed, but there is no server in a second city"
            + f" besides {city}" * bool(city),
            f"声明为 {tier.gbt20988} 级，但" + f"除 {city} 外" * bool(city) + "没有任何部分位于第二座城市",
        )
        yield Problem(path, message, fix)


_ADD_REPLICA_FIX = Text(
    "place a replica in another city, or claim a lower level", "请在另一城市放置副本，或降低声明的等级"
)
_ADD_DR_SERVER_FIX = Text("add `dr_count: 1`, or claim a lower level", "请添加 `dr_count: 1`，或降低声明的等级")


def _find_tier_needing_second_city(context: ReviewContext) -> Iterator[Problem]:
    """Yield a problem if all sites are in one city but a tier in use claims a level that requires a second city."""
    cities = context.cities(tuple(context.cloud.sites))
    remote = [(tier.gbt20988, name) for _, name, tier, _ in context.tiered_workloads if tier.gbt20988 >= REMOTE_COPY]
    if len(cities) == 1 and remote:
        level, name = max(remote)
        message = Text(
            f"GB/T 20988 level {level} is claimed, but all sites are in {cities[0]}",
            f"声明为 {level} 级，但所有中心都在 {cities[0]}",
        )
        fix = Text(
            "add a DR site in another city, or claim a lower level", "请在另一城市设立灾备中心，或降低声明的等级"
        )
        yield Problem(("tiers", name, "gbt20988"), message, fix)


def _find_workloads_without_servers(context: ReviewContext) -> Iterator[Problem]:
    for path, _, _, sites in context.tiered_workloads:
        if sites:
            continue
        fix = Text(
            "raise count, or add an active site to its department's sites", "请增大 count，或让所属部门入驻生产中心"
        )
        if path[0] == "departments":
            spec = context.cloud.departments[str(path[1])].applications[str(path[3])]
            if spec.clients:
                continue
            if any(need.service for need in spec.needs.values()):
                key = f"`clients: [{context.cloud.get_template(spec).zone}]`"
                fix = Text(
                    f"if it runs elsewhere, replace `template` and any counts with {key}",
                    f"若它在别处运行，请将 `template` 及台数替换为 {key}",
                )
        yield Problem(path, Text("this workload has no server at any site", "它在任何中心都没有服务器"), fix)


def _find_services_outside_department(context: ReviewContext) -> Iterator[Problem]:
    for name, service in context.cloud.services.items():
        department_sites = context.cloud.sites_of(service.department)
        for site in context.sites_of(service):
            if site not in department_sites:
                message = Text(
                    f"the service's department {service.department} has no project at {site}",
                    f"所属部门 {service.department} 不在 {site}",
                )
                fix = Text(
                    f"add {site} to the sites of {service.department}, or place the service elsewhere",
                    f"请把 {site} 加入 {service.department} 的 sites，或改变部署位置",
                )
                yield Problem(("services", name, "placement", site), message, fix)


def _find_oversized_dr(context: ReviewContext) -> Iterator[Problem]:
    """Yield a problem for each application with more servers at one DR site than at all active sites together."""
    cloud = context.cloud
    for name, department in cloud.departments.items():
        department_sites = cloud.sites_of(name)
        for title, application in department.applications.items():
            running = sum(
                cloud.count_instances(application, site) for site in department_sites if site in context.active_sites
            )
            waiting = max(
                (
                    cloud.count_instances(application, site)
                    for site in department_sites
                    if site not in context.active_sites
                ),
                default=0,
            )
            if waiting > running > 0:
                message = Text(
                    f"a DR site has {waiting} standby servers, but the active sites run only {running}",
                    f"灾备中心有 {waiting} 台待命，而在用的只有 {running} 台",
                )
                path = ("departments", name, "applications", title)
                yield Problem(path, message, Text("lower dr_count, or raise count", "请调低 dr_count，或增大 count"))


def _find_backups_too_close(context: ReviewContext) -> Iterator[Problem]:
    """Yield a problem for each database whose backup store is geographically too close, which `configure` refuses."""
    for name, need, found in list_dependencies(context.cloud):
        if need.optional and len(found) == 1 and (site := _find_site_without_backups(context, name, found[0])):
            yield Problem(("services", name), *explain_no_backup_site(context.cloud, name, site, found[0]))


def _find_databases_without_backups(context: ReviewContext) -> Iterator[Problem]:
    """Yield a single problem for all databases if the cloud has no object store, since one fix covers them all."""
    bare = [name for name, need, found in list_dependencies(context.cloud) if need.optional and not found]
    if bare:
        others = len(bare) - 1
        message = Text(
            f"there is no object-store for the backups of {bare[0]}" + f" and {others} more" * bool(others),
            f"没有 object-store 保存 {bare[0]} " + f"等 {len(bare)} 个数据库" * bool(others) + "的备份",
        )
        fix = Text("place a service of kind object-store in another city", "请在其他城市部署 object-store 类型的服务")
        yield Problem(("services", bare[0]), message, fix)


def _map_backup_stores(context: ReviewContext) -> dict[str, str | None]:
    """Map each database to the object store for its backups, or to None if no store is far enough away."""
    return {
        name: next((store for store in found if not _find_site_without_backups(context, name, store)), None)
        for name, need, found in list_dependencies(context.cloud)
        if need.optional and len(found) < 2
    }


def _find_site_without_backups(context: ReviewContext, database: str, store: str) -> str | None:
    """Return the first database site that has no backup server far enough away, or None if every site has one."""
    cloud = context.cloud
    store_sites, database_sites = (
        set(context.sites_of(cloud.services[store])),
        context.sites_of(cloud.services[database]),
    )
    return next(
        (site for site in database_sites if store_sites.isdisjoint(find_backup_sites(cloud, database, site))), None
    )


def _find_undersized_stores(context: ReviewContext) -> Iterator[Problem]:
    needed_by_store: dict[str, int] = {}
    for name, store in _map_backup_stores(context).items():
        if store:
            needed_by_store[store] = needed_by_store.get(store, 0) + get_data_capacity_gb(context.cloud.services[name])
    for store, needed_gb in needed_by_store.items():
        capacity_gb = get_data_capacity_gb(context.cloud.services[store])
        if capacity_gb < needed_gb:
            message = Text(
                f"{store} has {capacity_gb:,} GiB for the backups of databases that total {needed_gb:,} GiB",
                f"{capacity_gb:,} GiB 空间须保存共 {needed_gb:,} GiB 数据库的备份",
            )
            yield Problem(("services", store), message, Text("raise volume_gb", "请增大 volume_gb"))


def _estimate_backups(context: ReviewContext, database: Service) -> BackupSpace:
    return get_kind_spec(database.kind).estimate_backups(get_data_capacity_gb(database), context.tier(database.tier))


def _find_stores_below_estimate(context: ReviewContext) -> Iterator[Problem]:
    """Yield a problem for each object store too small to keep database backups for their whole retention period.

    Stores that cannot hold even one copy of their databases are left to rule T536.
    """
    services, stores = context.cloud.services, _map_backup_stores(context)
    for store in dict.fromkeys(filter(None, stores.values())):
        databases, size = (
            [services[name] for name in stores if stores[name] == store],
            get_data_capacity_gb(services[store]),
        )
        estimates = [_estimate_backups(context, one) for one in databases]
        fulls, changes = sum(one.fulls for one in estimates), sum(one.changes for one in estimates)
        wal, scratch = sum(one.wal for one in estimates), max(one.scratch for one in estimates)
        kept = fulls + changes + wal
        need = estimate_volume_gb(kept, scratch, 0)
        if sum(map(get_data_capacity_gb, databases)) <= size < need:
            message = Text(
                f"the backups in this object store need a volume of about {need:,} GiB, not {size:,}: "
                f"{fulls:,.0f} for full backups,"
                f" {changes:,.0f} for differential backups, {wal:,.0f} for WAL, "
                f"{scratch:,.0f} for a temporary restore, and a reserve",
                f"其备份约需 {need:,} GiB 的卷，而现有 {size:,}：全量备份 {fulls:,.0f}，差异备份 {changes:,.0f}，"
                f"WAL {wal:,.0f}，临时副本 {scratch:,.0f}，另加预留空间",
            )
            fix = Text("raise volume_gb, or lower backup_days", "请增大 volume_gb，或调低 backup_days")
            yield Problem(("services", store), message, fix)


def _find_stores_without_space_for_files(context: ReviewContext) -> Iterator[Problem]:
    """Yield a problem for each object store in which files and their history could take the space of the backups.

    A store that is too small for the backups alone, or for the files alone, is left to rules T567 and T577.
    """
    cloud, stores = context.cloud, _map_backup_stores(context)
    for name, store in cloud.of_kind("object-store").items():
        databases = (cloud.services[one] for one in stores if stores[one] == name)
        estimates = [_estimate_backups(context, one) for one in databases]
        kept = sum(one.fulls + one.changes + one.wal for one in estimates)
        scratch = max((one.scratch for one in estimates), default=0)
        size, capacity = get_data_capacity_gb(store), compute_store_capacity_gb(store)
        files = sum(need.spec.size_gb or 0 for need in list_needs_of_service(cloud, name))
        history = sum(limit.gb for limit in list_history_limits(cloud, name).values())
        alone = estimate_volume_gb(kept, scratch, 0)
        need = estimate_volume_gb(kept, scratch, (files + history) * size / capacity)
        if alone <= size < need and files <= capacity:
            message = Text(
                f"this object store needs a volume of about {need:,} GiB, not {size:,}: {files:,} for files, "
                f"{history:,.0f} for their history, {kept + scratch:,.0f} for backups and a restore, and a reserve",
                f"该对象存储约需 {need:,} GiB 的卷，而现有 {size:,}：文件 {files:,}，历史版本 {history:,.0f}，"
                f"备份及临时副本 {kept + scratch:,.0f}，另加预留空间",
            )
            fix = Text("raise volume_gb, or lower size_gb or history_gb", "请增大 volume_gb，或调低相应上限")
            yield Problem(("services", name), message, fix)


REDUNDANCY_REVIEWS = (
    warning_rule(
        "T531",
        "A workload with an RTO under 7 minutes runs at two active sites: failover to a DR site is a manual decision, "
        "and the fastest published one took that long.",
        "须在 7 分钟内恢复的业务应在两个生产中心运行：切换到灾备中心由人决定，公开的最快记录也需 7 分钟。",
        _find_single_site_workloads,
    ),
    warning_rule(
        "T532",
        "GB/T 20988 level 5 and above requires real-time replication of data to a remote site.",
        "GB/T 20988 自 5 级起要求数据实时传输到异地。",
        _find_missing_remote_replicas,
    ),
    warning_rule(
        "T533",
        "GB/T 20988 level 6 requires a remote cluster.",
        "GB/T 20988 的 6 级要求远程集群支持。",
        _find_missing_remote_servers,
    ),
    warning_rule(
        "T537",
        "GB/T 20988 levels 5 and 6 must survive the loss of a city.",
        "GB/T 20988 的 5 级和 6 级须能应对整座城市失效。",
        _find_tier_needing_second_city,
    ),
    warning_rule(
        "T534",
        "Every application with a template has at least one server.",
        "设有模板的应用须至少有一台服务器。",
        _find_workloads_without_servers,
    ),
    error_rule(
        "T535",
        "A service is built only where its department has a project.",
        "服务只会部署在其部门拥有项目的中心。",
        _find_services_outside_department,
    ),
    note_rule(
        "T538",
        "A DR site needs no more servers than the active sites whose load it takes over.",
        "灾备中心接替生产中心的业务，其服务器无需多于生产中心。",
        _find_oversized_dr,
    ),
    error_rule(
        "T539",
        "Backups go to another city, at least the tier's `backup_km` away, or configuration is refused.",
        "数据库须备份到其他城市，且距离不小于其等级的 `backup_km`；否则无法完成配置。",
        _find_backups_too_close,
    ),
    warning_rule(
        "T347",
        "A database is backed up in another city.",
        "数据库须备份到另一个城市。",
        _find_databases_without_backups,
    ),
    warning_rule(
        "T536",
        "A backup store is at least as large as all the databases that it backs up.",
        "备份存储至少能容纳一份被备份的数据。",
        _find_undersized_stores,
    ),
    note_rule(
        "T567",
        "A backup store has space for the retained full and differential backups and WAL, and a temporary restore.",
        "备份存储能容纳保留期内的全量备份、差异备份与 WAL，以及一份临时副本。",
        _find_stores_below_estimate,
    ),
    note_rule(
        "T578",
        "An object store has space for its backups even when every bucket and folder, and its history, is full.",
        "即使各存储桶、文件夹及其历史版本全部用满，对象存储仍有空间保存备份。",
        _find_stores_without_space_for_files,
    ),
)
