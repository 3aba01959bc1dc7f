"""Ansible variables for the members of a MySQL group: its databases, server options and backups."""

from typing import Any

from inventories.application_secrets import PROBE_SECRET_NAME
from inventories.dependencies import find_dependency
from inventories.endpoints import describe_database
from inventories.hosts import MIB_PER_GIB, HostRegistry, PlannedHost
from inventories.settings import audit
from inventories.settings.disk import DataDirectory
from inventories.settings.monitoring_targets import Targets
from inventories.settings.object_store import BACKUP_BUCKET, access_key, name_backup_account
from topology.derived.applications import AGENT_CONNECTIONS, PROBE_DATABASE, list_needs_of_service
from topology.derived.backup_space import DEFAULT_DAYS
from topology.derived.durability import needs_second_site
from topology.derived.size_limits import compute_size_limit_gb
from topology.kinds import mysql, object_store
from topology.kinds.dns import list_proxied_databases
from topology.model import SiteRole
from topology.model.releases import RELEASES

ROLES = ("mysql",)
DATA = DataDirectory("/var/lib/mysql", ("govcloud-mysql",))
PROBE_CONNECTIONS = 60
"""The connections that drills and health checks may open, in addition to the service's `connections`."""
FIXED_MEMORY_MIB = 1280
"""The memory that the server, a temporary server for a restore and the operating system need besides the cache."""


def variables(registry: HostRegistry, host: PlannedHost) -> dict[str, Any]:
    cloud, name = registry.cloud, host.service
    proxy = next((one for one in cloud.of_kind("dns") if name in list_proxied_databases(cloud, one)), None)
    databases = _list_databases(registry, name)
    return {
        "mysql_members": [member.peer for member in _list_members(registry, name)],
        "mysql_packages": [one.sha256 for one in mysql.list_downloads(cloud, name)],
        "mysql_libaio": RELEASES[cloud.get_platform(name).suite].libaio,
        "mysql_databases": databases,
        **audit.variables(registry, host, {one["user"]: one["name"] for one in databases}),
        "mysql_needs_second_site": needs_second_site(cloud, name),
        "mysql_options": _derive_options(registry, name),
        "mysql_backup": _describe_backup(registry, host),
        "govcloud_probe_database": describe_database(registry, proxy, name, PROBE_DATABASE, PROBE_SECRET_NAME),
    }


def list_monitoring_targets(_registry: HostRegistry, _host: PlannedHost) -> Targets:
    """Yield nothing, because the node exporter serves the agent's metrics."""
    yield from ()


def describe_route(registry: HostRegistry, service: str) -> dict[str, Any]:
    """Return what a database proxy needs to find the primary: each member's agent says whether it serves."""
    members = [member.peer for member in _list_members(registry, service)]
    return {"members": members, "port": mysql.PORT, "check_port": mysql.CHECK_PORT}


def _list_members(registry: HostRegistry, service: str) -> tuple[PlannedHost, ...]:
    return (*registry.of_site_role(service, SiteRole.ACTIVE), *registry.of_site_role(service, SiteRole.DR))


def _list_databases(registry: HostRegistry, service: str) -> list[dict[str, Any]]:
    probe = {"name": PROBE_DATABASE, "user": PROBE_DATABASE, "connections": PROBE_CONNECTIONS, "size_mb": None}
    return [probe] + [
        {
            "name": need.storage_name,
            "user": mysql.name_account(need.storage_name),
            "connections": need.spec.connections + AGENT_CONNECTIONS * len(registry.of_service(need.application)),
            "size_mb": compute_size_limit_gb(registry.cloud, need) * MIB_PER_GIB,
            "generated_keys": need.spec.generated_keys,
        }
        for need in list_needs_of_service(registry.cloud, service)
    ]


def _derive_options(registry: HostRegistry, name: str) -> dict[str, Any]:
    service, settings = registry.cloud.services[name], mysql.get_settings(registry.cloud, name)
    return {
        "max_connections": service.connections + PROBE_CONNECTIONS + 20,
        "innodb_buffer_pool_size": f"{(service.flavor.ram_gb * MIB_PER_GIB - FIXED_MEMORY_MIB) * 2 // 3}M",
        "lower_case_table_names": settings.lower_case_table_names,
        "default_time_zone": mysql.choose_time_zone(registry.cloud, name, None),
        **({} if settings.sql_mode is None else {"sql_mode": ",".join(settings.sql_mode)}),
    }


def _describe_backup(registry: HostRegistry, host: PlannedHost) -> dict[str, Any]:
    if (store := find_dependency(registry.cloud, host.service, "object-store")) is None:
        return {}
    tier, account = registry.cloud.tiers.get(registry.service(host).tier or ""), name_backup_account(host.service)
    servers = sorted(registry.of_service(store), key=lambda server: server.site != host.site)
    return {
        "store": store,
        "account": account,
        "access_key": access_key(account),
        "bucket": BACKUP_BUCKET,
        "servers": [f"{server.address}:{object_store.PORT}" for server in servers],
        "days": (tier and tier.backup_days) or DEFAULT_DAYS,
    }
