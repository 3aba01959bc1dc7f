"""Review rules for redundancy: workloads survive the loss of a site or city, and backups have enough space."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator
from math import ceil

from govcloud.text import Text
from topology.derived.backup_sites import backup_sites, no_backup_site
from topology.derived.backup_space import BUDGET_PERCENT, USABLE_PERCENT, estimate_backup_space
from topology.derived.dependencies import needed
from topology.derived.service_kind import kind_of
from topology.diagnostics.check import Flaw
from topology.diagnostics.rules import Path
from topology.language.values import duration
from topology.model import Tier
from topology.review.context import Situation, doubt, flaw, held_gb

DECISION_SECONDS = 420
"""Minimum time for a manual failover to the DR site. The fastest published region failover took 7 minutes."""
BACKUPS_ONLY, REMOTE_COPY, REMOTE_SERVERS = 2, 5, 6
"""GB/T 20988 levels: off-site backups suffice up to 2; 5 requires a remote replica; 6 requires remote servers."""


def _no_takeover(situation: Situation) -> Iterator[Flaw]:
    for path, name, tier, sites in situation.promised:
        active = [site for site in sites if site in situation.active]
        if len(situation.active) > 1 and len(active) == 1 and tier.rto < DECISION_SECONDS:
            message = Text(
                f"tier {name} has an RTO of {duration(tier.rto)}, but {active[0]} is the only active site serving it",
                f"{name} 只允许中断 {duration(tier.rto)}，而只有 {active[0]} 这一个生产中心提供服务",
            )
            yield Flaw(path, message, Text("place it at two active sites", "请部署到两个生产中心"))
        elif len(sites) == 1 < len(situation.cloud.sites) and path[0] == "services" and tier.gbt20988 > BACKUPS_ONLY:
            message = Text(
                f"all its servers are at {sites[0]}, so tier {name} cannot be met if that site is lost",
                f"它全部位于 {sites[0]}：该中心失效后无法达到 {name} 的目标",
            )
            yield Flaw(path, message, Text("place it at a second site", "请再部署到第二个中心"))


def _no_remote_copy(situation: Situation) -> Iterator[Flaw]:
    for name, service in situation.cloud.services.items():
        tier, cities = situation.tier(service.tier), situation.cities(situation.homes(service))
        if kind_of(service.kind).keeps_data and tier and tier.gbt20988 >= REMOTE_COPY and len(cities) == 1:
            yield from _here_only(situation, ("services", name, "placement"), tier, cities[0], _ANOTHER_COPY)


def _no_remote_servers(situation: Situation) -> Iterator[Flaw]:
    """Yield applications without servers in a second city. If that is all of a tier's, report the tier once."""
    alone: dict[str, list[Path]] = {}
    held: Counter[str] = Counter()
    for path, name, tier, sites in situation.promised:
        if path[0] == "departments" and tier.gbt20988 >= REMOTE_SERVERS and sites:
            held[name] += 1
            if len(situation.cities(sites)) == 1:
                alone.setdefault(name, []).append(path)
    for name, paths in alone.items():
        all_of_them = len(paths) == held[name] > 1
        for path in [("tiers", name, "gbt20988")] if all_of_them else paths:
            yield from _here_only(situation, path, situation.cloud.tiers[name], "", _ANOTHER_SERVER)


def _here_only(situation: Situation, path: Path, tier: Tier, city: str, fix: Text) -> Iterator[Flaw]:
    """Yield a problem for a workload confined to one city, unless the whole cloud is (T537 reports that once)."""
    if len(situation.cities(tuple(situation.cloud.sites))) > 1:
        message = Text(
            f"level {tier.gbt20988} is claimed, but it has no server in a second city"
            + f" besides {city}" * bool(city),
            f"声明为 {tier.gbt20988} 级，但" + f"除 {city} 外" * bool(city) + "没有任何部分位于第二座城市",
        )
        yield Flaw(path, message, fix)


_ANOTHER_COPY = Text(
    "place a replica in another city, or claim a lower level", "请在另一城市放置副本，或降低声明的等级"
)
_ANOTHER_SERVER = Text("add `dr_count: 1`, or claim a lower level", "请添加 `dr_count: 1`，或降低声明的等级")


