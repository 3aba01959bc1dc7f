"""Object stores: which server holds which copy, the accounts, and the backups of databases beside them."""

from __future__ import annotations

from typing import Any

from inventories.hosts import Host, Register
from inventories.settings import backup
from inventories.settings.disk import Data
from topology.kinds.object_store import PEER_PORTS, PORT, apps_of, replicas_of
from topology.model import Cloud

ROLES = ("object_store", "backup")
DATA = Data("/var/lib/pgbackrest", ("pgbackrest",))
OPERATOR, CHECKS = "operator", "checks"
"""The account and the bucket of proofs and drills."""
SCANS = "scans"


def account_of(app: str) -> str:
    return f"app-{app}"


def access_key(account: str) -> str:
    return f"{account}:s3"


def secret_name(store: str, account: str) -> str:
    """Return the name of an account's secret key among the passwords of a cloud."""
    return f"{store}/{account}"


def buckets(cloud: Cloud, store: str) -> dict[str, str]:
    """Return the accounts of a store, each with the bucket that is created for it."""
    return {OPERATOR: CHECKS, **{account_of(app): SCANS for app in apps_of(cloud, store)}}


def variables(register: Register, host: Host) -> dict[str, Any]:
    return {
        "object_store_cluster": f"{register.cloud.name}/{host.service}",
        "object_store_port": PORT,
        "object_store_peer_ports": dict(PEER_PORTS),
        "object_store_path": f"{DATA.path}/objects",
        "object_store_quorum": replicas_of(register.cloud, host.service).quorum,
        "object_store_servers": [_server(register, other) for other in register.of(host.service)],
        "object_store_buckets": buckets(register.cloud, host.service),
        **backup.server(register, host),
    }


def _server(register: Register, host: Host) -> dict[str, Any]:
    replicas = replicas_of(register.cloud, host.service)
    sites = [site for site, _ in replicas.servers]
    replica = sites.index(host.site) if len(sites) > 1 else (host.number - 1) % replicas.copies
    return {**host.peer, "site": host.site, "replica": replica, "loopback": f"127.{host.address.partition('.')[2]}"}
