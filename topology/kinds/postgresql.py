"""Databases: PostgreSQL under Patroni, synchronous in the city, followed at DR sites."""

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
                "sync: city needs a copy at a second active site of the city, and there is none",
                "sync: city 要求同城第二个 active 中心也有副本，但没有",
            )
            fix = Text("place it at two active sites of one city", "请部署到同城的两个 active 中心")
            yield Flaw(("services", name, "sync"), message, fix)


def _no_primary(situation: Situation) -> Iterator[Flaw]:
    for name, service in situation.cloud.of_kind("postgresql").items():
        if not set(situation.homes(service)) & set(situation.active):
            message = Text(
                "no server of this database is at an active site: none could be primary",
                "该数据库在 active 中心没有服务器，无主可选",
            )
            yield Flaw(
                ("services", name, "placement"), message, Text("place it at an active site", "请部署到 active 中心")
            )


def _faster_than_lease(situation: Situation) -> Iterator[Flaw]:
    used = {service.tier: name for name, service in situation.cloud.of_kind("postgresql").items()}
    for tier, service in used.items():
        if tier is not None and situation.cloud.tiers[tier].rto < LEAST_RTO:
            rto = duration(situation.cloud.tiers[tier].rto)
            message = Text(
                f"{service} is promised back within {rto}; a failover by the lease takes about {LEAST_RTO}s",
                f"{service} 承诺在 {rto} 内恢复，而租约到期后的切换约需 {LEAST_RTO}s",
            )
            fix = Text(f"promise an rto of at least {SAFE_RTO}s", f"请承诺不低于 {SAFE_RTO}s 的 rto")
            yield Flaw(("tiers", tier, "rto"), message, fix)


def _strict(situation: Situation) -> Iterator[tuple[str, int, bool]]:
    """Yield each database of a strict tier with the number of its sites, and whether its commits wait."""
    for name, service in situation.cloud.of_kind("postgresql").items():
        tier = situation.tier(service.tier)
        if tier and tier.strict:
            yield name, len(situation.homes(service)), service.sync == "city"


def _strict_alone(situation: Situation) -> Iterator[Flaw]:
    for name, _, waits in _strict(situation):
        if not waits:
            message = Text(
                "its tier is strict, and its commits wait for no second copy",
                "其等级为严格同步，但提交并不等待第二份副本",
            )
            fix = Text("write sync: city, or take strict out of the tier", "请写 sync: city，或去掉等级中的 strict")
            yield Flaw(("services", name, "sync"), message, fix)


def _strict_with_two(situation: Situation) -> Iterator[Flaw]:
    for name, copies, waits in _strict(situation):
        if waits and copies < STRICT_COPIES:
            message = Text(
                f"its tier is strict, and with {copies} copies the loss of one site stops all writes",
                f"其等级为严格同步，仅有 {copies} 份副本时，失去一个中心即停止全部写入",
            )
            fix = Text("place a third copy, at the DR site", "请在灾备中心放置第三份副本")
            yield Flaw(("services", name, "placement"), message, fix)


def _primary_abroad(situation: Situation) -> Iterator[Flaw]:
    for name, service in situation.cloud.of_kind("postgresql").items():
        homes = tuple(site for site in situation.homes(service) if site in situation.active)
        cities = situation.cities(homes)
        if service.sync == "city" and len(cities) > 1:
            message = Text(
                f"its active copies stand in {' and '.join(cities)}: commits may wait for another city",
                f"其 active 副本位于 {'、'.join(cities)}：提交可能须等待另一城市",
            )
            fix = Text(
                "make the site of the other city a DR site, or leave it out",
                "请将另一城市的中心设为灾备，或不在该处部署",
            )
            yield Flaw(("services", name, "placement"), message, fix)


def _copies_abroad(situation: Situation) -> Iterator[tuple[str, tuple[str, ...]]]:
    """Yield each database with the DR sites that it has copies at."""
    for name, service in situation.cloud.of_kind("postgresql").items():
        yield name, tuple(site for site in situation.homes(service) if site not in situation.active)


