"""Ansible variables for Patroni: one cluster across the active sites, and a standby cluster at each DR site."""

from __future__ import annotations

from typing import Any

from govcloud.errors import InputInvalid
from govcloud.text import Text
from inventories.clusters import scope, sql, standby_scope, store
from inventories.hosts import MIB_PER_GIB, Host, Register
from inventories.settings import backup, etcd
from inventories.settings.disk import Data
from inventories.uses import users
from topology.derived.timings import timings
from topology.language.postgresql_parameters import CLUSTER_WIDE, RESERVED_CONNECTIONS, count_pooler_clients
from topology.model import Service, SiteRole

ROLES = ("patroni", "etcd", "backup")
ETCD_CLIENT = True
DATA = Data("/var/lib/postgresql", ("patroni",))


def variables(register: Register, host: Host) -> dict[str, Any]:
    _refuse_no_primary(register, host.service)
    standby = register.role(host) is SiteRole.DR
    city, remote = _city(register, host.service), _remote(register, host.service)
    return {
        **_store(register, host),
        "patroni_scope": scope(register, host),
        "patroni_name": host.name,
        "patroni_address": host.address,
        "patroni_etcd": [member.peer for member in store(register, host)],
        **_timings(register, host),
        **(_standby(register, host) if standby else _primary(register, host)),
        "patroni_peers": [peer.peer for peer in (*city, *remote)],
        "patroni_others": [other.peer for other in (city if standby else remote)],
        "patroni_clients": list(
            map(str, (register.cloud.zones[host.zone].addresses, *register.cloud.management_at(host.site)))
        ),
        "patroni_databases": databases(register, host.service),
        **_derive_capacity(register, host),
        **backup.client(register, host),
    }


def databases(register: Register, service: str) -> list[dict[str, str]]:
    """Return the name and owner of a database for each application that uses this service."""
    return [{"name": sql(app), "owner": sql(app)} for app in users(register.cloud, service, "app")]


def _derive_capacity(register: Register, host: Host) -> dict[str, Any]:
    service = register.service(host)
    parameters = service.parameters.items()
    return {
        "patroni_memory_mb": service.flavor.ram_gb * MIB_PER_GIB,
        "patroni_disk_mb": (service.volume_gb or service.flavor.disk_gb) * MIB_PER_GIB,
        "patroni_vcpus": service.flavor.vcpus,
        "patroni_connections": service.connections,
        "patroni_max_connections": service.connections + RESERVED_CONNECTIONS,
        "patroni_parameters": {name: value for name, value in parameters if name not in CLUSTER_WIDE},
        "patroni_cluster_parameters": {name: int(value) for name, value in parameters if name in CLUSTER_WIDE},
        "patroni_pooler": _size_pooler(service, len(databases(register, host.service))),
    }


def _size_pooler(service: Service, pools: int) -> dict[str, Any]:
    """Return PgBouncer's limits. All pools together leave a quarter of the connections to direct clients."""
    if service.pooler == "none":
        return {}
    size = max(1, service.connections * 3 // 4 // max(1, pools))
    if service.pooler == "transaction":
        # More transactions at once than this only contend for processors and locks.
        size = min(size, max(20, 8 * service.flavor.vcpus))
    return {"mode": service.pooler, "clients": count_pooler_clients(service), "pool_size": size}


def _timings(register: Register, host: Host) -> dict[str, Any]:
    name = register.service(host).tier
    ttl, loop_wait, retry_timeout = timings(register.cloud.tiers[name] if name else None, f"tiers.{name}.rto")
    return {"patroni_ttl": ttl, "patroni_loop_wait": loop_wait, "patroni_retry_timeout": retry_timeout}


def _primary(register: Register, host: Host) -> dict[str, Any]:
    service = register.service(host)
    tier = register.cloud.tiers[service.tier] if service.tier else None
    remote = dict.fromkeys(other.site for other in _remote(register, host.service))
    # Patroni is unaware of sites. Requiring more standbys than share the primary's site forces one to be remote.
    most = max(service.placement[other.site] for other in _city(register, host.service))
    return {
        "patroni_synchronous": service.sync == "city",
        **({"patroni_synchronous_copies": most} if most > 1 else {}),
        "patroni_strict": bool(tier and tier.strict),
        "patroni_standby_of": [],
        "patroni_standby_slot": "",
        "patroni_slots": [sql(standby_scope(host.service, site)) for site in remote],
    }


def _standby(register: Register, host: Host) -> dict[str, Any]:
    return {
        "patroni_synchronous": False,
        "patroni_strict": False,
        "patroni_standby_of": [other.peer for other in _city(register, host.service)],
        "patroni_standby_slot": sql(scope(register, host)),
        "patroni_slots": [],
    }


def _store(register: Register, host: Host) -> dict[str, Any]:
    """Return the etcd variables of a DR host that runs its standby cluster's etcd; empty for other hosts."""
    members = store(register, host)
    if register.role(host) is SiteRole.ACTIVE or host not in members:
        return {}
    return etcd.member(register, host, scope(register, host), members)


def _city(register: Register, service: str) -> tuple[Host, ...]:
    return register.of_role(service, SiteRole.ACTIVE)


def _remote(register: Register, service: str) -> tuple[Host, ...]:
    return register.of_role(service, SiteRole.DR)


def _refuse_no_primary(register: Register, service: str) -> None:
    if not _city(register, service):
        raise InputInvalid(
            Text(
                "the database has no server at an active site, so none can be primary",
                "该数据库在生产中心没有服务器，无法选出主库",
            ),
            code="database-without-active-site",
            where=f"services.{service}.placement",
            fix=Text("place at least one server at an active site", "请部署到至少一个生产中心"),
        )
