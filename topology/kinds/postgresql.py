"""The `postgresql` service kind: Patroni clusters, synchronous within the city, with standbys at DR sites."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator, Mapping

from govcloud.text import Text
from topology.assess.damage import Post, Store
from topology.assess.databases import Database, voters
from topology.assess.hosts import Hosts, everywhere, placed, posts
from topology.derived.dependencies import candidates
from topology.derived.service_kind import MANAGEMENT, ZONE, Ingress, Kind, Need
from topology.derived.timings import LEAST_RTO, LEAST_TTL, SAFE_RTO, timings
from topology.diagnostics.check import Check, Flaw
from topology.diagnostics.rules import Rule
from topology.language.postgresql_parameters import PARAMETER_CHECKS
from topology.language.values import duration
from topology.model import Cloud, SiteRole
from topology.review.context import Situation, doubt, flaw

STRICT_COPIES = 3
POOLER_PORT = 6432


def _lonely(cloud: Cloud) -> Iterator[Flaw]:
    for name, service in cloud.of_kind("postgresql").items():
        homes = [cloud.sites[s] for s, count in service.placement.items() if count and s in cloud.sites]
        cities = Counter(site.city for site in homes if site.role is SiteRole.ACTIVE)
        if service.sync == "city" and max(cities.values(), default=0) < 2:
            message = Text(
                "sync: city needs replicas at two active sites in the same city, but it has fewer",
                "sync: city 要求同城第二个生产中心也有副本，但没有",
            )
            fix = Text("place it at two active sites in one city", "请部署到同城的两个生产中心")
            yield Flaw(("services", name, "sync"), message, fix)


def _no_primary(situation: Situation) -> Iterator[Flaw]:
    for name, service in situation.cloud.of_kind("postgresql").items():
        if not set(situation.homes(service)) & set(situation.active):
            message = Text(
                "this database has no server at an active site, so it cannot have a primary",
                "该数据库在生产中心没有服务器，无法产生主库",
            )
            yield Flaw(("services", name, "placement"), message, Text("place it at an active site", "请部署到生产中心"))


def _faster_than_lease(situation: Situation) -> Iterator[Flaw]:
    used = {service.tier: name for name, service in situation.cloud.of_kind("postgresql").items()}
    for tier, service in used.items():
        if tier is not None and situation.cloud.tiers[tier].rto < LEAST_RTO:
            rto = duration(situation.cloud.tiers[tier].rto)
            message = Text(
                f"{service} has an RTO of {rto}, but a failover that waits for the lease takes about {LEAST_RTO}s",
                f"{service} 的 RTO 为 {rto}，而租约到期后的切换约需 {LEAST_RTO}s",
            )
            fix = Text(f"set an rto of at least {SAFE_RTO}s", f"请将 rto 设为不低于 {SAFE_RTO}s")
            yield Flaw(("tiers", tier, "rto"), message, fix)


def _strict(situation: Situation) -> Iterator[tuple[str, int, bool]]:
    """Yield each database of a strict tier with its number of sites and whether it commits synchronously."""
    for name, service in situation.cloud.of_kind("postgresql").items():
        tier = situation.tier(service.tier)
        if tier and tier.strict:
            yield name, len(situation.homes(service)), service.sync == "city"


def _strict_alone(situation: Situation) -> Iterator[Flaw]:
    for name, _, waits in _strict(situation):
        if not waits:
            message = Text(
                "its tier is strict, but its commits do not wait for a synchronous standby",
                "其等级为严格同步，但提交并不等待第二份副本",
            )
            fix = Text("set sync: city, or remove strict from the tier", "请写 sync: city，或去掉等级中的 strict")
            yield Flaw(("services", name, "sync"), message, fix)


def _strict_with_two(situation: Situation) -> Iterator[Flaw]:
    for name, copies, waits in _strict(situation):
        if waits and copies < STRICT_COPIES:
            message = Text(
                f"its tier is strict, so with only {copies} replicas the loss of one site stops all writes",
                f"其等级为严格同步，仅有 {copies} 份副本时，失去一个中心即停止全部写入",
            )
            fix = Text("place a third replica at the DR site", "请在灾备中心放置第三份副本")
            yield Flaw(("services", name, "placement"), message, fix)


def _primary_abroad(situation: Situation) -> Iterator[Flaw]:
    for name, service in situation.cloud.of_kind("postgresql").items():
        homes = tuple(site for site in situation.homes(service) if site in situation.active)
        cities = situation.cities(homes)
        if service.sync == "city" and len(cities) > 1:
            message = Text(
                f"its active sites are in {' and '.join(cities)}, so commits may wait for another city",
                f"其所在的生产中心位于 {'、'.join(cities)}：提交可能须等待另一城市",
            )
            fix = Text(
                "make the site in the other city a DR site, or remove it from the placement",
                "请将另一城市的中心设为灾备，或不在该处部署",
            )
            yield Flaw(("services", name, "placement"), message, fix)


def _copies_abroad(situation: Situation) -> Iterator[tuple[str, tuple[str, ...]]]:
    """Yield each database with the DR sites where it has replicas."""
    for name, service in situation.cloud.of_kind("postgresql").items():
        yield name, tuple(site for site in situation.homes(service) if site not in situation.active)


def _named_as_a_cluster(situation: Situation) -> Iterator[Flaw]:
    named = {*situation.cloud.of_kind("postgresql"), *situation.cloud.of_kind("etcd")}
    for name, sites in _copies_abroad(situation):
        for other in (f"{name}-{site}" for site in sites):
            if other in named:
                message = Text(
                    f"this name is already used by the DR cluster of {name}",
                    f"{name} 在灾备中心的集群已使用该名称",
                )
                yield Flaw(("services", other), message, Text("rename one of the two", "请将其中之一改名"))


def _several_dr_sites(situation: Situation) -> Iterator[Flaw]:
    for name, sites in _copies_abroad(situation):
        if len(sites) > 1:
            message = Text(
                f"it has replicas at the DR sites {' and '.join(sites)}, but failover plans support only one DR site",
                f"它在灾备中心 {'、'.join(sites)} 均有副本，而切换计划只支持其中一个",
            )
            fix = Text(f"place it at one DR site: remove {sites[-1]}", f"请只部署在一个灾备中心：去掉 {sites[-1]}")
            yield Flaw(("services", name, "placement", sites[-1]), message, fix)


def shape(cloud: Cloud, name: str) -> tuple[Database, Mapping[Post, Hosts]]:
    """Return a database's failure model and the host groups that it depends on."""
    service = cloud.services[name]
    tier = cloud.tiers[service.tier] if service.tier else None
    city, dr = placed(cloud, service, SiteRole.ACTIVE), placed(cloud, service, SiteRole.DR)
    store = next(iter(candidates(cloud, name, "etcd")))
    members = everywhere(cloud, store)
    # If no lease can meet the RTO, assess the database with the shortest possible lease.
    lease_s = LEAST_TTL if tier and tier.rto < LEAST_RTO else timings(tier, "")[0]
    found = Database(city, dr, Store(members), service.sync == "city", bool(tier and tier.strict), lease_s)
    rests_on = {**posts("database", name, city), **posts("store", store, members)}
    for site, count in dr:
        rests_on[Post("database", site)] = Hosts(name, site, 1, voters(count))
        if voters(count) < count:
            rests_on[Post("database", site, votes=False)] = Hosts(name, site, count, 1)
    return found, rests_on


