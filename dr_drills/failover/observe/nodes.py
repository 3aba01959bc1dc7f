"""Derives the role and replication state of each site's database from the Patroni status of its servers."""

from collections.abc import Iterable, Mapping

from dr_drills.failover.observe.services import DatabaseTopology, PatroniCluster
from govcloud.parallel import Unknown
from health.probes.patroni import PatroniReading
from inventories.fleet import Host
from topology.planning.cluster_state import NodeRole, ObservedNode, Tristate, to_tristate, tristate_all

PatroniStatuses = Mapping[str, PatroniReading | Unknown]
WalPositions = Mapping[str, int]
"""WAL positions in bytes at the previous poll: of each cluster's leader by scope, and of each standby by host."""
CAUGHT_UP_LAG_BYTES = 16 << 20
"""One WAL segment. A standby within this distance of its source counts as caught up."""
RUNNING_STATES = frozenset({"running", "streaming"})
ROLE_BY_PATRONI_NAME = {
    "primary": NodeRole.PRIMARY,
    "standby_leader": NodeRole.STANDBY_LEADER,
    "replica": NodeRole.STANDBY,
}
ROLE_PRECEDENCE = (NodeRole.PRIMARY, NodeRole.UNKNOWN, NodeRole.STANDBY_LEADER, NodeRole.STANDBY)
"""The order in which roles are chosen to represent a site with several database servers.

UNKNOWN comes before the standby roles, because a server whose role is unknown may be a primary.
"""


def derive_role(status: PatroniReading | Unknown | None) -> NodeRole:
    """Return a server's role. It is UNKNOWN if PostgreSQL is not running, because it may start at any moment."""
    if not isinstance(status, PatroniReading) or status.state not in RUNNING_STATES:
        return NodeRole.UNKNOWN
    return ROLE_BY_PATRONI_NAME.get(status.role, NodeRole.UNKNOWN)


def find_leader_status(cluster: PatroniCluster, statuses: PatroniStatuses) -> PatroniReading | None:
    """Return the status of a cluster's leader; None unless exactly one server claims that role."""
    leading = [
        status
        for server in cluster.servers
        if derive_role(status := statuses.get(server.name)) in {NodeRole.PRIMARY, NodeRole.STANDBY_LEADER}
    ]
    return leading[0] if len(leading) == 1 and isinstance(leading[0], PatroniReading) else None


def get_wal_position(status: PatroniReading) -> int | None:
    """Return a server's WAL position in bytes: written for a primary, replayed for a standby."""
    return status.written if status.role == "primary" else status.replayed


def rank_history(status: PatroniReading) -> tuple[int, int]:
    """Return a server's timeline and WAL position, which sort the server with the newest history last."""
    return status.timeline or 0, max(status.received or 0, status.replayed or 0, status.written or 0)


def collect_wal_positions(database: DatabaseTopology, statuses: PatroniStatuses) -> dict[str, int]:
    """Return the WAL position of each cluster's leader and the replay position of each standby."""
    leaders = {cluster.scope: find_leader_status(cluster, statuses) for cluster in database.clusters}
    positions = {scope: get_wal_position(status) for scope, status in leaders.items() if status}
    positions |= {host: status.replayed for host, status in statuses.items() if isinstance(status, PatroniReading)}
    return {scope: at for scope, at in positions.items() if at is not None}


def build_node_view(
    database: DatabaseTopology, site: str, statuses: PatroniStatuses, before: WalPositions
) -> ObservedNode:
    """Return the role and replication state of a site's database."""
    servers = database.list_hosts_at(site)
    if not servers:
        return ObservedNode(NodeRole.UNKNOWN, Tristate.UNKNOWN, Tristate.UNKNOWN)
    roles = {derive_role(statuses.get(server.name)) for server in servers}
    role = next(role for role in ROLE_PRECEDENCE if role in roles)
    own_cluster = database.city if site in database.city_sites else database.dr
    assert own_cluster is not None
    streaming = tristate_all(_is_streaming(database, own_cluster, server, statuses, before) for server in servers)
    other = next((cluster for cluster in database.clusters if cluster is not own_cluster), None)
    return ObservedNode(role, streaming, tristate_all(_has_replayed_all(server, other, statuses) for server in servers))


def _is_streaming(
    database: DatabaseTopology,
    own_cluster: PatroniCluster,
    server: Host,
    statuses: PatroniStatuses,
    before: WalPositions,
) -> Tristate:
    """Return whether a server keeps up with its upstream, judged by WAL positions instead of its reported state."""
    status = statuses.get(server.name)
    if derive_role(status) is NodeRole.PRIMARY:
        return Tristate.YES
    source = _find_upstream(database, own_cluster, status, statuses)
    if not isinstance(status, PatroniReading) or source is None or status.replayed is None:
        return Tristate.UNKNOWN
    scope, leader = source
    if status.timeline != leader.timeline:
        return Tristate.NO
    now = get_wal_position(leader)
    if now is not None and status.replayed >= now:
        return Tristate.YES
    # Under load a healthy standby is never level with its upstream, and may trail it by more than one poll interval.
    if (
        now is not None
        and now - status.replayed <= CAUGHT_UP_LAG_BYTES
        and status.replayed > before.get(server.name, status.replayed)
    ):
        return Tristate.YES
    return to_tristate(None if scope not in before else status.replayed >= before[scope])


def _find_upstream(
    database: DatabaseTopology,
    own_cluster: PatroniCluster,
    status: PatroniReading | Unknown | None,
    statuses: PatroniStatuses,
) -> tuple[str, PatroniReading] | None:
    """Return a server's upstream: its own cluster's leader or, for a standby leader, the other cluster's leader."""
    clusters: Iterable[PatroniCluster] = (own_cluster,)
    if derive_role(status) is NodeRole.STANDBY_LEADER:
        clusters = (cluster for cluster in database.clusters if cluster is not own_cluster)
    upstreams = ((cluster.scope, leader) for cluster in clusters if (leader := find_leader_status(cluster, statuses)))
    return next(upstreams, None)


def _has_replayed_all(server: Host, other: PatroniCluster | None, statuses: PatroniStatuses) -> Tristate:
    """Return whether a server has replayed all WAL of the `other` Patroni cluster, which must no longer be writing."""
    status = statuses.get(server.name)
    leader = find_leader_status(other, statuses) if other else None
    if not isinstance(status, PatroniReading) or leader is None or status.replayed is None:
        return Tristate.UNKNOWN
    if leader.role == "primary" or status.timeline != leader.timeline:
        return Tristate.NO
    last = max((at for at in (leader.replayed, leader.received) if at is not None), default=None)
    return to_tristate(None if last is None else status.replayed >= last)
