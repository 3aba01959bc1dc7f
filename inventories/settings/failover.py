"""The variables of the failover agent and the stall watch: which database clusters each host observes."""

from typing import Any

from inventories.clusters import etcd_members
from inventories.hosts import HostRegistry, PlannedHost
from topology.derived.distances import longest_round_trip
from topology.derived.service_kind import get_kind_spec, list_leased_databases
from topology.derived.timings import PING_INTERVAL_SECONDS, compute_agent_timings, has_fast_failover
from topology.model import SiteRole


def variables(registry: HostRegistry, host: PlannedHost) -> dict[str, Any]:
    """Return the failover agent's Ansible variables for a host: the database clusters to watch, and the timings.

    An etcd or database host with no cluster to watch gets an empty list, which stops an agent installed earlier.
    """
    kind = registry.service(host).kind
    if kind != "etcd" and not get_kind_spec(kind).holds_etcd_lease:
        return {}
    clusters, round_trip_ms = [], 0.0
    stall_watch: dict[str, Any] = {}
    for name in list_leased_databases(registry.cloud):
        databases = registry.of_site_role(name, SiteRole.ACTIVE)
        members = etcd_members(registry, databases[0]) if databases else ()
        cluster = {"scope": name, "databases": _describe_hosts(databases), "etcd": _describe_hosts(members)}
        if host.service == name:
            can_hand_over = host in databases and registry.service(host).sync == "city"
            stall_watch = {"failover_stall_cluster": cluster if can_hand_over else {}}
        if databases and has_fast_failover(registry.cloud, name) and (host.service == name or host in members):
            clusters.append(cluster)
            sites = [member.site for member in members]
            round_trip_ms = max(round_trip_ms, longest_round_trip(registry.cloud, sites, f"services.{name}"))
    if not clusters:
        return {"failover_clusters": [], **stall_watch}
    pings, timeout = compute_agent_timings(round_trip_ms)
    timings = {
        "ping_interval_seconds": PING_INTERVAL_SECONDS,
        "lost_after_pings": pings,
        "etcd_timeout_seconds": timeout,
    }
    return {"failover_clusters": clusters, "failover_timings": timings, **stall_watch}


def _describe_hosts(hosts: tuple[PlannedHost, ...]) -> list[dict[str, Any]]:
    return [{**host.peer, "site": host.site} for host in hosts]
