"""Ansible variables for application hosts: their database proxies and object store endpoints, local site first."""

from __future__ import annotations

from typing import Any

from inventories.clusters import sql
from inventories.hosts import Host, Register
from inventories.settings.object_store import SCANS, access_key, account_of
from inventories.uses import used
from topology.kinds import object_store
from topology.kinds.dns import write_port
from topology.model import SiteRole

ROLES = ("app",)
PORT = 443
HEALTH_PORT = 8080
HEALTH_PATH = "/health"


def variables(register: Register, host: Host) -> dict[str, Any]:
    return {
        "app_service": host.service,
        "app_host": host.name,
        "app_address": host.address,
        "app_site": host.site,
        "app_port": PORT,
        "app_health_port": HEALTH_PORT,
        "app_serves": register.role(host) is SiteRole.ACTIVE,
        "app_database": sql(host.service),
        "app_database_user": sql(host.service),
        "app_entrances": _entrances(register, host),
        **_scans(register, host),
    }


def _scans(register: Register, host: Host) -> dict[str, Any]:
    store = object_store.store_of(register.cloud, host.service)
    if store is None:
        return {}
    account = account_of(host.service)
    servers = (server for site in register.near(host.site) for server in register.of(store, site))
    return {
        "app_scans": {
            "store": store,
            "account": account,
            "access_key": access_key(account),
            "bucket": SCANS,
            "endpoints": [f"https://{server.address}:{object_store.PORT}" for server in servers],
        }
    }


def _entrances(register: Register, host: Host) -> list[dict[str, Any]]:
    entrance = used(register.cloud, host.service, "dns")
    port = write_port(register.cloud, entrance, used(register.cloud, host.service, "postgresql"))
    return [
        {"site": site, **proxy.peer, "port": port}
        for site in register.near(host.site)
        for proxy in register.of(entrance, site)
    ]
