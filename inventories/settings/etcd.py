"""Ansible variables for etcd: the cluster that spans the sites, those of standby databases, and their accounts."""

from collections.abc import Iterator, Mapping, Sequence
from typing import Any

from govcloud.errors import InputInvalid
from govcloud.text import Text
from inventories.clusters import is_etcd_client, patroni_scope
from inventories.dependencies import require_dependency
from inventories.hosts import HostRegistry, PlannedHost
from topology.derived import timings
from topology.derived.distances import longest_round_trip
from topology.derived.service_kind import list_leased_databases
from topology.kinds.dns import list_proxied_databases

ROLES = ("etcd",)
DATA = None
DRILL_KEYS = ("/govcloud/drills/lock", "/govcloud/drills/unattended")
"""The etcd keys from which a failover agent reads whether a drill or a recovery plan is running."""


def variables(registry: HostRegistry, host: PlannedHost) -> dict[str, Any]:
    return member_variables(registry, host, host.service, registry.of_service(host.service))


def member_variables(
    registry: HostRegistry, host: PlannedHost, cluster: str, members: Sequence[PlannedHost]
) -> dict[str, Any]:
    """Return the variables of one etcd member."""
    heartbeat, election = compute_etcd_timings(
        longest_round_trip(registry.cloud, [m.site for m in members], f"services.{cluster}")
    )
    return {
        "etcd_name": host.name,
        "etcd_address": host.address,
        "etcd_cluster": cluster,
        "etcd_members": [other.peer for other in members],
        "etcd_clients": [other.address for other in registry.hosts if is_etcd_client(registry, other)],
        "etcd_accounts": list_etcd_accounts(registry, host),
        "etcd_heartbeat_ms": heartbeat,
        "etcd_election_ms": election,
    }


def compute_etcd_timings(round_trip_ms: float) -> tuple[int, int]:
    """Return the heartbeat interval and election timeout in ms. Raises InputInvalid if they exceed etcd's limit."""
    heartbeat, election = timings.compute_etcd_timings(round_trip_ms)
    if election > timings.MAX_ELECTION_MS:
        raise InputInvalid(
            Text(
                f"a round trip of {round_trip_ms:g} ms between members needs an election timeout of {election} ms, "
                f"but etcd allows at most {timings.MAX_ELECTION_MS} ms",
                f"成员往返 {round_trip_ms:g} 毫秒，选举超时需 {election} 毫秒，"
                f"超过 etcd 上限 {timings.MAX_ELECTION_MS}",
            ),
            code="etcd-latency-too-high",
            where="links",
            fix=Text("check latency_ms of the links", "请检查线路的 latency_ms"),
        )
    return heartbeat, election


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
