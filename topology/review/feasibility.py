"""Review rules for RTOs and RPOs that the declared backups and servers cannot support."""

from collections import Counter
from collections.abc import Iterator

from govcloud.text import Text
from topology.derived.applications import list_applications
from topology.derived.backup_policy import DAILY_BACKUP_LEVEL, map_backup_policies
from topology.derived.backup_space import COMPRESSION, DATA_SHARE, DEFAULT_DAYS
from topology.derived.service_kind import list_databases
from topology.derived.whole_servers import find_existing_site
from topology.diagnostics.rules import Problem
from topology.model import Service
from topology.model.applications import Program
from topology.model.values import duration
from topology.review.capacity import FULL_STANDBY_LEVEL
from topology.review.context import ReviewContext, get_data_capacity_gb, warning_rule
from topology.review.links import GIB_TO_MBIT
from topology.review.ports import find_database_product
from topology.review.redundancy import MANUAL_FAILOVER_S

HOUR, DAY = 3600, 86400
ARCHIVE_INTERVAL_S = 60
"""PostgreSQL's archive_timeout in the Patroni role: the age that a write can reach before it is in a backup."""
MIN_RTO_S = 5
LONGEST_BY_LEVEL = {
    "rto": {6: HOUR, 5: 2 * DAY, 4: 2 * DAY},
    "rpo": {4: DAY, 3: DAY, 2: 7 * DAY, 1: 7 * DAY},
}
"""The longest RTO and RPO per GB/T 20988 level (2007 annex, read leniently). T526 checks levels 5 and 6 for RPO."""
USUAL_START_S = Program.model_fields["start_timeout"].default
"""The default `start_timeout`. Only a program that declares a longer timeout is assumed to start slowly."""


def _find_short_retention(context: ReviewContext) -> Iterator[Problem]:
    for name, tier in context.cloud.tiers.items():
        days = tier.backup_days or DEFAULT_DAYS
        if days < DEFAULT_DAYS and tier.gbt20988 >= FULL_STANDBY_LEVEL:
            message = Text(
                f"backups cover only {days} day(s), so data damage noticed later, such as after a holiday, "
                "cannot be undone",
                f"备份只保留 {days} 天，此后（如长假之后）才发现的数据损坏将无法恢复",
            )
            fix = Text(f"set backup_days to at least {DEFAULT_DAYS}", f"请将 backup_days 设为至少 {DEFAULT_DAYS}")
            yield Problem(("tiers", name, "backup_days"), message, fix)


def _find_weekly_backups(context: ReviewContext) -> Iterator[Problem]:
    """Yield a problem for each database whose own or whose applications' tier needs daily backups, if it has others."""
    cloud = context.cloud
    tiers = {name: context.tier(one.tier) for name, one in list_databases(cloud).items()}
    levels = {name: tier.gbt20988 if tier else 0 for name, tier in tiers.items()}
    for application in list_applications(cloud):
        wanted = cloud.tiers[application.spec.tier]
        for name in levels.keys() & {need.service or "" for need in application.list_needs("database")}:
            own = tiers[name] or wanted
            if own.rto <= wanted.rto and own.rpo <= wanted.rpo:  # Rule T527 reports a database with weaker objectives.
                levels[name] = max(levels[name], wanted.gbt20988)
    for name, policy in map_backup_policies(cloud).items():
        if (level := levels[name]) >= DAILY_BACKUP_LEVEL and policy and not policy.is_daily:
            message = Text(
                f"GB/T 20988 level {level} is claimed for the data in {name}, but it gets a full backup only weekly",
                f"{name} 的数据声明为 GB/T 20988 {level} 级，但每周才做一次全量备份",
            )
            fix = Text(
                f"set `full_backup: daily` in the database's tier and enlarge {policy.store}, or claim a lower level",
                f"请在该数据库的等级中设置 `full_backup: daily` 并扩大 {policy.store}，或降低所声明的级别",
            )
            yield Problem(("services", name, "tier"), message, fix)


def _estimate_restore_s(context: ReviewContext, service: Service, site: str) -> float:
    """Return a database's minimum restore time: the operator's decision plus the transfer over the fastest WAN link."""
    remote = (link for link in context.cloud.links if site in link.between and len(context.cities(link.between)) > 1)
    mbps = max((link.bandwidth_mbps for link in remote), default=None)
    backup_gb = get_data_capacity_gb(service) * DATA_SHARE / COMPRESSION
    return MANUAL_FAILOVER_S + (backup_gb * GIB_TO_MBIT / mbps if mbps else 0)


