"""Ansible variables for etcd: the cluster that spans the sites, and the local one of each standby database."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any

from govcloud.errors import InputInvalid
from govcloud.text import Text
from inventories.clusters import is_etcd_client
from inventories.etcd_accounts import list_etcd_accounts
from inventories.hosts import HostRegistry, PlannedHost
from topology.derived import timings
from topology.derived.distances import longest_round_trip

ROLES = ("etcd",)
DATA = None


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
