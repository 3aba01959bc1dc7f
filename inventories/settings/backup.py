"""Ansible variables for pgBackRest: each database cluster backs up to two object-store hosts, one in another city."""

from typing import Any

from govcloud.errors import InputInvalid
from inventories.clusters import patroni_scope
from inventories.dependencies import find_dependency
from inventories.hosts import HostRegistry, PlannedHost
from topology.derived.backup_sites import explain_no_backup_site, find_backup_sites
from topology.derived.data_flows import list_hosted_databases, list_service_packages
from topology.language.time_zones import add_time_zone
from topology.review.context import get_data_capacity_gb

# The `backup` role installs this script. It reads the stanza from a file, so no topology value reaches a shell.
# pgBackRest requires the archive command to contain the word "pgbackrest".
ARCHIVE_COMMAND = "/usr/local/lib/govcloud/pgbackrest-archive %p"
KEEP_FULL = 2
FULL_SCHEDULE, SECOND_FULL_SCHEDULE = "Sun *-*-* 01:30", "Wed *-*-* 01:30"
"""The weekly full backup times (systemd calendar format) of a cluster's first and second backup repository.

The days differ because only one repository can back up a cluster at a time.
"""
DAILY_FULL_SCHEDULE, DAILY_KEEP_DAYS = "*-*-* 01:30", 7
INCREMENTAL_SCHEDULE = "*-*-* 02:30"
MAX_PROCESSES = 8
DATABASES_PER_PROCESS, MAX_PROCESSES_FOR_SMALL_FILES = 5, 4
MIN_QUEUE_GB = 16


def find_remote_repository(registry: HostRegistry, host: PlannedHost) -> PlannedHost | None:
    """Return the host that keeps a database's off-site backups.

    This is the first object store server at a site that is as far away as the database's tier requires.

    Returns None if the cloud has no object store. Raises InputInvalid if none of its servers is far enough away.
    """
    store = find_dependency(registry.cloud, host.service, "object-store")
    if store is None:
        return None
    sites = find_backup_sites(registry.cloud, host.service, host.site)
    distant = [other for other in registry.of_service(store) if other.site in sites]
    if not distant:
        what, fix = explain_no_backup_site(registry.cloud, host.service, host.site, store)
        raise InputInvalid(what, code="backup-site-missing", where=f"services.{host.service}", fix=fix)
    return distant[0]


def list_repositories(registry: HostRegistry, host: PlannedHost) -> list[PlannedHost]:
    """Return the pgBackRest repository hosts of a database host's cluster.

    These are the off-site repositories of the cluster's members. If there is only one, the nearest other object store
    server is added.
    """
    store = find_dependency(registry.cloud, host.service, "object-store")
    if store is None:
        return []
    members = [
        other
        for other in registry.of_service(host.service)
        if patroni_scope(registry, other) == patroni_scope(registry, host)
    ]
    remote = [find_remote_repository(registry, member) for member in members]
    chosen = [other for other in registry.of_service(store) if other in remote]
    nearest = sorted(
        (other for other in registry.of_service(store) if other not in chosen),
        key=lambda other: (
            other.site not in {member.site for member in members},
            registry.city(other) != registry.city(members[0]),
            other.site == chosen[0].site,
        ),
    )
    return chosen if len(chosen) > 1 else chosen + nearest[:1]


def list_wal_archives(registry: HostRegistry, service: str) -> list[list[str]]:
    """Return every [repository host, stanza] that may hold a service's WAL. Each Patroni cluster has its own stanza."""
    clusters = {patroni_scope(registry, host): host for host in registry.of_service(service)}
    return [
        [repository_host.name, stanza]
        for stanza, host in clusters.items()
        for repository_host in list_repositories(registry, host)
    ]


def client_variables(registry: HostRegistry, host: PlannedHost) -> dict[str, Any]:
    """Return the backup variables of a database host."""
    target = find_remote_repository(registry, host)
    if target is None:
        return {}
    return {
        "backup_stanza": patroni_scope(registry, host),
        "backup_address": host.address,
        "backup_repository": target.peer,
        "backup_repositories": [repository_host.peer for repository_host in list_repositories(registry, host)],
        "patroni_archives": list_wal_archives(registry, host.service),
        "backup_keep_full": KEEP_FULL,
        "backup_processes": max(2, count_processes(registry, host)),
        "backup_queue_max": f"{max(MIN_QUEUE_GB, get_data_capacity_gb(registry.service(host)) // 4)}GiB",
        "patroni_archive_command": ARCHIVE_COMMAND,
    }


def server_variables(registry: HostRegistry, host: PlannedHost) -> dict[str, Any]:
    """Return the backup variables of a repository host."""
    stanzas: dict[str, list[PlannedHost]] = {}
    for client in registry.of_kind("postgresql"):
        if host in list_repositories(registry, client):
            stanzas.setdefault(patroni_scope(registry, client), []).append(client)
    services = {members[0].service for members in stanzas.values()}
    packages = sorted({name for service in services for name in list_service_packages(registry.cloud, service)})
    return {
        "backup_server": bool(stanzas),
        **({"backup_packages": packages} if packages else {}),
        "backup_address": host.address,
        "backup_stanzas": [_stanza_settings(registry, host, members) for members in stanzas.values()],
        "backup_keep_full": KEEP_FULL,
        "backup_schedule_full": add_time_zone(registry.cloud, FULL_SCHEDULE),
        "backup_schedule_incremental": add_time_zone(registry.cloud, INCREMENTAL_SCHEDULE),
    }


def count_processes(registry: HostRegistry, database: PlannedHost) -> int:
    """Return the number of compression processes for a database host, leaving half of its CPUs for clients."""
    return max(1, min(MAX_PROCESSES, registry.service(database).flavor.vcpus // 2))


def _count_backup_processes(registry: HostRegistry, database: PlannedHost, repository: PlannedHost) -> int:
    """Every database has 300 small files, and a process waits for the WAN on each, so many need more processes."""
    by_cpus = min(count_processes(registry, database), registry.service(repository).flavor.vcpus)
    databases = len(list_hosted_databases(registry.cloud, database.service))
    return max(by_cpus, min(MAX_PROCESSES_FOR_SMALL_FILES, databases // DATABASES_PER_PROCESS))


def _stanza_settings(registry: HostRegistry, host: PlannedHost, members: list[PlannedHost]) -> dict[str, Any]:
    tier = registry.cloud.tiers.get(registry.service(members[0]).tier or "")
    daily = {
        "full_backup": "daily",
        "schedule_full": add_time_zone(registry.cloud, DAILY_FULL_SCHEDULE),
        "days": DAILY_KEEP_DAYS,
    }
    return {
        "name": patroni_scope(registry, members[0]),
        "hosts": [member.peer for member in members],
        "family": list(
            dict.fromkeys(patroni_scope(registry, host) for host in registry.of_service(members[0].service))
        ),
        "processes": _count_backup_processes(registry, members[0], host),
        **(
            {"schedule_full": add_time_zone(registry.cloud, SECOND_FULL_SCHEDULE)}
            if host != list_repositories(registry, members[0])[0]
            else {}
        ),
        **(daily if tier and tier.full_backup == "daily" else {}),
        **({"days": tier.backup_days} if tier and tier.backup_days else {}),
    }