def _find_objectives_beyond_backups(context: ReviewContext) -> Iterator[Problem]:
    fix = Text("place a replica at a second site, or choose a lower tier", "请在第二个中心放置副本，或选用较低的等级")
    for name, service in list_databases(context.cloud).items():
        tier, sites = context.tier(service.tier), context.sites_of(service)
        if tier is None or len(sites) != 1:
            continue
        seconds = _estimate_restore_s(context, service, sites[0])
        if seconds > tier.rto:
            message = Text(
                f"if {sites[0]} is lost, a restore takes at least {seconds / 60:,.0f} minutes, "
                f"but the RTO is {duration(tier.rto)}",
                f"{sites[0]} 失效后，从备份恢复至少需要 {seconds / 60:,.0f} 分钟，而 RTO 为 {duration(tier.rto)}",
            )
            yield Problem(("services", name, "placement"), message, fix)
        elif 0 < tier.rpo < ARCHIVE_INTERVAL_S:
            message = Text(
                f"if {sites[0]} is lost, backups can lack the last {ARCHIVE_INTERVAL_S}s, "
                f"but the RPO is {duration(tier.rpo)}",
                f"{sites[0]} 失效后，备份可能缺少最后 {ARCHIVE_INTERVAL_S} 秒的数据，而 RPO 为 {duration(tier.rpo)}",
            )
            yield Problem(("services", name, "placement"), message, fix)


def _find_implausible_objectives(context: ReviewContext) -> Iterator[Problem]:
    for name, tier in context.cloud.tiers.items():
        if tier.rto < MIN_RTO_S:
            message = Text(
                f"an RTO of {duration(tier.rto)} is shorter than the time needed to detect a failure",
                f"RTO 为 {duration(tier.rto)}，短于发现故障所需的时间",
            )
            yield Problem(
                ("tiers", name, "rto"), message, Text("write an rto such as 60s", "请填写可实现的 rto，如 60s")
            )
        for key, by_level in LONGEST_BY_LEVEL.items():
            longest = by_level.get(tier.gbt20988)
            if longest and getattr(tier, key) > longest:
                message = Text(
                    f"GB/T 20988 level {tier.gbt20988} means an {key.upper()} of at most {duration(longest)}",
                    f"GB/T 20988 {tier.gbt20988} 级的 {key.upper()} 不应超过 {duration(longest)}",
                )
                fix = Text(f"shorten the {key}, or claim a lower level", f"请缩短 {key}，或声明较低等级")
                yield Problem(("tiers", name, key), message, fix)


def _find_missing_standbys(context: ReviewContext) -> Iterator[Problem]:
    """Yield a problem for each application that runs only at DR sites, and each lone server with a short RTO.

    The latter is checked only in a cloud with one active site; with more, rule T531 reports it.
    """
    servers = Counter[tuple[object, ...]]()
    for one in context.server_sets:
        servers[one.path] += one.servers * (one.site in context.active_sites)
    for application in list_applications(context.cloud):
        # Nothing says that one existing server can take over from another, so they count as one.
        if find_existing_site(context.cloud, application.department, application.spec) in context.active_sites:
            servers[application.path] = 1
    for path, name, tier, sites in context.tiered_workloads:
        count = servers[path[:2] if path[0] == "services" else path]
        if sites and not count and path[0] == "departments":
            message = Text("this application has servers only at DR sites", "该应用只在灾备中心有服务器")
            yield Problem(path, message, Text("run the application at an active site", "请在生产中心运行该应用"))
        elif count == 1 == len(context.active_sites) and tier.rto < MANUAL_FAILOVER_S:
            message = Text(
                f"tier {name} has an RTO of {duration(tier.rto)}, but no second server can take over automatically",
                f"{name} 的 RTO 为 {duration(tier.rto)}，但没有第二台服务器可自动接替",
            )
            yield Problem(
                path, message, Text("run two servers, or choose a lower tier", "请运行两台服务器，或选用较低的等级")
            )


def _find_single_site_platform_services(context: ReviewContext) -> Iterator[Problem]:
    for kind in ("dns", "monitoring", "repository") if len(context.active_sites) > 1 else ():
        services = context.cloud.of_kind(kind)
        sites = {site for service in services.values() for site in context.sites_of(service)}
        if len(sites) == 1:
            message = Text(
                f"all {kind} servers are at {min(sites)}, so the other sites have none when it is lost",
                f"所有 {kind} 服务器都在 {min(sites)}，该中心失效后其他中心将无法使用",
            )
            fix = Text("place a server at a second site", "请在第二个中心部署一台服务器")
            yield Problem(("services", next(iter(services)), "placement"), message, fix)


