"""The settings and passwords of the data flow agent on the database hosts."""

from __future__ import annotations

import hmac
from collections.abc import Mapping
from hashlib import sha256
from math import ceil
from typing import Any

from inventories.hosts import HostRegistry
from topology.derived.data_flows import FlowDatabase, ResolvedFlow, list_service_flows
from topology.model import Cloud

FLOWS_PER_BLOCK, CONNECTIONS_PER_BLOCK = 8, 32
"""Connections are reserved for several flows at once, because changing `max_connections` restarts the servers."""


def variables(registry: HostRegistry, service: str) -> dict[str, Any]:
    """Return the flows that a service runs and the accounts that flows use there; {} if it has neither."""
    flows = list_service_flows(registry.cloud, service)
    clients: dict[str, set[str]] = {}
    for flow in flows:
        hosts = () if flow.runner == service else registry.of_service(flow.runner)
        for end in flow.ends:
            if end.service == service:
                clients.setdefault(end.name, set()).update(host.address for host in hosts)
    settings = {
        "patroni_flows": [_describe_flow(registry, flow) for flow in flows if flow.runner == service],
        "patroni_flow_accounts": [
            {"user": _build_role_name(database), "database": database, "clients": sorted(addresses)}
            for database, addresses in clients.items()
        ],
    }
    return settings if flows else {}


def count_flow_connections(cloud: Cloud, service: str) -> int:
    return ceil(len(list_service_flows(cloud, service)) / FLOWS_PER_BLOCK) * CONNECTIONS_PER_BLOCK


def build_external_secret_name(system: str) -> str:
    return f"external-system/{system}.postgresql"


def derive_flow_passwords(cloud: Cloud, service: str, known: Mapping[str, str]) -> dict[str, str]:
    """Return the passwords that a service's hosts need for flows. Those in the cloud rotate with `replication`."""
    passwords = {}
    for flow in list_service_flows(cloud, service):
        for end in flow.ends if flow.runner == service else (flow.target,):
            if end.system:
                name = build_external_secret_name(end.system)
                passwords[name] = known.get(name, "")
            else:
                name, key = _build_role_name(end.name), known.get(f"{end.service}.replication") or known["replication"]
                passwords[name] = hmac.digest(key.encode(), name.encode(), "sha256").hex()
    return passwords


def _build_role_name(database: str) -> str:
    # The name of an application's role cannot contain a hyphen.
    return f"govcloud-flow-{sha256(database.encode()).hexdigest()[:24]}"


def _describe_flow(registry: HostRegistry, flow: ResolvedFlow) -> dict[str, Any]:
    identity = "/".join((registry.cloud.name, flow.name, *(f"{end.system}/{end.name}" for end in flow.ends)))
    return {
        "name": flow.name,
        "slot": f"govcloud_{sha256(identity.encode()).hexdigest()[:24]}",
        "source": _describe_end(registry, flow.source, flow.runner),
        "target": _describe_end(registry, flow.target, flow.runner),
        "max_lag_s": flow.max_lag_s,
        **_describe_contents(registry.cloud, flow),
    }


def _describe_contents(cloud: Cloud, flow: ResolvedFlow) -> dict[str, Any]:
    if flow.wave:
        return {"max_downtime_s": cloud.waves[flow.wave].max_downtime}
    declared = cloud.data_flows[flow.name]
    return {
        "tables": list(declared.qualified_tables),
        "where": {column: list(values) for column, values in declared.where.items()},
    }


def _describe_end(registry: HostRegistry, end: FlowDatabase, runner: str) -> dict[str, Any]:
    if end.system and (server := registry.cloud.external_systems[end.system].postgresql):
        login = f"host={','.join(map(str, server.hosts))} port={server.port} dbname={end.name} user={server.user}"
        secret = build_external_secret_name(end.system)
        return {"conninfo": f"{login} sslmode=require channel_binding=require", "secret": secret}
    is_local, user = end.service == runner, _build_role_name(end.name)
    hosts = "127.0.0.1" if is_local else ",".join(host.address for host in registry.of_service(end.service))
    tls = "sslmode=verify-full sslrootcert=/etc/govcloud/tls/ca.crt"
    return {
        "conninfo": f"host={hosts} dbname={end.name} user={user} {tls}",
        "secret": user,
        "owner": end.name,
        "superuser": f"host=/var/run/postgresql user=postgres dbname={end.name}" if is_local else "",
    }
