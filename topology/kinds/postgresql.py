"""The `postgresql` service kind: Patroni clusters, synchronous within the city, with standbys at DR sites."""

from collections.abc import Iterator, Mapping

from govcloud.text import Text
from topology.derived import application_traffic as traffic
from topology.derived.data_flows import list_service_flows
from topology.derived.dependencies import find_candidates
from topology.derived.durability import needs_second_site
from topology.derived.service_kind import MANAGEMENT, ZONE, KindIngressRule, ServiceDependency, ServiceKindSpec
from topology.derived.timings import MIN_RTO, MIN_TTL, SAFE_RTO, compute_patroni_timings
from topology.diagnostics.rules import Problem, TopologyCheck, ValidationRule
from topology.failure_model.databases import DatabaseModel, count_etcd_voters
from topology.failure_model.failure_state import EtcdModel, ServerSlot
from topology.failure_model.hosts import HostGroup, get_full_placement, get_placement, group_hosts
from topology.language.postgresql_parameters import PARAMETER_CHECKS, count_pooler_clients
from topology.model import Cloud, SiteRole
from topology.model.values import duration
from topology.review.context import ReviewContext, error_rule, warning_rule
from topology.review.postgresql import SIZING_REVIEWS

MIN_SITES_WITH_SPARE = 3
POOLER_PORT, PATRONI_PORT, PGBACKREST_PORT = 6432, 8008, 8432


def _find_sync_without_standby(cloud: Cloud) -> Iterator[Problem]:
    for name, service in cloud.of_kind("postgresql").items():
        if service.sync == "city" and not cloud.spans_active_sites(service):
            message = Text(
                "sync: city needs replicas at two active sites in the same city, but this database has fewer",
                "sync: city 要求同城第二个生产中心也有副本，但没有",
            )
            fix = Text("place the database at two active sites in one city", "请部署到同城的两个生产中心")
            yield Problem(("services", name, "sync"), message, fix)


def _find_databases_without_active_site(context: ReviewContext) -> Iterator[Problem]:
    for name, service in context.cloud.of_kind("postgresql").items():
        if not set(context.sites_of(service)) & set(context.active_sites):
            message = Text(
                "this database has no server at an active site, so it cannot have a primary",
                "该数据库在生产中心没有服务器，无法产生主库",
            )
            yield Problem(
                ("services", name, "placement"),
                message,
                Text("place the database at an active site", "请部署到生产中心"),
            )


def _find_rto_below_lease(context: ReviewContext) -> Iterator[Problem]:
    used = {service.tier: name for name, service in context.cloud.of_kind("postgresql").items()}
    for tier, service in used.items():
        if tier is not None and context.cloud.tiers[tier].rto < MIN_RTO:
            rto = duration(context.cloud.tiers[tier].rto)
            message = Text(
                f"{service} has an RTO of {rto}, but a failover that waits for the lease takes about {MIN_RTO}s",
                f"{service} 的 RTO 为 {rto}，而租约到期后的切换约需 {MIN_RTO}s",
            )
            fix = Text(f"set an rto of at least {SAFE_RTO}s", f"请将 rto 设为不低于 {SAFE_RTO}s")
            yield Problem(("tiers", tier, "rto"), message, fix)


def _find_strict_without_sync(context: ReviewContext) -> Iterator[Problem]:
    for name, service in context.cloud.of_kind("postgresql").items():
        if (tier := context.tier(service.tier)) and tier.strict and service.sync != "city":
            message = Text(
                "the database's tier is strict, but its commits do not wait for a synchronous standby",
                "其等级为严格同步，但提交并不等待第二份副本",
            )
            fix = Text(
                "place it at two active sites in one city without sync: none, or remove strict from the tier",
                "请部署到同城的两个生产中心且不写 sync: none，或去掉等级中的 strict",
            )
            yield Problem(("services", name, "sync"), message, fix)


def _find_databases_without_spare_site(context: ReviewContext) -> Iterator[Problem]:
    for name, service in context.cloud.of_kind("postgresql").items():
        if needs_second_site(context.cloud, name) and len(context.sites_of(service)) < MIN_SITES_WITH_SPARE:
            message = Text(
                f"tier {service.tier} requires every commit at two sites, and {name} has only two, "
                "so its writes stop while either site is away",
                f"等级 {service.tier} 要求提交写入两个中心，而 {name} 仅有两个，任一中心不可用时写入即停止",
            )
            fix = Text(
                "place a replica at the DR site, or choose a tier with an rpo above 0 and without strict",
                "请在灾备中心放置一份副本，或选用 rpo 大于零且未设 strict 的等级",
            )
            yield Problem(("services", name, "placement"), message, fix)


