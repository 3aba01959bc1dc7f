"""The `dns` service kind: DNS (GSLB) for applications, and on the same servers each site's database proxy."""

from __future__ import annotations

from collections.abc import Iterator

from govcloud.text import Text
from topology.derived.dependencies import candidates
from topology.derived.service_kind import ANY, MANAGEMENT, ZONE, Ingress, Kind, Need
from topology.diagnostics.check import Flaw
from topology.language.values import duration
from topology.model import Cloud
from topology.review.context import Situation, doubt

FIRST_PORT = 5000
PORTS_EACH = 2
FIRST_POOL_PORT = 6432


def databases(cloud: Cloud, entrance: str) -> tuple[str, ...]:
    """Return the databases that a `dns` service's proxy routes to, in file order.

    These are the ones it lists in `uses` (by default all of the cloud's), plus those of its applications.
    """
    wanted = set(candidates(cloud, entrance, "postgresql"))
    for app in cloud.of_kind("app"):
        if entrance in candidates(cloud, app, "dns"):
            wanted.update(candidates(cloud, app, "postgresql"))
    return tuple(name for name in cloud.of_kind("postgresql") if name in wanted)


def write_port(cloud: Cloud, entrance: str, database: str) -> int:
    """Return the proxy port for a database's primary. The next port routes to its replicas."""
    return FIRST_PORT + PORTS_EACH * databases(cloud, entrance).index(database)


def pool_port(cloud: Cloud, entrance: str, database: str) -> int | None:
    """Return the proxy port for the connection pooler of a database's primary, or None if it has no pooler."""
    if cloud.services[database].pooler == "none":
        return None
    return FIRST_POOL_PORT + databases(cloud, entrance).index(database)


def _ways(cloud: Cloud, entrance: str) -> Iterator[Ingress]:
    for database in databases(cloud, entrance):
        port = write_port(cloud, entrance, database)
        yield Ingress("tcp", port, ZONE, "the site's way to the primary")
        yield Ingress("tcp", port + 1, ZONE, "the site's way to the replicas")
        yield Ingress("tcp", port, MANAGEMENT, "drills write as an application does")
        yield Ingress("tcp", port + 1, MANAGEMENT, "drills read as an application does")
        if pooled := pool_port(cloud, entrance, database):
            yield Ingress("tcp", pooled, ZONE, "the site's route to the connection pooler")
            yield Ingress("tcp", pooled, MANAGEMENT, "smoke tests of the connection pooler")


def _kept_answers(situation: Situation) -> Iterator[Flaw]:
    services = situation.cloud.services
    led: dict[str, list[str]] = {name: [name] for name in situation.cloud.of_kind("dns")}
    for app, _, other in situation.needs:
        led.get(other, []).append(app)
    for name, apps in led.items():
        service = services[name]
        promised = [tier.rto for tier in (situation.tier(services[app].tier) for app in apps) if tier]
        if promised and service.ttl >= min(promised):
            message = Text(
                f"clients may use a lost site's address for {duration(service.ttl)}, "
                f"but the RTO is {duration(min(promised))}",
                f"客户端会在 {duration(service.ttl)} 内继续使用失效中心的地址，而 RTO 为 {duration(min(promised))}",
            )
            yield Flaw(("services", name, "ttl"), message, Text("write ttl: 5s", "请写 ttl: 5s"))


KIND = Kind(
    needs=(Need("app", Text("a dns service routes clients to applications", "dns 服务将客户端路由到应用"), many=True),),
    ingress=(
        Ingress("udp", 53, ANY, "the entrance answers everyone"),
        Ingress("tcp", 53, ANY, "answers too long for UDP"),
        Ingress("tcp", 7000, MANAGEMENT, "status of the proxy"),
    ),
    ingress_of=_ways,
    drilled=True,
    reviews=(
        doubt(
            "T528",
            "The DNS TTL is shorter than the RTO: clients use a lost site until its cached address expires.",
            "在缓存的地址过期之前，客户端仍会访问已失效的中心。",
            _kept_answers,
        ),
    ),
)
