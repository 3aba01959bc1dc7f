"""Ansible variables for the hosts of a Redis service, and the passwords of its caches."""

import hmac
from collections.abc import Mapping
from typing import Any

from inventories.hosts import HostRegistry, PlannedHost
from topology.derived.applications import ResolvedNeed
from topology.kinds.redis import compute_port, list_caches, list_watched_databases
from topology.model import Cloud, SiteRole

ROLES = ("redis",)
DATA = None


def variables(registry: HostRegistry, host: PlannedHost) -> dict[str, Any]:
    caches = list_caches(registry.cloud, host.service)
    databases = list_watched_databases(registry.cloud, host.service)
    members = (one for role in (SiteRole.ACTIVE, SiteRole.DR) for one in registry.of_site_role(host.service, role))
    return {
        "redis_members": [member.address for member in members],
        "redis_caches": [
            {
                "name": need.storage_name,
                "port": compute_port(need),
                **need.spec.model_dump(include={"memory_mb", "keyspace_events"}, exclude_none=True),
            }
            for _, need in caches
        ],
        "redis_databases": [one.address for name in databases for one in registry.of_service(name, host.site)],
    }


def list_cache_servers(registry: HostRegistry, need: ResolvedNeed) -> list[dict[str, Any]]:
    """Return the servers among which an application's proxy finds the primary of its cache."""
    hosts = registry.of_service(str(need.spec.cache))
    return [{**host.peer, "site": host.site, "port": compute_port(need)} for host in hosts]


def derive_cache_passwords(cloud: Cloud, service: str, passwords: Mapping[str, str], seed: str) -> dict[str, str]:
    """Return each cache's password, and under govcloud/CACHE that of its account for Sentinel and replication."""
    found = {need.storage_name: passwords[need.secret_name] for _, need in list_caches(cloud, service)}
    return found | {
        f"govcloud/{name}": hmac.new(seed.encode(), f"redis/{service}/{name}".encode(), "sha256").hexdigest()
        for name in found
    }
