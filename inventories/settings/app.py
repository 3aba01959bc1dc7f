"""Ansible variables for application hosts: their database proxies and object store endpoints, local site first."""

from typing import Any

from inventories.clusters import sql_identifier
from inventories.dependencies import require_dependency
from inventories.endpoints import list_database_proxies
from inventories.hosts import HostRegistry, PlannedHost
from inventories.settings.object_store import SCANS_BUCKET, access_key
from topology.derived.dependencies import app_account_name, find_app_store
from topology.kinds import object_store
from topology.model import SiteRole

ROLES = ("app",)
DATA = None
PORT = 443
HEALTH_PORT = 8080
HEALTH_PATH = "/health"


def variables(registry: HostRegistry, host: PlannedHost) -> dict[str, Any]:
    return {
        "app_service": host.service,
        "app_host": host.name,
        "app_address": host.address,
        "app_site": host.site,
        "app_port": PORT,
        "app_health_port": HEALTH_PORT,
        "app_serves": registry.role(host) is SiteRole.ACTIVE,
        "app_database": sql_identifier(host.service),
        "app_database_user": sql_identifier(host.service),
        "app_entrances": _list_database_proxies(registry, host),
        **_scan_storage_variables(registry, host),
    }


def _scan_storage_variables(registry: HostRegistry, host: PlannedHost) -> dict[str, Any]:
    store = find_app_store(registry.cloud, host.service)
    if store is None:
        return {}
    account = app_account_name(host.service)
    servers = (server for site in registry.sites_local_first(host.site) for server in registry.of_service(store, site))
    return {
        "app_scans": {
            "store": store,
            "account": account,
            "access_key": access_key(account),
            "bucket": SCANS_BUCKET,
            "endpoints": [f"https://{server.address}:{object_store.PORT}" for server in servers],
        }
    }


def _list_database_proxies(registry: HostRegistry, host: PlannedHost) -> list[dict[str, Any]]:
    dns_service = require_dependency(registry.cloud, host.service, "dns")
    database = require_dependency(registry.cloud, host.service, "postgresql")
    return list_database_proxies(registry, dns_service, database, host.site)
