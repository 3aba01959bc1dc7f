"""Derives the Ansible inventory from the topology: each host's variables and groups."""

from collections.abc import Iterator, Mapping
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Any

from inventories.hosts import HostRegistry, PlannedHost
from inventories.settings import base, disk, failover, metrics, telemetry
from inventories.settings.kinds import KIND_SETTINGS


@dataclass(frozen=True)
class Inventory:
    """An Ansible inventory: the variables of each host and the hosts of each group, in topology order."""

    hosts: tuple[PlannedHost, ...]
    variables: Mapping[str, Mapping[str, Any]]
    groups: Mapping[str, tuple[str, ...]]


def derive_inventory(
    registry: HostRegistry, bundle: Path | None = None, volumes: Mapping[str, str] | None = None
) -> Inventory:
    """Compute each host's Ansible variables and groups from the topology, without any I/O.

    `bundle` is the offline package directory. `volumes` has the ids of the existing data volumes, by host.

    Raises InputInvalid if a service dependency is ambiguous, or a cluster cannot meet what the topology requires.
    """
    registry = replace(registry, bundle=bundle)
    built = volumes or {}
    variables = {host.name: _host_variables(registry, host, built.get(host.name)) for host in registry.hosts}
    groups: dict[str, list[str]] = {}
    for host in registry.hosts:
        for group in _host_groups(registry, host, variables[host.name]):
            groups.setdefault(group.replace("-", "_"), []).append(host.name)
    return Inventory(registry.hosts, variables, {name: tuple(hosts) for name, hosts in groups.items()})


def _host_variables(registry: HostRegistry, host: PlannedHost, volume: str | None) -> dict[str, Any]:
    settings = KIND_SETTINGS[registry.service(host).kind]
    return {
        **base.variables(registry, host),
        **metrics.variables(registry, host),
        **telemetry.variables(registry, host),
        **settings.variables(registry, host),
        **failover.variables(registry, host),
        **disk.variables(registry, host, volume, settings.DATA),
    }


def _host_groups(registry: HostRegistry, host: PlannedHost, variables: Mapping[str, Any]) -> Iterator[str]:
    duties = registry.cloud.duties
    for subject in ("site", "city", "service", "kind", "tier", "department"):
        yield f"{subject}_{variables[f'govcloud_{subject}']}"
    yield f"role_{variables['govcloud_site_role']}"
    for duty, parties in (("operate", duties.operate), ("supervise", duties.supervise)):
        yield from (f"duty_{duty}_{party}" for party in parties)
    for role in (*KIND_SETTINGS[registry.service(host).kind].ROLES, "disk", "failover", "telemetry"):
        if any(name.startswith(f"{role}_") for name in variables):
            yield f"runs_{role}"