def _named_as_a_cluster(situation: Situation) -> Iterator[Flaw]:
    named = {*situation.cloud.of_kind("postgresql"), *situation.cloud.of_kind("etcd")}
    for name, sites in _copies_abroad(situation):
        for other in (f"{name}-{site}" for site in sites):
            if other in named:
                message = Text(
                    f"the cluster of {name} at its DR site has this name already",
                    f"{name} 在灾备中心的集群已使用该名称",
                )
                yield Flaw(("services", other), message, Text("rename one of the two", "请将其中之一改名"))


def _several_dr_sites(situation: Situation) -> Iterator[Flaw]:
    for name, sites in _copies_abroad(situation):
        if len(sites) > 1:
            message = Text(
                f"it has copies at the DR sites {' and '.join(sites)}, and plans can promote only one of them",
                f"它在灾备中心 {'、'.join(sites)} 均有副本，而切换计划只支持其中一个",
            )
            fix = Text(f"place it at one DR site: leave {sites[-1]} out", f"请只部署在一个灾备中心：去掉 {sites[-1]}")
            yield Flaw(("services", name, "placement", sites[-1]), message, fix)


def shape(cloud: Cloud, name: str) -> tuple[Database, Mapping[Post, Hosts]]:
    """Return what decides whether a database goes on, and the servers that this rests on."""
    service = cloud.services[name]
    tier = cloud.tiers[service.tier] if service.tier else None
    city, dr = placed(cloud, service, SiteRole.ACTIVE), placed(cloud, service, SiteRole.DR)
    store = next(iter(candidates(cloud, name, "etcd")))
    members = everywhere(cloud, store)
    # the promise that no lease can keep is judged with the shortest there is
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
        Need("etcd", Text("who leads is kept in etcd", "主库租约保存在 etcd 中")),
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
    down=Text("no server is left that has every write and could lead", "没有既具备全部写入又能担任主库的服务器"),
    checks=(
        Check(
            Rule(
                "T346",
                Text("sync: city writes at two active sites of one city.", "sync: city 须写入同城的两个 active 中心。"),
            ),
            _lonely,
            needs_all=True,
        ),
        *PARAMETER_CHECKS,
    ),
    reviews=(
        flaw(
            "T530",
            "The primary of a database stands at an active site.",
            "数据库的主库位于 active 中心。",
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
            "Strict is about the second copy of a commit; Patroni's role refuses it where commits wait for none.",
            "严格同步针对提交的第二份副本；提交不等待副本时，配置会被拒绝。",
            _strict_alone,
        ),
        doubt(
            "T524",
            "A strict database writes only while a second copy follows, so it needs a spare one.",
            "严格同步的数据库仅在有第二份副本时写入，因此需要一份备用副本。",
            _strict_with_two,
        ),
        doubt(
            "T515",
            "sync: city means one city; any active copy may be the one that a commit waits for, or the next primary.",
            "sync: city 指同一城市；任一 active 副本都可能是提交所等待的副本或下一个主库。",
            _primary_abroad,
        ),
        flaw(
            "T582",
            "The cluster of a database at a DR site is named SERVICE-SITE, and no other has its name.",
            "数据库在灾备中心的集群命名为 服务-中心，且不与其他集群同名。",
            _named_as_a_cluster,
        ),
        flaw(
            "T583",
            "A database has one DR site: who takes over from the city is no choice.",
            "一个数据库只有一个灾备中心：由谁接管不存在选择。",
            _several_dr_sites,
        ),
        flaw(
            "T589",
            "A database and the store of its backups run one Debian release: pgBackRest needs one version on both.",
            "数据库与其备份存储须运行同一 Debian 版本：pgBackRest 要求两端版本一致。",
            _other_release,
        ),
    ),
)
