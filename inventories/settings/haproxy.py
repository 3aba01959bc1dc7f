"""Ansible variables for HAProxy, which runs on each DNS host and routes to the database primary and replicas."""

from typing import Any

from inventories.hosts import HostRegistry, PlannedHost
from inventories.settings.engines import DATABASE_SETTINGS
from inventories.settings.named_applications import WRITABLE_PATH
from topology.derived.application_traffic import list_naming_services
from topology.derived.service_kind import get_kind_spec
from topology.kinds.dns import get_pool_port, get_write_port, list_proxied_databases


def variables(registry: HostRegistry, host: PlannedHost) -> dict[str, Any]:
    proxied = list_proxied_databases(registry.cloud, host.service)
    if not proxied:
        return {}
    return {
        "haproxy_site": host.site,
        "haproxy_address": host.address,
        "haproxy_clusters": [_cluster_settings(registry, host.service, database) for database in proxied],
    }


def _cluster_settings(registry: HostRegistry, dns_service: str, database: str) -> dict[str, Any]:
    port = get_write_port(registry.cloud, dns_service, database)
    service, pooled = registry.cloud.services[database], get_pool_port(registry.cloud, dns_service, database)
    pool_clients = get_kind_spec(service.kind).count_pooler_clients(service)
    has_dns_name = dns_service in list_naming_services(registry.cloud, database)
    return {
        "service": database,
        "write_port": port,
        "read_port": port + 1,
        "connections": service.connections,
        **({"pool_port": pooled, "pool_clients": pool_clients} if pooled else {}),
        **({"health_path": WRITABLE_PATH + database} if has_dns_name else {}),
        **DATABASE_SETTINGS[service.kind].describe_route(registry, database),
    }