def _other_release(situation: Situation) -> Iterator[Flaw]:
    cloud = situation.cloud
    if len(cloud.releases) == 1:
        return
    stores = ((name, one) for name in cloud.of_kind("postgresql") for one in candidates(cloud, name, "object-store"))
    for user, store in stores:
        own, other = cloud.release_of(user), cloud.release_of(store)
        if own != other:
            message = Text(f"it runs {own}, and {store} runs {other}", f"它运行 {own}，而 {store} 运行 {other}")
            fix = Text(f"name an object store on {own} in `uses`", f"请在 `uses` 中指定运行 {own} 的对象存储")
            yield Flaw(("services", user), message, fix)


def _open_pooler(cloud: Cloud, name: str) -> Iterator[Ingress]:
    if cloud.services[name].pooler != "none":
        yield Ingress("tcp", POOLER_PORT, ZONE, "the proxies reach the connection pooler")
        yield Ingress("tcp", POOLER_PORT, MANAGEMENT, "status logs in to the connection pooler")


KIND = Kind(
    needs=(
        Need("etcd", Text("Patroni keeps the leader lease in etcd", "主库租约保存在 etcd 中")),
        Need("object-store", Text("backups go to an object store", "备份存放于 object-store"), optional=True),
    ),
    ingress=(
        Ingress("tcp", 5432, ZONE, "clients and replicas of the other sites"),
        Ingress("tcp", 8008, ZONE, "the proxies ask Patroni who is primary"),
        Ingress("tcp", 2379, ZONE, "a standby cluster's own consensus store"),
        Ingress("tcp", 8432, ZONE, "the backup repository asks for base backups"),
        Ingress("tcp", 5432, MANAGEMENT, "drills write and count markers"),
        Ingress("tcp", 8008, MANAGEMENT, "status, and plans that promote"),
        Ingress("tcp", 2379, MANAGEMENT, "status, and plans that promote"),
    ),
    ingress_of=_open_pooler,
    keeps_data=True,
    drilled=True,
    shape=shape,
    down=Text("no remaining server has all writes and can be promoted", "没有既具备全部写入又能担任主库的服务器"),
    checks=(
        Check(
            Rule(
                "T346",
                Text(
                    "sync: city requires replicas at two active sites in one city.",
                    "sync: city 须写入同城的两个生产中心。",
                ),
            ),
            _lonely,
            needs_all=True,
        ),
        *PARAMETER_CHECKS,
    ),
    reviews=(
        flaw(
            "T530",
            "The primary of a database is at an active site.",
            "数据库的主库位于生产中心。",
            _no_primary,
        ),
        flaw(
            "T522",
            "The RTO of a database is at least 25 s: its lease alone lasts 20 s or more.",
            "数据库的 RTO 不得低于 25 秒：仅其租约就不少于 20 秒。",
            _faster_than_lease,
        ),
        flaw(
            "T523",
            "A strict tier requires synchronous commits; the Patroni role refuses to configure it without them.",
            "严格同步针对提交的第二份副本；提交不等待副本时，配置会被拒绝。",
            _strict_alone,
        ),
        doubt(
            "T524",
            "A strict database accepts writes only while it has a synchronous standby, so it needs a spare replica.",
            "严格同步的数据库仅在有第二份副本时写入，因此需要一份备用副本。",
            _strict_with_two,
        ),
        doubt(
            "T515",
            "With sync: city, all active sites are in one city, since any of them may host the primary or its "
            "synchronous standby.",
            "sync: city 指同一城市；任一生产中心的副本都可能成为同步备库或下一个主库。",
            _primary_abroad,
        ),
        flaw(
            "T582",
            "A database's DR cluster is named SERVICE-SITE, and no other cluster may have that name.",
            "数据库在灾备中心的集群命名为 服务-中心，且不与其他集群同名。",
            _named_as_a_cluster,
        ),
        flaw(
            "T583",
            "A database has at most one DR site, so that the target of a city failover is unambiguous.",
            "一个数据库只有一个灾备中心：由谁接管不存在选择。",
            _several_dr_sites,
        ),
        flaw(
            "T589",
            "A database and its backup store run the same Debian release, as pgBackRest needs equal versions.",
            "数据库与其备份存储须运行同一 Debian 版本：pgBackRest 要求两端版本一致。",
            _other_release,
        ),
    ),
)
