"""The accounts of an etcd cluster's clients: which hosts may read and write which key prefixes."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from typing import Any

from inventories.clusters import patroni_scope
from inventories.dependencies import require_dependency
from inventories.hosts import HostRegistry, PlannedHost
from topology.derived.service_kind import list_leased_databases
from topology.kinds.dns import list_proxied_databases

DRILL_KEYS = ("/govcloud/drills/lock", "/govcloud/drills/unattended")
"""The etcd keys from which a failover agent reads whether a drill or a recovery plan is running."""


def list_etcd_accounts(registry: HostRegistry, member: PlannedHost) -> list[dict[str, Any]]:
    """Return the accounts of the etcd cluster that a host is a member of, each as {hosts, read, write}.

    A client without an account, such as a monitoring server, may read only the members' status and metrics.
    """
    leased = list_leased_databases(registry.cloud)
    if member.service in leased:
        scope = patroni_scope(registry, member)
        standby = _describe_account(registry.of_service(member.service, member.site), (), (f"/service/{scope}/",))
        return [standby, *_list_proxy_accounts(registry, {member.service: scope})]
    databases = [name for name in leased if require_dependency(registry.cloud, name, "etcd") == member.service]
    # A database's hosts at the DR site are included, because their failover agents may commit a handover.
    accounts = (
        _describe_account(registry.of_service(name), DRILL_KEYS, (f"/service/{name}/", f"/govcloud/failover/{name}/"))
        for name in databases
    )
    return [*accounts, *_list_proxy_accounts(registry, {name: name for name in databases})]


def _list_proxy_accounts(registry: HostRegistry, scope_by_database: Mapping[str, str]) -> Iterator[dict[str, Any]]:
    for name in registry.cloud.of_kind("dns"):
        proxied = list_proxied_databases(registry.cloud, name)
        if leases := [f"/service/{scope_by_database[one]}/leader" for one in proxied if one in scope_by_database]:
            yield _describe_account(registry.of_service(name), leases, ())


def _describe_account(hosts: Sequence[PlannedHost], read: Sequence[str], write: Sequence[str]) -> dict[str, Any]:
    return {"hosts": [host.name for host in hosts], "read": list(read), "write": list(write)}