def _find_sync_across_cities(context: ReviewContext) -> Iterator[Problem]:
    for name, service in context.cloud.of_kind("postgresql").items():
        database_sites = tuple(site for site in context.sites_of(service) if site in context.active_sites)
        cities = context.cities(database_sites)
        if service.sync == "city" and len(cities) > 1:
            message = Text(
                f"this database's active sites are in {' and '.join(cities)}, so commits may wait for another city",
                f"其所在的生产中心位于 {'、'.join(cities)}：提交可能须等待另一城市",
            )
            fix = Text(
                "make the site in the other city a DR site, or remove it from the placement",
                "请将另一城市的中心设为灾备，或不在该处部署",
            )
            yield Problem(("services", name, "placement"), message, fix)


def _list_dr_sites(context: ReviewContext) -> Iterator[tuple[str, tuple[str, ...]]]:
    """Yield each database with the DR sites where it has replicas."""
    for name, service in context.cloud.of_kind("postgresql").items():
        yield name, tuple(site for site in context.sites_of(service) if site not in context.active_sites)


def _find_cluster_name_conflicts(context: ReviewContext) -> Iterator[Problem]:
    named = {*context.cloud.of_kind("postgresql"), *context.cloud.of_kind("etcd")}
    for name, sites in _list_dr_sites(context):
        for other in (f"{name}-{site}" for site in sites):
            if other in named:
                message = Text(
                    f"this service name is already used by the DR cluster of {name}",
                    f"{name} 在灾备中心的集群已使用该名称",
                )
                yield Problem(("services", other), message, Text("rename one of the two services", "请将其中之一改名"))


def _find_multiple_dr_sites(context: ReviewContext) -> Iterator[Problem]:
    for name, sites in _list_dr_sites(context):
        if len(sites) > 1:
            message = Text(
                f"{name} has replicas at the DR sites {' and '.join(sites)}, but failover plans support only one",
                f"它在灾备中心 {'、'.join(sites)} 均有副本，而切换计划只支持其中一个",
            )
            fix = Text(
                f"place the database at one DR site: remove {sites[-1]}", f"请只部署在一个灾备中心：去掉 {sites[-1]}"
            )
            yield Problem(("services", name, "placement", sites[-1]), message, fix)


def build_database_model(cloud: Cloud, name: str) -> tuple[DatabaseModel, Mapping[ServerSlot, HostGroup]]:
    """Return a database's failure model and the host groups that it depends on."""
    service = cloud.services[name]
    tier = cloud.tiers[service.tier] if service.tier else None
    city, dr = get_placement(cloud, service, SiteRole.ACTIVE), get_placement(cloud, service, SiteRole.DR)
    store = next(iter(find_candidates(cloud, name, "etcd")))
    members = get_full_placement(cloud, store)
    # If no lease can meet the RTO, assess the database with the shortest possible lease.
    lease_s = MIN_TTL if tier and tier.rto < MIN_RTO else compute_patroni_timings(tier, "")[0]
    found = DatabaseModel(city, dr, EtcdModel(members), service.sync == "city", needs_second_site(cloud, name), lease_s)
    rests_on = {**group_hosts("database", name, city), **group_hosts("store", store, members)}
    for site, count in dr:
        rests_on[ServerSlot("database", site)] = HostGroup(name, site, 1, count_etcd_voters(count))
        if count_etcd_voters(count) < count:
            rests_on[ServerSlot("database", site, votes=False)] = HostGroup(name, site, count, 1)
    return found, rests_on


def _find_release_mismatches(context: ReviewContext) -> Iterator[Problem]:
    cloud = context.cloud
    if len(cloud.releases) == 1:
        return
    stores = (
        (name, one) for name in cloud.of_kind("postgresql") for one in find_candidates(cloud, name, "object-store")
    )
    for user, store in stores:
        own, other = cloud.release_of(user), cloud.release_of(store)
        if own != other:
            message = Text(
                f"{user} runs {own}, but its backup store {store} runs {other}",
                f"它运行 {own}，而 {store} 运行 {other}",
            )
            fix = Text(f"name an object store on {own} in `uses`", f"请在 `uses` 中指定运行 {own} 的对象存储")
            yield Problem(("services", user), message, fix)


def _list_ingress(cloud: Cloud, name: str) -> Iterator[KindIngressRule]:
    has_pooler = cloud.services[name].pooler != "none"
    if has_pooler:
        yield KindIngressRule("tcp", POOLER_PORT, ZONE, "the proxies reach the connection pooler")
        yield KindIngressRule("tcp", POOLER_PORT, MANAGEMENT, "status logs in to the connection pooler")
    proxied_ports = (5432, PATRONI_PORT, 2379, *([POOLER_PORT] if has_pooler else []))
    proxies = traffic.list_naming_services(cloud, name)
    yield from traffic.admit_other_zones(cloud, name, proxies, proxied_ports, "the proxies of its applications")
    stores = (store for store in cloud.of_kind("object-store") if name in traffic.list_store_databases(cloud, store))
    yield from traffic.admit_other_zones(cloud, name, stores, (PATRONI_PORT,), "object stores watch for a DR takeover")
    runners = dict.fromkeys(flow.runner for flow in list_service_flows(cloud, name) if flow.runner in cloud.services)
    yield from traffic.admit_other_zones(cloud, name, runners, (5432,), "data flows from other databases")


