"""Ansible variables for object store hosts: replica placement, accounts, and the database backups they hold."""

from typing import Any

from inventories.dependencies import find_dependency, list_dependents
from inventories.hosts import HostRegistry, PlannedHost
from inventories.settings import backup
from inventories.settings.disk import DataDirectory
from topology.derived.application_traffic import list_store_databases
from topology.derived.applications import list_needs_of_service
from topology.derived.dependencies import app_account_name, list_store_apps
from topology.derived.history import list_history_limits
from topology.derived.service_kind import get_kind_spec, list_databases
from topology.derived.size_limits import compute_default_size_gb, compute_size_limit_gb
from topology.kind_names import SERVICE_KIND_NAMES
from topology.kinds.object_store import PEER_PORTS, PORT, build_replica_model
from topology.model import Cloud, SiteRole

ROLES = ("object_store", "backup")
DATA = DataDirectory("/var/lib/pgbackrest", ("pgbackrest",))
OPERATOR_ACCOUNT, CHECKS_BUCKET = "operator", "checks"
"""The account and the bucket that smoke tests and drills use."""
SCANS_BUCKET, BACKUP_BUCKET = "scans", "backups"
DATA_BUCKET = "data"
"""The name of the S3 bucket created for each `bucket` or `folder` entry under an application's `needs`."""
BYTES_PER_GIB = 1024**3
PATRONI_PORT = 8008


def access_key(account: str) -> str:
    return f"{account}:s3"


def secret_name(store: str, account: str) -> str:
    """Return the name under which an account's S3 secret key is stored among the cloud's passwords."""
    return f"{store}/{account}"


def buckets_by_account(cloud: Cloud, store: str) -> dict[str, str]:
    """Return the bucket of each account of an object store."""
    needed = {need.storage_name: DATA_BUCKET for need in list_needs_of_service(cloud, store)}
    return needed | _list_platform_buckets(cloud, store)


def secret_names_by_account(cloud: Cloud, store: str) -> dict[str, str]:
    """Return the name of each account's S3 secret key among the cloud's passwords."""
    needed = {need.storage_name: need.secret_name for need in list_needs_of_service(cloud, store)}
    return needed | {account: secret_name(store, account) for account in _list_platform_buckets(cloud, store)}


def _list_platform_buckets(cloud: Cloud, store: str) -> dict[str, str]:
    return {
        OPERATOR_ACCOUNT: CHECKS_BUCKET,
        **{app_account_name(app): SCANS_BUCKET for app in list_store_apps(cloud, store)},
        **dict.fromkeys(_list_backup_accounts(cloud, store), BACKUP_BUCKET),
    }


def name_backup_account(service: str) -> str:
    return f"backups-{service}"


def _list_backup_accounts(cloud: Cloud, store: str) -> list[str]:
    """Return the accounts of the database services that send their backups over S3."""
    kinds = (kind for kind in SERVICE_KIND_NAMES if get_kind_spec(kind).backs_up_over_s3)
    return [name_backup_account(name) for kind in kinds for name in list_dependents(cloud, store, kind)]


def variables(registry: HostRegistry, host: PlannedHost) -> dict[str, Any]:
    databases = [_database_settings(database) for database in find_takeover_databases(registry, host)]
    needs = list_needs_of_service(registry.cloud, host.service)
    quotas = {need.storage_name: compute_size_limit_gb(registry.cloud, need) * BYTES_PER_GIB for need in needs}
    for app in list_store_apps(registry.cloud, host.service):
        quotas[app_account_name(app)] = compute_default_size_gb(registry.service(host)) * BYTES_PER_GIB
    history = {
        name: {"days": limit.days, "bytes": int(limit.gb * BYTES_PER_GIB)}
        for name, limit in list_history_limits(registry.cloud, host.service).items()
    }
    folders = [need.storage_name for need in needs if need.kind == "folder"]
    return {
        "object_store_cluster": f"{registry.cloud.name}/{host.service}",
        "object_store_port": PORT,
        "object_store_peer_ports": dict(PEER_PORTS),
        "object_store_path": f"{DATA.path}/objects",
        "object_store_quorum": build_replica_model(registry.cloud, host.service).quorum,
        "object_store_servers": [_server_settings(registry, other) for other in registry.of_service(host.service)],
        "object_store_buckets": buckets_by_account(registry.cloud, host.service),
        **({"object_store_quotas": quotas} if quotas else {}),
        **({"object_store_history": history} if history else {}),
        **({"object_store_folder_accounts": folders} if folders else {}),
        **({"object_store_databases": databases} if databases else {}),
        **backup.server_variables(registry, host),
    }


def find_takeover_databases(registry: HostRegistry, host: PlannedHost) -> list[PlannedHost]:
    """Return the database hosts that an object store server at a DR site watches to detect a DR failover.

    These are the databases of the store's applications or, if there are none, those that back up to the store.
    Only hosts at the same site qualify. A host in another network zone qualifies only if a department's application
    needs its database, because only then is Patroni's port opened to the object store.
    """
    cloud = registry.cloud
    if cloud.sites[host.site].role is not SiteRole.DR:
        return []
    needed = list_store_databases(cloud, host.service)
    local = [
        database
        for name in list_databases(cloud)
        for database in registry.of_service(name)
        if database.site == host.site and (database.zone == host.zone or database.service in needed)
    ]
    of_apps = needed | {name for app in list_store_apps(cloud, host.service) for name in cloud.services[app].uses}
    return [database for database in local if database.service in of_apps] or [
        database for database in local if find_dependency(cloud, database.service, "object-store") == host.service
    ]


def _database_settings(host: PlannedHost) -> dict[str, str]:
    endpoint, tunnel = (f"{address}:{PATRONI_PORT}" for address in (host.address, _loopback_address(host)))
    return {"name": host.name, "endpoint": endpoint, "tunnel": tunnel}


def _loopback_address(host: PlannedHost) -> str:
    return f"127.{host.address.partition('.')[2]}"


def _server_settings(registry: HostRegistry, host: PlannedHost) -> dict[str, Any]:
    replicas = build_replica_model(registry.cloud, host.service)
    sites = [site for site, _ in replicas.servers]
    replica = sites.index(host.site) if len(sites) > 1 else (host.number - 1) % replicas.copies
    return {**host.peer, "site": host.site, "replica": replica, "loopback": _loopback_address(host)}
