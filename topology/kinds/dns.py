"""The `dns` service kind: DNS (GSLB) for applications, and on the same servers each site's database proxy."""

from collections.abc import Iterator

from govcloud.text import Text
from topology.derived import application_traffic as traffic
from topology.derived.applications import HTTPS_PORT, find_dns_service, list_applications
from topology.derived.cloud_cache import cache_per_cloud
from topology.derived.dependencies import find_candidates
from topology.derived.service_kind import (
    ANY,
    ANY_DATABASE,
    MANAGEMENT,
    SERVICE,
    ZONE,
    KindIngressRule,
    ServiceKindSpec,
    list_databases,
)
from topology.diagnostics.rules import Problem
from topology.kind_names import MANAGED_APPLICATION
from topology.model import Cloud
from topology.model.values import duration
from topology.review.context import ReviewContext, warning_rule

FIRST_PORT = 5000
PORTS_PER_DATABASE = 2
FIRST_POOL_PORT = 6432
STATUS_PORT = 7000


@cache_per_cloud
def list_proxied_databases(cloud: Cloud, entrance: str) -> tuple[str, ...]:
    """Return the databases that a `dns` service's proxy routes to, in the order of their ports.

    These are the databases in the service's `uses` (by default all databases), those of its `app` services, and those
    that its departments' applications need.
    """
    declared = _list_declared_databases(cloud, entrance)
    return tuple(dict.fromkeys((*declared, *traffic.list_needed_services(cloud, entrance, ANY_DATABASE))))


@cache_per_cloud
def _list_declared_databases(cloud: Cloud, entrance: str) -> tuple[str, ...]:
    wanted = set(find_candidates(cloud, entrance, ANY_DATABASE))
    for app in cloud.of_kind("app"):
        if entrance in find_candidates(cloud, app, "dns"):
            wanted.update(find_candidates(cloud, app, ANY_DATABASE))
    return tuple(name for name in list_databases(cloud) if name in wanted)


def _get_port_index(cloud: Cloud, entrance: str, database: str) -> int:
    """Return the index that determines a database's port numbers on a database proxy.

    Databases outside the proxy's `uses` and apps come last, whether or not an application needs it. Adding or
    removing an application therefore moves no port.
    """
    ordered = dict.fromkeys((*_list_declared_databases(cloud, entrance), *list_databases(cloud)))
    return list(ordered).index(database)


def get_write_port(cloud: Cloud, entrance: str, database: str) -> int:
    """Return the proxy port for a database's primary. The next port routes to its replicas."""
    return FIRST_PORT + PORTS_PER_DATABASE * _get_port_index(cloud, entrance, database)


def get_pool_port(cloud: Cloud, entrance: str, database: str) -> int | None:
    """Return the proxy port for the connection pooler of a database's primary, or None if it has no pooler."""
    if cloud.services[database].pooler == "none":
        return None
    return FIRST_POOL_PORT + _get_port_index(cloud, entrance, database)


def _list_proxy_ingress(cloud: Cloud, entrance: str) -> Iterator[KindIngressRule]:
    for database in list_proxied_databases(cloud, entrance):
        port = get_write_port(cloud, entrance, database)
        yield KindIngressRule("tcp", port, ZONE, "the site's way to the primary")
        yield KindIngressRule("tcp", port + 1, ZONE, "the site's way to the replicas")
        yield KindIngressRule("tcp", port, MANAGEMENT, "drills write as an application does")
        yield KindIngressRule("tcp", port + 1, MANAGEMENT, "drills read as an application does")
        if pooled := get_pool_port(cloud, entrance, database):
            yield KindIngressRule("tcp", pooled, ZONE, "the site's route to the connection pooler")
            yield KindIngressRule("tcp", pooled, MANAGEMENT, "smoke tests of the connection pooler")
    needed = traffic.list_needed_services(cloud, entrance, ANY_DATABASE)
    for database in needed:
        users = (
            one for one in traffic.list_client_applications(cloud, database) if find_dns_service(cloud, one) == entrance
        )
        port = get_write_port(cloud, entrance, database)
        yield from traffic.admit_applications(cloud, users, port, traffic.get_service_zone(cloud, entrance))
    if needed:
        yield KindIngressRule("tcp", STATUS_PORT, SERVICE + entrance, "health checks for the databases' DNS names")


def _list_routed_application_ingress(cloud: Cloud, service: str) -> Iterator[KindIngressRule]:
    """Yield the ingress rules that open a managed application's HTTPS port to the applications that depend on it."""
    if cloud.services[service].kind == MANAGED_APPLICATION:
        yield from traffic.admit_applications(cloud, traffic.list_dependent_applications(cloud, service), HTTPS_PORT)


def _find_ttl_above_rto(context: ReviewContext) -> Iterator[Problem]:
    services = context.cloud.services
    served = {name: [service.tier] for name, service in context.cloud.of_kind("dns").items()}
    for app, _, other in context.needs:
        served.get(other, []).append(services[app].tier)
    for application in list_applications(context.cloud):
        if application.is_routed:
            served.get(find_dns_service(context.cloud, application) or "", []).append(application.spec.tier)
    for name, tiers in served.items():
        service = services[name]
        rtos = [tier.rto for tier in map(context.tier, tiers) if tier]
        if rtos and service.ttl >= min(rtos):
            message = Text(
                f"clients may use a lost site's address for {duration(service.ttl)}, "
                f"but the RTO is {duration(min(rtos))}",
                f"客户端会在 {duration(service.ttl)} 内继续使用失效中心的地址，而 RTO 为 {duration(min(rtos))}",
            )
            yield Problem(("services", name, "ttl"), message, Text("write ttl: 5s", "请写 ttl: 5s"))


KIND = ServiceKindSpec(
    ingress=(
        KindIngressRule("udp", 53, ANY, "the entrance answers everyone"),
        KindIngressRule("tcp", 53, ANY, "answers too long for UDP"),
        KindIngressRule("tcp", STATUS_PORT, MANAGEMENT, "status of the proxy"),
    ),
    ingress_of=_list_proxy_ingress,
    ingress_at=_list_routed_application_ingress,
    drilled=True,
    is_etcd_client=True,
    reviews=(
        warning_rule(
            "T528",
            "The DNS TTL is shorter than the RTO: clients use a lost site until its cached address expires.",
            "在缓存的地址过期之前，客户端仍会访问已失效的中心。",
            _find_ttl_above_rto,
        ),
    ),
)
