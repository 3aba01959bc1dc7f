"""Ansible variables for object store hosts: replica placement, accounts, and the database backups they hold."""

from __future__ import annotations

from typing import Any

from inventories.hosts import Host, Register
from inventories.settings import backup
from inventories.settings.disk import Data
from inventories.uses import used_by_choice
from topology.kinds.object_store import PEER_PORTS, PORT, apps_of, replicas_of
from topology.model import Cloud, SiteRole

ROLES = ("object_store", "backup")
DATA = Data("/var/lib/pgbackrest", ("pgbackrest",))
OPERATOR, CHECKS = "operator", "checks"
"""The account and the bucket that smoke tests and drills use."""
SCANS = "scans"
PATRONI_PORT = 8008


def account_of(app: str) -> str:
    return f"app-{app}"


def access_key(account: str) -> str:
    return f"{account}:s3"


def secret_name(store: str, account: str) -> str:
    """Return the name under which an account's S3 secret key is stored among the cloud's passwords."""
    return f"{store}/{account}"


def buckets(cloud: Cloud, store: str) -> dict[str, str]:
    """Return the bucket of each account of an object store."""
    return {OPERATOR: CHECKS, **{account_of(app): SCANS for app in apps_of(cloud, store)}}


def variables(register: Register, host: Host) -> dict[str, Any]:
    databases = [_database(database) for database in find_takeover_databases(register, host)]
    return {
        "object_store_cluster": f"{register.cloud.name}/{host.service}",
        "object_store_port": PORT,
        "object_store_peer_ports": dict(PEER_PORTS),
        "object_store_path": f"{DATA.path}/objects",
        "object_store_quorum": replicas_of(register.cloud, host.service).quorum,
        "object_store_servers": [_server(register, other) for other in register.of(host.service)],
        "object_store_buckets": buckets(register.cloud, host.service),
        **({"object_store_databases": databases} if databases else {}),
        **backup.server(register, host),
    }


def find_takeover_databases(register: Register, host: Host) -> list[Host]:
    """Return the database hosts that an object store server at a DR site watches to detect a DR failover.

    These are the databases of the store's applications or, if there are none, those that back up to the store.
    Only hosts in the same site and zone qualify, because Patroni is reachable only from its own zone.
    """
    cloud = register.cloud
    if cloud.sites[host.site].role is not SiteRole.DR:
        return []
    local = [one for one in register.of_kind("postgresql") if (one.site, one.zone) == (host.site, host.zone)]
    of_apps = {name for app in apps_of(cloud, host.service) for name in cloud.services[app].uses}
    return [one for one in local if one.service in of_apps] or [
        one for one in local if used_by_choice(cloud, one.service, "object-store") == host.service
    ]


def _database(host: Host) -> dict[str, str]:
    endpoint, tunnel = (f"{address}:{PATRONI_PORT}" for address in (host.address, _loopback(host)))
    return {"name": host.name, "endpoint": endpoint, "tunnel": tunnel}


def _loopback(host: Host) -> str:
    return f"127.{host.address.partition('.')[2]}"


def _server(register: Register, host: Host) -> dict[str, Any]:
    replicas = replicas_of(register.cloud, host.service)
    sites = [site for site, _ in replicas.servers]
    replica = sites.index(host.site) if len(sites) > 1 else (host.number - 1) % replicas.copies
    return {**host.peer, "site": host.site, "replica": replica, "loopback": _loopback(host)}