def _find_false_data_claims(context: ReviewContext) -> Iterator[Problem]:
    cloud = context.cloud
    for application in list_applications(cloud):
        spec, template = application.spec, cloud.get_template(application.spec)
        if spec.data == "none" and template.volume_gb and (product := find_database_product(template.openings)):
            message = Text(
                f"the application claims to keep no data, but its servers run {product} and have a volume",
                f"该应用声明不保存数据，但其服务器运行 {product} 且带数据卷",
            )
            fix = Text(
                "write `data: needs` or `data: own-replication`, or choose a template without a database",
                "请写 `data: needs` 或 `data: own-replication`，或改用不带数据库的模板",
            )
            yield Problem((*application.path, "data"), message, fix)
        elif spec.data == "own-replication":
            sites = [site for site in cloud.sites_of(application.department) if cloud.count_instances(spec, site)]
            if len(sites) == 1:
                message = Text(
                    f"the department claims to replicate the data, but all servers are at {sites[0]}",
                    f"部门声明自行复制数据，但所有服务器都在 {sites[0]}",
                )
                fix = Text(
                    "add servers at a second site, such as `dr_count: 1`", "请在第二个中心添加服务器，如 `dr_count: 1`"
                )
                yield Problem((*application.path, "data"), message, fix)


def _find_timeouts_above_rto(context: ReviewContext) -> Iterator[Problem]:
    for application in list_applications(context.cloud):
        probe, rto = application.spec.probe, context.cloud.tiers[application.spec.tier].rto
        program = application.spec.program
        if program and application.spec.run == "one" and program.start_timeout > max(rto, USUAL_START_S):
            message = Text(
                f"the only instance may take {duration(program.start_timeout)} to start on another host, "
                f"but the RTO is {duration(rto)}",
                f"唯一的实例在另一台主机上启动可能需要 {duration(program.start_timeout)}，而 RTO 为 {duration(rto)}",
            )
            fix = Text("write `run: everywhere`, or choose a lower tier", "请写 `run: everywhere`，或选用较低的等级")
            yield Problem((*application.path, "program", "start_timeout"), message, fix)
        if probe and probe.timeout >= rto:
            message = Text(
                f"an outage of {duration(probe.timeout)} would not exceed the probe's timeout, "
                f"but the RTO is {duration(rto)}",
                f"长达 {duration(probe.timeout)} 的中断不会超出探针的超时时间，而 RTO 为 {duration(rto)}",
            )
            yield Problem(
                (*application.path, "probe", "timeout"), message, Text("write timeout: 5s", "请写 timeout: 5s")
            )


FEASIBILITY_REVIEWS = (
    warning_rule(
        "T860",
        f"From GB/T 20988 level {DAILY_BACKUP_LEVEL}, a database gets a full backup every day.",
        f"GB/T 20988 {DAILY_BACKUP_LEVEL} 级及以上的数据库须每天做一次全量备份。",
        _find_weekly_backups,
    ),
    warning_rule(
        "T861",
        f"From GB/T 20988 level 4, backups cover at least {DEFAULT_DAYS} days: replicas copy every mistake at once.",
        f"GB/T 20988 4 级及以上的备份至少保留 {DEFAULT_DAYS} 天：误操作会立即复制到所有副本。",
        _find_short_retention,
    ),
    warning_rule(
        "T862",
        "A database at a single site has an RTO and RPO that a restore from backup can meet.",
        "只在一个中心的数据库，其 RTO 与 RPO 须能通过备份恢复达到。",
        _find_objectives_beyond_backups,
    ),
    warning_rule(
        "T863",
        "A tier's objectives are achievable, and fit its GB/T 20988 level (informative annex, 2007).",
        "等级的目标须可实现，且与其 GB/T 20988 等级相符（2007 版资料性附录）。",
        _find_implausible_objectives,
    ),
    warning_rule(
        "T864",
        "An application runs at an active site, and a workload with an RTO under 7 minutes has two servers.",
        "应用须在生产中心运行；RTO 短于 7 分钟的业务须有两台服务器。",
        _find_missing_standbys,
    ),
    warning_rule(
        "T865",
        "DNS, monitoring and the package repository survive the loss of a site, since recovery needs them.",
        "恢复过程依赖 DNS、监控与软件源，它们须能承受一个中心失效。",
        _find_single_site_platform_services,
    ),
    warning_rule(
        "T866",
        "`data: none` and `data: own-replication` agree with the application's servers.",
        "`data: none` 与 `data: own-replication` 须与应用的服务器相符。",
        _find_false_data_claims,
    ),
    warning_rule(
        "T867",
        "A probe's timeout, and the start of a program with `run: one`, fit within the RTO.",
        "探针的超时时间与 `run: one` 程序的启动时间须在 RTO 之内。",
        _find_timeouts_above_rto,
    ),
)