def _one_city(situation: Situation) -> Iterator[Flaw]:
    """Yield the highest tier in use that requires a second city, if all sites are in one city."""
    cities = situation.cities(tuple(situation.cloud.sites))
    remote = [(tier.gbt20988, name) for _, name, tier, _ in situation.promised if tier.gbt20988 >= REMOTE_COPY]
    if len(cities) == 1 and remote:
        level, name = max(remote)
        message = Text(
            f"level {level} is claimed, but all sites are in {cities[0]}",
            f"声明为 {level} 级，但所有中心都在 {cities[0]}",
        )
        fix = Text(
            "add a DR site in another city, or claim a lower level", "请在另一城市设立灾备中心，或降低声明的等级"
        )
        yield Flaw(("tiers", name, "gbt20988"), message, fix)


def _nowhere(situation: Situation) -> Iterator[Flaw]:
    for path, _, _, sites in situation.promised:
        if not sites:
            message = Text("it has no server at any site", "它在任何中心都没有服务器")
            fix = Text(
                "raise count, or add an active site to its department's sites",
                "请增大 count，或让所属部门入驻生产中心",
            )
            yield Flaw(path, message, fix)


def _away_from_home(situation: Situation) -> Iterator[Flaw]:
    for name, service in situation.cloud.services.items():
        there = situation.cloud.sites_of(service.department)
        for site in situation.homes(service):
            if site not in there:
                message = Text(
                    f"its department {service.department} has no project at {site}",
                    f"所属部门 {service.department} 不在 {site}",
                )
                fix = Text(
                    f"add {site} to the sites of {service.department}, or place it elsewhere",
                    f"请把 {site} 加入 {service.department} 的 sites，或改变部署位置",
                )
                yield Flaw(("services", name, "placement", site), message, fix)


def _crowded_dr(situation: Situation) -> Iterator[Flaw]:
    """Yield applications with more servers at one DR site than at all active sites together."""
    cloud = situation.cloud
    for name, department in cloud.departments.items():
        there = cloud.sites_of(name)
        for title, application in department.applications.items():
            running = sum(cloud.servers_of(application, site) for site in there if site in situation.active)
            waiting = max(
                (cloud.servers_of(application, site) for site in there if site not in situation.active), default=0
            )
            if waiting > running > 0:
                message = Text(
                    f"a DR site has {waiting} standby servers, but the active sites run only {running}",
                    f"灾备中心有 {waiting} 台待命，而在用的只有 {running} 台",
                )
                path = ("departments", name, "applications", title)
                yield Flaw(path, message, Text("check dr_count", "请核对 dr_count"))


def _too_near(situation: Situation) -> Iterator[Flaw]:
    """Yield databases whose backup object store is too close. Configuring them would be refused."""
    for name, need, found in needed(situation.cloud):
        if need.optional and len(found) == 1 and (site := _without_backups(situation, name, found[0])):
            yield Flaw(("services", name), *no_backup_site(situation.cloud, name, site, found[0]))


def _unsaved(situation: Situation) -> Iterator[Flaw]:
    """Yield a single problem for all databases if the cloud has no object store, since one fix covers them all."""
    bare = [name for name, need, found in needed(situation.cloud) if need.optional and not found]
    if bare:
        others = len(bare) - 1
        message = Text(
            f"there is no object-store for the backups of {bare[0]}" + f" and {others} more" * bool(others),
            f"没有 object-store 保存 {bare[0]} " + f"等 {len(bare)} 个数据库" * bool(others) + "的备份",
        )
        fix = Text("place a service of kind object-store in another city", "请在其他城市部署 object-store 类型的服务")
        yield Flaw(("services", bare[0]), message, fix)


def _databases(situation: Situation) -> dict[str, str | None]:
    """Map each database to the object store for its backups, or to None if no store is far enough away."""
    return {
        name: next((store for store in found if not _without_backups(situation, name, store)), None)
        for name, need, found in needed(situation.cloud)
        if need.optional and len(found) < 2
    }


def _without_backups(situation: Situation, database: str, store: str) -> str | None:
    """Return the first site of a database that has no server of the object store far enough away."""
    cloud = situation.cloud
    there, homes = set(situation.homes(cloud.services[store])), situation.homes(cloud.services[database])
    return next((site for site in homes if there.isdisjoint(backup_sites(cloud, database, site))), None)


