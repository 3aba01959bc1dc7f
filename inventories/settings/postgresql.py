"""Ansible variables for Patroni: one cluster across the active sites, and a standby cluster at each DR site."""

from __future__ import annotations

from typing import Any

from govcloud.errors import InputInvalid
from govcloud.text import Text
from inventories.clusters import etcd_members, patroni_scope, sql_identifier, standby_scope
from inventories.dependencies import list_dependents
from inventories.hosts import MIB_PER_GIB, HostRegistry, PlannedHost
from inventories.settings import backup, etcd
from inventories.settings.disk import DataDirectory
from topology.derived.timings import compute_patroni_timings
from topology.language.postgresql_parameters import CLUSTER_WIDE, RESERVED_CONNECTIONS, count_pooler_clients
from topology.model import Service, SiteRole

ROLES = ("patroni", "etcd", "backup")
ETCD_CLIENT = True
DATA = DataDirectory("/var/lib/postgresql", ("patroni",))


def variables(registry: HostRegistry, host: PlannedHost) -> dict[str, Any]:
    _require_active_host(registry, host.service)
    standby = registry.role(host) is SiteRole.DR
    active, remote = _active_hosts(registry, host.service), _dr_hosts(registry, host.service)
    return {
        **_local_etcd_variables(registry, host),
        "patroni_scope": patroni_scope(registry, host),
        "patroni_name": host.name,
        "patroni_address": host.address,
        "patroni_etcd": [member.peer for member in etcd_members(registry, host)],
        **_timing_variables(registry, host),
        **(_standby_cluster_variables(registry, host) if standby else _primary_cluster_variables(registry, host)),
        "patroni_peers": [peer.peer for peer in (*active, *remote)],
        "patroni_others": [other.peer for other in (active if standby else remote)],
        "patroni_clients": list(
            map(str, (registry.cloud.zones[host.zone].addresses, *registry.cloud.management_at(host.site)))
        ),
        "patroni_databases": list_app_databases(registry, host.service),
        **_derive_capacity(registry, host),
        **backup.client_variables(registry, host),
    }


def list_app_databases(registry: HostRegistry, service: str) -> list[dict[str, str]]:
    """Return the name and owner of a database for each application that uses this service."""
    return [
        {"name": sql_identifier(app), "owner": sql_identifier(app)}
        for app in list_dependents(registry.cloud, service, "app")
    ]


def _derive_capacity(registry: HostRegistry, host: PlannedHost) -> dict[str, Any]:
    service = registry.service(host)
    parameters = service.parameters.items()
    return {
        "patroni_memory_mb": service.flavor.ram_gb * MIB_PER_GIB,
        "patroni_disk_mb": (service.volume_gb or service.flavor.disk_gb) * MIB_PER_GIB,
        "patroni_vcpus": service.flavor.vcpus,
        "patroni_connections": service.connections,
        "patroni_max_connections": service.connections + RESERVED_CONNECTIONS,
        "patroni_parameters": {name: value for name, value in parameters if name not in CLUSTER_WIDE},
        "patroni_cluster_parameters": {name: int(value) for name, value in parameters if name in CLUSTER_WIDE},
        "patroni_pooler": _size_pooler(service, len(list_app_databases(registry, host.service))),
    }


def _size_pooler(service: Service, pools: int) -> dict[str, Any]:
    """Return PgBouncer's limits. All pools together leave a quarter of the connections to direct clients."""
    if service.pooler == "none":
        return {}
    size = max(1, service.connections * 3 // 4 // max(1, pools))
    if service.pooler == "transaction":
        # Cap the pool: more than about 8 concurrent transactions per vCPU only contend for CPUs and locks.
        size = min(size, max(20, 8 * service.flavor.vcpus))
    return {"mode": service.pooler, "clients": count_pooler_clients(service), "pool_size": size}


def _timing_variables(registry: HostRegistry, host: PlannedHost) -> dict[str, Any]:
    name = registry.service(host).tier
    ttl, loop_wait, retry_timeout = compute_patroni_timings(
        registry.cloud.tiers[name] if name else None, f"tiers.{name}.rto"
    )
    return {"patroni_ttl": ttl, "patroni_loop_wait": loop_wait, "patroni_retry_timeout": retry_timeout}


def _primary_cluster_variables(registry: HostRegistry, host: PlannedHost) -> dict[str, Any]:
    service = registry.service(host)
    tier = registry.cloud.tiers[service.tier] if service.tier else None
    remote = dict.fromkeys(other.site for other in _dr_hosts(registry, host.service))
    # Patroni is unaware of sites. With N servers per site, only N - 1 standbys share the primary's site,
    # so requiring N synchronous standbys forces at least one to be at another site.
    max_per_site = max(service.placement[other.site] for other in _active_hosts(registry, host.service))
    return {
        "patroni_synchronous": service.sync == "city",
        **({"patroni_synchronous_copies": max_per_site} if max_per_site > 1 else {}),
        "patroni_strict": bool(tier and tier.strict),
        "patroni_standby_of": [],
        "patroni_standby_slot": "",
        "patroni_slots": [sql_identifier(standby_scope(host.service, site)) for site in remote],
    }


def _standby_cluster_variables(registry: HostRegistry, host: PlannedHost) -> dict[str, Any]:
    return {
        "patroni_synchronous": False,
        "patroni_strict": False,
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
