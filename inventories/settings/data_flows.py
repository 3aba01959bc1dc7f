"""The settings and passwords of the data flow agent on the database hosts."""

import hmac
from collections.abc import Mapping
from hashlib import sha256
from math import ceil
from typing import Any

from inventories.hosts import HostRegistry
from topology.derived.data_flows import FlowDatabase, ResolvedDataFlow, list_hosted_databases, list_service_flows
from topology.model import Cloud

SLOT_ROLE_SUFFIX = "-slot"
FLOWS_PER_BLOCK, CONNECTIONS_PER_BLOCK = 8, 32
"""Connections are reserved for several flows at once, because changing `max_connections` restarts the servers."""


def variables(registry: HostRegistry, service: str) -> dict[str, Any]:
    """Return a database service's Ansible variables for the data flows that it runs and the roles that flows use.

    The result is {} if no data flow has its source or target in the service.
    """
    flows = list_service_flows(registry.cloud, service)
    accounts: dict[str, dict[str, Any]] = {}
    for flow in flows:
        hosts = () if flow.runner == service else registry.of_service(flow.runner)
        for end in (end for end in flow.ends if end.service == service):
            for user in _list_roles(flow, end):
                account = accounts.setdefault(user, {"user": user, "database": end.name, "clients": []})
                account["clients"] = sorted({*account["clients"], *(host.address for host in hosts)})
                if user.endswith(SLOT_ROLE_SUFFIX):
                    account["slot"] = _build_slot_name(registry.cloud, flow)
    settings = {
        "patroni_flows": [_describe_flow(registry, flow) for flow in flows if flow.runner == service],
        "patroni_flow_accounts": list(accounts.values()),
    }
    return settings if flows else {}


def count_flow_connections(cloud: Cloud, service: str) -> int:
    """Return how many connections a database service adds to `max_connections` for its data flows."""
    return ceil(len(list_service_flows(cloud, service)) / FLOWS_PER_BLOCK) * CONNECTIONS_PER_BLOCK


def build_external_secret_name(system: str) -> str:
    return f"external-system/{system}.postgresql"


def derive_flow_passwords(cloud: Cloud, service: str, known: Mapping[str, str]) -> dict[str, str]:
    """Return the passwords that a database service's hosts need for data flows.

    The passwords of roles in the cloud are derived from the `replication` password, so they rotate with it.
    """
    passwords = {}
    for flow in list_service_flows(cloud, service):
        for end in (end for end in flow.ends if service in {flow.runner, end.service}):
            if end.system:
                name = build_external_secret_name(end.system)
                passwords[name] = known.get(name, "")
                continue
            key = (known.get(f"{end.service}.replication") or known["replication"]).encode()
            for role in _list_roles(flow, end):
                passwords[_build_password_key(end, role, service)] = hmac.digest(key, role.encode(), "sha256").hex()
    return passwords


def _list_roles(flow: ResolvedDataFlow, end: FlowDatabase) -> list[str]:
    """Return the PostgreSQL roles that a data flow needs in the database `end`.

    The first reads or writes the rows. If `end` is the source and another service runs the flow, the second is a
    superuser that manages the replication slot.
    """
    # The name of an application's role cannot contain a hyphen.
    role = f"govcloud-flow-{sha256(end.name.encode()).hexdigest()[:24]}"
    return [role, role + SLOT_ROLE_SUFFIX] if end is flow.source and end.service != flow.runner else [role]


def _build_password_key(end: FlowDatabase, role: str, holder: str) -> str:
    """Return the name under which the hosts of the service `holder` store the password of a role in `end`."""
    return role if end.service == holder else f"{end.service}/{role}"


def _build_slot_name(cloud: Cloud, flow: ResolvedDataFlow) -> str:
    identity = "/".join((cloud.name, flow.name, *(f"{end.system}/{end.name}" for end in flow.ends)))
    return f"govcloud_{sha256(identity.encode()).hexdigest()[:24]}"


def _describe_flow(registry: HostRegistry, flow: ResolvedDataFlow) -> dict[str, Any]:
    return {
        "name": flow.name,
        "slot": _build_slot_name(registry.cloud, flow),
        "source": _describe_end(registry, flow, flow.source),
        "target": _describe_end(registry, flow, flow.target),
        "max_lag_s": flow.max_lag_s,
        **_describe_contents(registry.cloud, flow),
    }


def _describe_contents(cloud: Cloud, flow: ResolvedDataFlow) -> dict[str, Any]:
    """Return a data flow's tables and row filter or, for a migration of a whole database, its downtime and zone."""
    if flow.wave:
        needs = list_hosted_databases(cloud, flow.target.service)
        zone = next((need.spec.time_zone for need in needs if need.storage_name == flow.target.name), None)
        return {"max_downtime_s": cloud.waves[flow.wave].max_downtime, **({"time_zone": zone} if zone else {})}
    declared = cloud.data_flows[flow.name]
    return {
        "tables": list(declared.qualified_tables),
        "where": {column: list(values) for column, values in declared.where.items()},
    }


def _describe_end(registry: HostRegistry, flow: ResolvedDataFlow, end: FlowDatabase) -> dict[str, Any]:
    """Return the agent's connection settings for a data flow's source or target database."""
    if end.system and (server := registry.cloud.external_systems[end.system].postgresql):
        login = f"host={','.join(map(str, server.hosts))} port={server.port} dbname={end.name} user={server.user}"
        secret = build_external_secret_name(end.system)
        return {"conninfo": f"{login} sslmode=require channel_binding=require", "secret": secret}
    is_local, (user, *superusers) = end.service == flow.runner, _list_roles(flow, end)
    hosts = "127.0.0.1" if is_local else ",".join(host.address for host in registry.of_service(end.service))
    login = f"host={hosts} dbname={end.name} sslmode=verify-full sslrootcert=/etc/govcloud/tls/ca.crt"
    entry = {"conninfo": f"{login} user={user}", "secret": _build_password_key(end, user, flow.runner)}
    if is_local:
        entry["superuser"] = f"host=/var/run/postgresql user=postgres dbname={end.name}"
    for role in superusers:
        entry |= {"superuser": f"{login} user={role}", "superuser_secret": _build_password_key(end, role, flow.runner)}
    return entry | {"owner": end.name}