def _small_store(situation: Situation) -> Iterator[Flaw]:
    held: dict[str, int] = {}
    for name, store in _databases(situation).items():
        if store:
            held[store] = held.get(store, 0) + held_gb(situation.cloud.services[name])
    for store, taken in held.items():
        room = held_gb(situation.cloud.services[store])
        if room < taken:
            message = Text(
                f"it has {room:,} GiB for the backups of databases that total {taken:,} GiB",
                f"{room:,} GiB 空间须保存共 {taken:,} GiB 数据库的备份",
            )
            yield Flaw(("services", store), message, Text("raise volume_gb", "请增大 volume_gb"))


def _find_stores_below_estimate(situation: Situation) -> Iterator[Flaw]:
    """Yield stores that cannot keep the backups for their retention; T536 reports those too small for even one."""
    services, stores = situation.cloud.services, _databases(situation)
    for store in dict.fromkeys(filter(None, stores.values())):
        databases, size = [services[name] for name in stores if stores[name] == store], held_gb(services[store])
        estimates = [estimate_backup_space(held_gb(one), situation.tier(one.tier)) for one in databases]
        fulls, changes = sum(one.fulls for one in estimates), sum(one.changes for one in estimates)
        wal, scratch = sum(one.wal for one in estimates), max(one.scratch for one in estimates)
        kept = fulls + changes + wal
        need = ceil(100 * max(kept / BUDGET_PERCENT, (kept + scratch) / USABLE_PERCENT))
        if sum(map(held_gb, databases)) <= size < need:
            message = Text(
                f"its backups need a volume of about {need:,} GiB, not {size:,}: {fulls:,.0f} for full backups,"
                f" {changes:,.0f} for changes, {wal:,.0f} for WAL, {scratch:,.0f} for a scratch copy, and a reserve",
                f"其备份约需 {need:,} GiB 的卷，而现有 {size:,}：全量备份 {fulls:,.0f}，差异备份 {changes:,.0f}，"
                f"WAL {wal:,.0f}，临时副本 {scratch:,.0f}，另加预留空间",
            )
            fix = Text("raise volume_gb, or lower backup_days", "请增大 volume_gb，或调低 backup_days")
            yield Flaw(("services", store), message, fix)


COPY_REVIEWS = (
    doubt(
        "T531",
        "A workload with an RTO under 7 minutes runs at two active sites: failover to a DR site is a manual decision, "
        "and the fastest published one took that long.",
        "须在 7 分钟内恢复的业务应在两个生产中心运行：切换到灾备中心由人决定，公开的最快记录也需 7 分钟。",
        _no_takeover,
    ),
    doubt(
        "T532",
        "GB/T 20988 level 5 and above requires real-time replication of data to a remote site.",
        "GB/T 20988 自 5 级起要求数据实时传输到异地。",
        _no_remote_copy,
    ),
    doubt(
        "T533",
        "GB/T 20988 level 6 requires a remote cluster.",
        "GB/T 20988 的 6 级要求远程集群支持。",
        _no_remote_servers,
    ),
    doubt(
        "T537",
        "GB/T 20988 levels 5 and 6 must survive the loss of a city.",
        "GB/T 20988 的 5 级和 6 级须能应对整座城市失效。",
        _one_city,
    ),
    doubt("T534", "Every declared application has at least one server.", "已声明的应用须至少有一台服务器。", _nowhere),
    flaw(
        "T535",
        "A service is built only where its department has a project.",
        "服务只会部署在其部门拥有项目的中心。",
        _away_from_home,
    ),
    doubt(
        "T538",
        "A DR site needs no more servers than the active sites whose load it takes over.",
        "灾备中心接替生产中心的业务，其服务器无需多于生产中心。",
        _crowded_dr,
    ),
    flaw(
        "T539",
        "Backups go to another city, at least the tier's `backup_km` away, or configuration is refused.",
        "数据库须备份到其他城市，且距离不小于其等级的 `backup_km`；否则无法完成配置。",
        _too_near,
    ),
    doubt("T347", "A database is backed up in another city.", "数据库须备份到另一个城市。", _unsaved),
    doubt(
        "T536",
        "A backup store holds at least one copy of what it backs up.",
        "备份存储至少能容纳一份被备份的数据。",
        _small_store,
    ),
    doubt(
        "T567",
        "A backup store has space for full backups, changes and WAL over their retention, and for a scratch copy.",
        "备份存储能容纳保留期内的全量备份、差异备份与 WAL，以及一份临时副本。",
        _find_stores_below_estimate,
    ),
)
