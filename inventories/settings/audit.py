"""Ansible variables for the audit trail: the agent on database hosts, and the folders on monitoring servers."""

from collections.abc import Collection, Mapping
from typing import Any

from inventories.hosts import HostRegistry, PlannedHost
from topology.derived.applications import list_applications
from topology.derived.data_flows import list_hosted_databases


def variables(registry: HostRegistry, host: PlannedHost, owners: Mapping[str, str]) -> dict[str, Any]:
    """Return the variables of a database host. `owners` has the database of each account."""
    service = registry.service(host)
    return {"audit_engine": service.kind, "audit_owners": dict(owners)} if service.audit else {}


def list_trails(registry: HostRegistry, kinds: Collection[str]) -> dict[str, str]:
    """Return the department of each folder of audit records: `HOST@DATABASE`, and `HOST` for a host's other records."""
    cloud, trails = registry.cloud, {}
    departments = {one.name: one.department for one in list_applications(cloud)}
    for service in (name for name, one in cloud.declared_services.items() if one.kind in kinds):
        needs = list_hosted_databases(cloud, service)
        for host in registry.of_service(service):
            trails[host.name] = trails[f"{host.name}@login-attempts"] = host.department
            trails |= {f"{host.name}@{need.storage_name}": departments[need.application] for need in needs}
    return trails
