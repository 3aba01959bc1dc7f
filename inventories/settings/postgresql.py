"""Ansible variables for Patroni: one cluster across the active sites, and a standby cluster at each DR site."""

from collections.abc import Iterator
from ipaddress import ip_address
from typing import Any

from govcloud.errors import InputInvalid
from govcloud.text import Text
from inventories.application_secrets import PROBE_SECRET_NAME
from inventories.clusters import etcd_members, patroni_scope, sql_identifier, standby_scope
from inventories.dependencies import list_dependents, require_dependency
from inventories.endpoints import describe_database
from inventories.hosts import MIB_PER_GIB, HostRegistry, PlannedHost
from inventories.settings import audit, backup, data_flows, etcd
from inventories.settings.disk import DataDirectory
from inventories.settings.monitoring_targets import Targets, build_probe_target, build_scrape_target, list_etcd_targets
from topology.derived.applications import AGENT_CONNECTIONS, PROBE_DATABASE, ResolvedNeed
from topology.derived.data_flows import list_hosted_databases, list_service_packages
from topology.derived.durability import needs_second_site
from topology.derived.size_limits import compute_size_limit_gb
from topology.derived.timings import compute_patroni_timings
from topology.kinds.dns import list_proxied_databases
from topology.kinds.postgresql import POOLER_PORT
from topology.language.postgresql_parameters import CLUSTER_WIDE, RESERVED_CONNECTIONS, count_pooler_clients
from topology.model import Service, SiteRole
from topology.model.releases import POSTGRESQL_HOME

ROLES = ("patroni", "etcd", "backup")
DATA = DataDirectory(POSTGRESQL_HOME, ("patroni",))
MIN_APP_CONNECTIONS, MIN_PROBE_CONNECTIONS = 20, 64
"""The minimum connection limits of a `kind: app` service and of the built-in SQL probe.

They apply however many connections the departments' applications reserve. Only drills use all 64 probe connections.
"""
TEMP_FILE_VOLUME_SHARE, MIN_TEMP_FILE_MB = 4, 16
"""Limits for `temp_file_limit`: an application's sessions share a quarter of the volume, with at least 16 MB each."""


def variables(registry: HostRegistry, host: PlannedHost) -> dict[str, Any]:
    _require_active_host(registry, host.service)
    standby = registry.role(host) is SiteRole.DR
    active, remote = _active_hosts(registry, host.service), _dr_hosts(registry, host.service)
    databases = list_databases(registry, host.service)
    return {
        **_local_etcd_variables(registry, host),
        "patroni_scope": patroni_scope(registry, host),
        "patroni_name": host.name,
        "patroni_address": host.address,
        "patroni_etcd": [member.peer for member in etcd_members(registry, host)],
        **_timing_variables(registry, host),
        **(_standby_cluster_variables(registry, host) if standby else _primary_cluster_variables(registry, host)),
        "patroni_strict": needs_second_site(registry.cloud, host.service),
        "patroni_peers": [peer.peer for peer in (*active, *remote)],
        "patroni_others": [other.peer for other in (active if standby else remote)],
        **({"patroni_shared_etcd": True} if not remote and _can_etcd_be_forced(registry, host.service) else {}),
        "patroni_clients": list(_list_client_networks(registry, host)),
        "patroni_databases": databases,
        **audit.variables(registry, host, {one["owner"]: one["name"] for one in databases}),
        **_probe_variables(registry, host.service),
        **({"patroni_packages": packages} if (packages := list_service_packages(registry.cloud, host.service)) else {}),
        **_derive_capacity(registry, host),
        **data_flows.variables(registry, host.service),
        **backup.client_variables(registry, host),
    }


def list_databases(registry: HostRegistry, service: str) -> list[dict[str, Any]]:
    """Return the name and owner of each database of a service, with `secret_name` if that is not the owner's name.

    The first belongs to a `kind: app` or to the built-in probe. Health checks log in to it, so they do not depend on a
    department's application. The databases that applications declare under `needs` follow, each with its `limits`.
    """
    platform: list[dict[str, Any]] = [
        {"name": sql_identifier(app), "owner": sql_identifier(app)}
        for app in list_dependents(registry.cloud, service, "app")
    ]
    probe = {"name": PROBE_DATABASE, "owner": PROBE_DATABASE, "secret_name": PROBE_SECRET_NAME}
    needs = list_hosted_databases(registry.cloud, service)
    return [*(platform or [probe]), *(_describe_need(registry, service, need) for need in needs)]


def describe_route(registry: HostRegistry, database: str) -> dict[str, Any]:
    """Return what a database proxy needs to find the primary: the Patroni clusters and their etcd members."""
    active_hosts = registry.of_site_role(database, SiteRole.ACTIVE)
    return {
        "city_scope": database,
        "city": [{**host.peer, "site": host.site} for host in active_hosts],
        "city_etcd": [member.peer for member in etcd_members(registry, active_hosts[0])] if active_hosts else [],
        "dr": [
            {
                "scope": patroni_scope(registry, host),
                **host.peer,
                "site": host.site,
                "etcd": [member.peer for member in etcd_members(registry, host)],
            }
            for host in registry.of_site_role(database, SiteRole.DR)
        ],
    }


