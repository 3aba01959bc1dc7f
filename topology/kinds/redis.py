"""The `redis` service kind: one server for each application's cache on three hosts, with Sentinel."""

from collections.abc import Iterator, Mapping
from zlib import crc32

from govcloud.text import Text
from topology.derived import application_traffic as traffic
from topology.derived.applications import DeclaredApplication, ResolvedNeed, list_applications
from topology.derived.service_kind import (
    MANAGEMENT,
    SERVICE,
    KindIngressRule,
    ServiceKindSpec,
    is_database,
    list_databases,
)
from topology.diagnostics.rules import Problem, TopologyCheck, ValidationRule
from topology.failure_model.failure_state import ServerSlot
from topology.failure_model.hosts import HostGroup, get_full_placement, get_placement, group_hosts
from topology.failure_model.services import CacheModel
from topology.kinds.application import build_needed_database, build_role
from topology.model import Cloud, SiteRole

NAME = "redis"
SENTINEL_PORT, STATUS_PORT, CHECK_PORT = 26379, 8008, 8009
FIRST_PORT, LAST_PORT = 10000, 25999
MEMORY_FACTOR, SYSTEM_MEMORY_MIB = 2, 256
"""A server needs as much again as its limit while it rewrites its file or feeds a replica."""


def list_caches(cloud: Cloud, service: str) -> list[tuple[DeclaredApplication, ResolvedNeed]]:
    needs = ((one, need) for one in list_applications(cloud) for need in one.list_needs("cache"))
    return [(one, need) for one, need in needs if need.provider == service]


def compute_port(need: ResolvedNeed) -> int:
    """Return a cache's port. It depends only on the name, so that adding or removing a cache moves no other."""
    return FIRST_PORT + crc32(need.storage_name.encode()) % (LAST_PORT - FIRST_PORT + 1)


def list_watched_databases(cloud: Cloud, service: str) -> list[str]:
    """Return the databases whose primary lets a lone host serve: those of the caches' applications, or else all."""
    used = {need.service for one, _ in list_caches(cloud, service) for need in one.list_needs("database")}
    return [name for name in list_databases(cloud) if name in used or not used]


def _build_failure_model(cloud: Cloud, name: str) -> tuple[CacheModel, Mapping[ServerSlot, HostGroup]]:
    servers, active = get_full_placement(cloud, name), get_placement(cloud, cloud.services[name], SiteRole.ACTIVE)
    databases = dict(build_needed_database(cloud, one) for one in list_watched_databases(cloud, name))
    watched = {slot: group for groups in databases.values() for slot, group in groups.items()}
    model = CacheModel(build_role(name), servers, active, tuple(databases))
    return model, group_hosts(model.role, name, servers) | watched


def _find_wrong_placement(cloud: Cloud) -> Iterator[Problem]:
    for name, service in cloud.of_kind(NAME).items():
        placed = {site: count for site, count in service.placement.items() if count and site in cloud.sites}
        if list(placed.values()) != [1, 1, 1] or sum(cloud.sites[site].role is SiteRole.ACTIVE for site in placed) != 2:
            message = Text(
                "Redis has one server at each of two active sites, and one at a DR site",
                "Redis 须在两个生产中心和一个灾备中心各有一台服务器",
            )
            yield Problem(("services", name, "placement"), message, Text("place it like that", "请按此部署"))


def _find_unfit_caches(cloud: Cloud) -> Iterator[Problem]:
    for name, service in cloud.of_kind(NAME).items():
        caches, taken = list_caches(cloud, name), dict[int, str]()
        for application, need in caches:
            path = (*application.path, "needs", need.key)
            if not application.is_managed:
                message = Text("only a managed application can have a cache", "只有托管应用可以使用缓存")
                yield Problem(path, message, Text("add a `program`", "请添加 `program`"))
            if (other := taken.setdefault(compute_port(need), need.storage_name)) != need.storage_name:
                message = Text(f"this cache would get the port of {other}", f"该缓存将与 {other} 使用同一端口")
                yield Problem(path, message, Text("give it another `name`", "请为其另设 `name`"))
        needed = SYSTEM_MEMORY_MIB + MEMORY_FACTOR * sum(need.spec.memory_mb for _, need in caches)
        if needed > service.flavor.ram_gb * 1024:
            message = Text(f"its caches need {needed} MiB of memory", f"其缓存需要 {needed} MiB 内存")
            fix = Text("raise flavor.ram_gb, or lower memory_mb", "请调大 flavor.ram_gb，或调小 memory_mb")
            yield Problem(("services", name), message, fix)


def _list_ingress(cloud: Cloud, name: str) -> Iterator[KindIngressRule]:
    yield KindIngressRule("tcp", FIRST_PORT, SERVICE + name, "replicas and Sentinels", last_port=SENTINEL_PORT)
    for zone in dict.fromkeys(
        zone for one, _ in list_caches(cloud, name) for zone in traffic.list_source_zones(cloud, one)
    ):
        source = traffic.NAMED_ZONE + zone
        yield KindIngressRule("tcp", FIRST_PORT, source, "applications that need a cache", last_port=LAST_PORT)
        yield KindIngressRule("tcp", CHECK_PORT, source, "their proxies ask for the primary")


def _list_database_ingress(cloud: Cloud, service: str) -> Iterator[KindIngressRule]:
    if is_database(cloud.services[service]):
        yield from traffic.admit_other_zones(
            cloud, service, cloud.of_kind(NAME), (8008,), "caches watch for a takeover"
        )


KIND = ServiceKindSpec(
    ingress=(KindIngressRule("tcp", STATUS_PORT, MANAGEMENT, "status"),),
    internal_ports=(SENTINEL_PORT, STATUS_PORT),
    ingress_of=_list_ingress,
    ingress_at=_list_database_ingress,
    shape=_build_failure_model,
    down=Text(
        "too few hosts reach each other to elect a primary, and none is left at the site of a database's primary",
        "互通的主机不足以选出主库，且数据库主库所在的中心没有剩余的缓存主机",
    ),
    checks=(
        TopologyCheck(
            ValidationRule(
                "T377",
                Text("A redis service has one server at each of three sites.", "redis 服务在三个中心各有一台服务器。"),
            ),
            _find_wrong_placement,
            needs_all=True,
        ),
        TopologyCheck(
            ValidationRule(
                "T378",
                Text(
                    "A cache belongs to a managed application, has its own port, and fits into its hosts' memory.",
                    "缓存须属于托管应用、端口唯一，且不超出其主机的内存。",
                ),
            ),
            _find_unfit_caches,
            needs_all=True,
        ),
    ),
)