KIND = ServiceKindSpec(
    needs=(
        ServiceDependency("etcd", Text("Patroni keeps the leader lease in etcd", "主库租约保存在 etcd 中")),
        ServiceDependency(
            "object-store", Text("backups go to an object store", "备份存放于 object-store"), optional=True
        ),
    ),
    ingress=(
        KindIngressRule("tcp", 5432, ZONE, "clients and replicas of the other sites"),
        KindIngressRule("tcp", PATRONI_PORT, ZONE, "the proxies ask Patroni who is primary"),
        KindIngressRule("tcp", 2379, ZONE, "a standby cluster's own consensus store"),
        KindIngressRule("tcp", PGBACKREST_PORT, ZONE, "the backup repository asks for base backups"),
        KindIngressRule("tcp", 5432, MANAGEMENT, "drills write and count markers"),
        KindIngressRule("tcp", PATRONI_PORT, MANAGEMENT, "status, and plans that promote"),
        KindIngressRule("tcp", 2379, MANAGEMENT, "status, and plans that promote"),
    ),
    ingress_of=_list_ingress,
    keys=("audit", "connections", "parameters", "pooler"),
    keeps_data=True,
    replicates_data=True,
    is_database=True,
    holds_etcd_lease=True,
    has_platform_accounts=True,
    runs_data_flows=True,
    version_follows_release=True,
    database_port=5432,
    internal_ports=(PATRONI_PORT, PGBACKREST_PORT),
    count_pooler_clients=count_pooler_clients,
    drilled=True,
    is_etcd_client=True,
    shape=build_database_model,
    down=Text("no remaining server has all writes and can be promoted", "没有既具备全部写入又能担任主库的服务器"),
    checks=(
        TopologyCheck(
            ValidationRule(
                "T346",
                Text(
                    "sync: city requires replicas at two active sites in one city.",
                    "sync: city 须写入同城的两个生产中心。",
                ),
            ),
            _find_sync_without_standby,
            needs_all=True,
        ),
        *PARAMETER_CHECKS,
    ),
    reviews=(
        *SIZING_REVIEWS,
        error_rule(
            "T530",
            "The primary of a database is at an active site.",
            "数据库的主库位于生产中心。",
            _find_databases_without_active_site,
        ),
        error_rule(
            "T522",
            "The RTO of a database is at least 25 s: its lease alone lasts 20 s or more.",
            "数据库的 RTO 不得低于 25 秒：仅其租约就不少于 20 秒。",
            _find_rto_below_lease,
        ),
        error_rule(
            "T523",
            "A strict tier requires synchronous commits; the Patroni role refuses to configure it without them.",
            "严格同步针对提交的第二份副本；提交不等待副本时，配置会被拒绝。",
            _find_strict_without_sync,
        ),
        warning_rule(
            "T524",
            "With rpo: 0s or strict, a commit waits for a second site, so writes survive the loss of a site only if "
            "the database has a replica at a third.",
            "rpo: 0s 或 strict 要求提交等待第二个中心，数据库须在第三个中心也有副本，才能在失去一个中心后写入。",
            _find_databases_without_spare_site,
        ),
        warning_rule(
            "T515",
            "With sync: city, all active sites are in one city, since any of them may host the primary or its "
            "synchronous standby.",
            "sync: city 指同一城市；任一生产中心的副本都可能成为同步备库或下一个主库。",
            _find_sync_across_cities,
        ),
        error_rule(
            "T582",
            "A database's DR cluster is named SERVICE-SITE, and no other cluster may have that name.",
            "数据库在灾备中心的集群命名为 服务-中心，且不与其他集群同名。",
            _find_cluster_name_conflicts,
        ),
        error_rule(
            "T583",
            "A database has at most one DR site, so that the target of a city failover is unambiguous.",
            "一个数据库只有一个灾备中心：由谁接管不存在选择。",
            _find_multiple_dr_sites,
        ),
        error_rule(
            "T589",
            "A database and its backup store run the same Debian release, as pgBackRest needs equal versions.",
            "数据库与其备份存储须运行同一 Debian 版本：pgBackRest 要求两端版本一致。",
            _find_release_mismatches,
        ),
    ),
)