def list_monitoring_targets(registry: HostRegistry, host: PlannedHost) -> Targets:
    active = registry.role(host) is SiteRole.ACTIVE
    labels = {"cluster": patroni_scope(registry, host), "sync": registry.service(host).sync if active else "none"}
    stanza = patroni_scope(registry, host) if backup.find_remote_repository(registry, host) else ""
    tier = registry.cloud.tiers.get(registry.service(host).tier or "")
    backups = {"stanza": stanza, "full_backup": tier.full_backup if tier else "weekly"}
    yield build_scrape_target(host, "patroni", "https", 8008, **labels, **backups)
    yield build_scrape_target(host, "postgresql", "http", 9187, **labels)
    yield build_probe_target(host, "certificate", "https", f"https://{host.address}:8008/liveness")
    if registry.service(host).pooler != "none":
        yield build_probe_target(host, "pooler", "connect", f"{host.address}:{POOLER_PORT}")
    if host in etcd_members(registry, host):
        yield from list_etcd_targets(host, patroni_scope(registry, host))


def _describe_need(registry: HostRegistry, service_name: str, need: ResolvedNeed) -> dict[str, Any]:
    """Return the entry of `patroni_databases` for an application's database: its name, owner and resource limits."""
    service, connections = registry.cloud.services[service_name], _count_connections(registry, need)
    size_mb = compute_size_limit_gb(registry.cloud, need) * MIB_PER_GIB
    disk_mb = (service.volume_gb or service.flavor.disk_gb) * MIB_PER_GIB
    temp_file_mb = max(MIN_TEMP_FILE_MB, min(size_mb, disk_mb // TEMP_FILE_VOLUME_SHARE // connections))
    inherited = None if "timezone" in service.parameters else registry.cloud.time_zone
    return {
        "name": need.storage_name,
        "owner": need.storage_name,
        "secret_name": need.secret_name,
        "limits": {
            "connections": connections,
            "size_mb": size_mb,
            # A setting of the role would override the value that the operator declared for the whole service.
            "temp_file_mb": None if "temp_file_limit" in service.parameters else temp_file_mb,
        },
        **({"extensions": list(need.spec.extensions)} if need.spec.extensions else {}),
        **need.spec.model_dump(include={"collation", "time_zone"}, exclude_none=True),
        **({"initial_time_zone": inherited} if inherited else {}),
        **({} if service.pooler == "none" else {"pool_size": _size_pool(service, need.spec.connections)}),
    }


def _count_connections(registry: HostRegistry, need: ResolvedNeed) -> int:
    """Return the connection limit of an application's database, including the connections of its hosts' agents."""
    return need.spec.connections + AGENT_CONNECTIONS * len(registry.of_service(need.application))


def _list_proxy_services(registry: HostRegistry, service: str) -> list[str]:
    cloud = registry.cloud
    return [name for name in cloud.of_kind("dns") if service in list_proxied_databases(cloud, name)]


def _list_client_networks(registry: HostRegistry, host: PlannedHost) -> Iterator[str]:
    """Yield the networks from which clients may log in to PostgreSQL.

    A client in another network zone connects through a database proxy, so the proxies' addresses are included.
    """
    zone = registry.cloud.zones[host.zone].addresses
    yield from map(str, (zone, *registry.cloud.management_at(host.site)))
    for dns_service in _list_proxy_services(registry, host.service):
        proxies = registry.of_service(dns_service)
        yield from (f"{proxy.address}/32" for proxy in proxies if ip_address(proxy.address) not in zone)


def _probe_variables(registry: HostRegistry, service: str) -> dict[str, Any]:
    """Return the variable for the built-in SQL probe's database, or {} if a `kind: app` service uses this service."""
    if list_dependents(registry.cloud, service, "app"):
        return {}
    dns_service = next(iter(_list_proxy_services(registry, service)), None)
    database = describe_database(registry, dns_service, service, PROBE_DATABASE, PROBE_SECRET_NAME)
    return {"govcloud_probe_database": database}


def _derive_capacity(registry: HostRegistry, host: PlannedHost) -> dict[str, Any]:
    """Return the variables that size PostgreSQL: host resources, connection limits, parameters and PgBouncer."""
    service = registry.service(host)
    parameters = service.parameters.items()
    allotted = sum(_count_connections(registry, need) for need in list_hosted_databases(registry.cloud, host.service))
    apps = list_dependents(registry.cloud, host.service, "app")
    least = min(service.connections, MIN_APP_CONNECTIONS if apps else MIN_PROBE_CONNECTIONS)
    spare = max(service.connections - allotted, least)
    reserved = RESERVED_CONNECTIONS + data_flows.count_flow_connections(registry.cloud, host.service)
    return {
        "patroni_memory_mb": service.flavor.ram_gb * MIB_PER_GIB,
        "patroni_disk_mb": (service.volume_gb or service.flavor.disk_gb) * MIB_PER_GIB,
        "patroni_vcpus": service.flavor.vcpus,
        "patroni_connections": spare,
        "patroni_max_connections": service.connections + reserved,
        "patroni_parameters": {name: value for name, value in parameters if name not in CLUSTER_WIDE},
        "patroni_cluster_parameters": {name: int(value) for name, value in parameters if name in CLUSTER_WIDE},
        "patroni_pooler": _size_pooler(service, spare, len(apps)),
    }


def _size_pooler(service: Service, connections: int, pools: int) -> dict[str, Any]:
    """Return PgBouncer's mode and limits, or {} if the service has no pooler.

    `pool_size` applies to the `pools` databases that share `connections`. A database declared under an application's
    `needs` has its own pool size.
    """
    if service.pooler == "none":
        return {}
    size = _size_pool(service, connections, max(1, pools))
    return {"mode": service.pooler, "clients": count_pooler_clients(service), "pool_size": size}


def _size_pool(service: Service, connections: int, pools: int = 1) -> int:
    """Return the size of one PgBouncer pool, leaving a quarter of `connections` for clients that bypass the pooler."""
    size = max(1, connections * 3 // 4 // pools)
    # More than about 8 concurrent transactions per vCPU only contend for CPUs and locks.
    return min(size, max(20, 8 * service.flavor.vcpus)) if service.pooler == "transaction" else size


def _timing_variables(registry: HostRegistry, host: PlannedHost) -> dict[str, Any]:
    name = registry.service(host).tier
    ttl, loop_wait, retry_timeout = compute_patroni_timings(
        registry.cloud.tiers[name] if name else None, f"tiers.{name}.rto"
    )
    return {"patroni_ttl": ttl, "patroni_loop_wait": loop_wait, "patroni_retry_timeout": retry_timeout}


def _primary_cluster_variables(registry: HostRegistry, host: PlannedHost) -> dict[str, Any]:
    service = registry.service(host)
    remote = dict.fromkeys(other.site for other in _dr_hosts(registry, host.service))
    # Patroni is unaware of sites. With N servers per site, only N - 1 standbys share the primary's site,
    # so requiring N synchronous standbys forces at least one to be at another site.
    max_per_site = max(service.placement[other.site] for other in _active_hosts(registry, host.service))
    return {
        "patroni_synchronous": service.sync == "city",
        **({"patroni_synchronous_copies": max_per_site} if max_per_site > 1 else {}),
        "patroni_other_site": [one.name for one in _active_hosts(registry, host.service) if one.site != host.site],
        "patroni_standby_of": [],
        "patroni_standby_slot": "",
        "patroni_slots": [sql_identifier(standby_scope(host.service, site)) for site in remote],
    }


def _standby_cluster_variables(registry: HostRegistry, host: PlannedHost) -> dict[str, Any]:
    return {
        "patroni_synchronous": False,
        "patroni_standby_of": [other.peer for other in _active_hosts(registry, host.service)],
        "patroni_standby_slot": sql_identifier(patroni_scope(registry, host)),
        "patroni_slots": [],
    }


def _local_etcd_variables(registry: HostRegistry, host: PlannedHost) -> dict[str, Any]:
    """Return the etcd variables of a DR host that runs its standby cluster's etcd; empty for other hosts."""
    members = etcd_members(registry, host)
    if registry.role(host) is SiteRole.ACTIVE or host not in members:
        return {}
    return etcd.member_variables(registry, host, patroni_scope(registry, host), members)


def _active_hosts(registry: HostRegistry, service: str) -> tuple[PlannedHost, ...]:
    return registry.of_site_role(service, SiteRole.ACTIVE)


def _dr_hosts(registry: HostRegistry, service: str) -> tuple[PlannedHost, ...]:
    return registry.of_site_role(service, SiteRole.DR)


def _can_etcd_be_forced(registry: HostRegistry, service: str) -> bool:
    """Return whether any database on this one's etcd has a DR standby, because only such a database has a takeover."""
    store = require_dependency(registry.cloud, service, "etcd")
    return any(_dr_hosts(registry, name) for name in list_dependents(registry.cloud, store, "postgresql"))


def _require_active_host(registry: HostRegistry, service: str) -> None:
    if not _active_hosts(registry, service):
        raise InputInvalid(
            Text(
                "the database has no server at an active site, so none can be primary",
                "该数据库在生产中心没有服务器，无法选出主库",
            ),
            code="database-without-active-site",
            where=f"services.{service}.placement",
            fix=Text("place at least one server at an active site", "请部署到至少一个生产中心"),
        )
