"""Ansible variables for pgBackRest: each database cluster backs up to two object-store hosts, one in another city."""

from __future__ import annotations

from typing import Any

from govcloud.errors import InputInvalid
from inventories.clusters import scope
from inventories.hosts import Host, Register
from inventories.uses import used_by_choice
from topology.derived.backup_sites import backup_sites, no_backup_site
from topology.language.time_zones import in_zone
from topology.review.context import held_gb

# The `backup` role installs this script. It reads the stanza from a file, so no topology value reaches a shell.
# pgBackRest requires the archive command to contain the word "pgbackrest".
ARCHIVE_COMMAND = "/usr/local/lib/govcloud/pgbackrest-archive %p"
KEEP_FULL = 2
FULL, SECOND_FULL = "Sun *-*-* 01:30", "Wed *-*-* 01:30"
"""Only one repository can back up a cluster at a time, so the two take their full backups on different days."""
DAILY_FULL, DAILY_KEEP_DAYS = "*-*-* 01:30", 7
INCREMENTAL = "*-*-* 02:30"
MOST_PROCESSES = 8
LEAST_QUEUE_GB = 16


def repository(register: Register, host: Host) -> Host | None:
    """Return a database host's remote repository: the first object store server far enough away for its tier.

    Returns None if the cloud has no object store. Raises InputInvalid if none of its servers is far enough away.
    """
    store = used_by_choice(register.cloud, host.service, "object-store")
    if store is None:
        return None
    sites = backup_sites(register.cloud, host.service, host.site)
    away = [other for other in register.of(store) if other.site in sites]
    if not away:
        what, fix = no_backup_site(register.cloud, host.service, host.site, store)
        raise InputInvalid(what, code="backup-site-missing", where=f"services.{host.service}", fix=fix)
    return away[0]


def repositories(register: Register, host: Host) -> list[Host]:
    """Return the backup repository hosts of a host's cluster: the one in another city, and the nearest other one."""
    store = used_by_choice(register.cloud, host.service, "object-store")
    if store is None:
        return []
    members = [other for other in register.of(host.service) if scope(register, other) == scope(register, host)]
    remote = [repository(register, member) for member in members]
    chosen = [other for other in register.of(store) if other in remote]
    nearest = sorted(
        (other for other in register.of(store) if other not in chosen),
        key=lambda other: (
            other.site not in {member.site for member in members},
            register.city(other) != register.city(members[0]),
            other.site == chosen[0].site,
        ),
    )
    return chosen if len(chosen) > 1 else chosen + nearest[:1]


def archives(register: Register, service: str) -> list[list[str]]:
    """Return every [repository host, stanza] that may hold a service's WAL; each cluster archives to its own."""
    clusters = {scope(register, host): host for host in register.of(service)}
    return [[place.name, stanza] for stanza, host in clusters.items() for place in repositories(register, host)]


def client(register: Register, host: Host) -> dict[str, Any]:
    """Return the backup variables of a database host."""
    target = repository(register, host)
    if target is None:
        return {}
    return {
        "backup_stanza": scope(register, host),
        "backup_address": host.address,
        "backup_repository": target.peer,
        "backup_repositories": [place.peer for place in repositories(register, host)],
        "patroni_archives": archives(register, host.service),
        "backup_keep_full": KEEP_FULL,
        "backup_processes": max(2, count_processes(register, host)),
        "backup_queue_max": f"{max(LEAST_QUEUE_GB, held_gb(register.service(host)) // 4)}GiB",
        "patroni_archive_command": ARCHIVE_COMMAND,
    }


def server(register: Register, host: Host) -> dict[str, Any]:
    """Return the backup variables of a repository host."""
    stanzas: dict[str, list[Host]] = {}
    for client in register.of_kind("postgresql"):
        if host in repositories(register, client):
            stanzas.setdefault(scope(register, client), []).append(client)
    return {
        "backup_server": bool(stanzas),
        "backup_address": host.address,
        "backup_stanzas": [_stanza(register, host, members) for members in stanzas.values()],
        "backup_keep_full": KEEP_FULL,
        "backup_schedule_full": in_zone(register.cloud, FULL),
        "backup_schedule_incremental": in_zone(register.cloud, INCREMENTAL),
    }


def count_processes(register: Register, database: Host) -> int:
    """Return the number of compression processes for a database host, leaving half of its CPUs for clients."""
    return max(1, min(MOST_PROCESSES, register.service(database).flavor.vcpus // 2))


def _stanza(register: Register, host: Host, members: list[Host]) -> dict[str, Any]:
    tier = register.cloud.tiers.get(register.service(members[0]).tier or "")
    daily = {"full_backup": "daily", "schedule_full": in_zone(register.cloud, DAILY_FULL), "days": DAILY_KEEP_DAYS}
    return {
        "name": scope(register, members[0]),
        "hosts": [member.peer for member in members],
        "family": list(dict.fromkeys(scope(register, host) for host in register.of(members[0].service))),
        "processes": min(count_processes(register, members[0]), register.service(host).flavor.vcpus),
        **(
            {"schedule_full": in_zone(register.cloud, SECOND_FULL)}
            if host != repositories(register, members[0])[0]
            else {}
        ),
        **(daily if tier and tier.full_backup == "daily" else {}),
        **({"days": tier.backup_days} if tier and tier.backup_days else {}),
    }
