"""Derives the role and replication state of each site's database from the Patroni status of its servers."""

from __future__ import annotations

from collections.abc import Iterable, Mapping

from dr_drills.failover.observe.services import Cluster, Database
from govcloud.parallel import Unknown
from health.probes.fleet import Place
from health.probes.patroni import PatroniReading
from topology.planning.world import NodeView, Role, Seen, all_seen, seen

Told = Mapping[str, PatroniReading | Unknown]
Written = Mapping[str, int]
"""WAL positions in bytes at the previous poll: of each cluster's leader by scope, and of each standby by host."""
SMALL_LAG = 16 << 20
"""One WAL segment. A standby within this distance of its source counts as caught up."""
RUNS = frozenset({"running", "streaming"})
ROLES = {"primary": Role.PRIMARY, "standby_leader": Role.STANDBY_LEADER, "replica": Role.STANDBY}
FIRST = (Role.PRIMARY, Role.UNKNOWN, Role.STANDBY_LEADER, Role.STANDBY)
"""Which role represents a site with several servers. UNKNOWN outranks the standby roles, as it may be a primary."""


def role_of(told: PatroniReading | Unknown | None) -> Role:
    """Return a server's role. It is UNKNOWN if PostgreSQL is not running, because it may start at any moment."""
    if not isinstance(told, PatroniReading) or told.state not in RUNS:
        return Role.UNKNOWN
    return ROLES.get(told.role, Role.UNKNOWN)


def leader_of(cluster: Cluster, told: Told) -> PatroniReading | None:
    """Return the status of a cluster's leader; None unless exactly one server claims that role."""
    leading = [
        said for place in cluster.places if role_of(said := told.get(place.host)) in {Role.PRIMARY, Role.STANDBY_LEADER}
    ]
    return leading[0] if len(leading) == 1 and isinstance(leading[0], PatroniReading) else None


def position(told: PatroniReading) -> int | None:
    """Return a server's WAL position in bytes: written for a primary, replayed for a standby."""
    return told.written if told.role == "primary" else told.replayed


def written(database: Database, told: Told) -> dict[str, int]:
    """Return the WAL position of each cluster's leader and the replay position of each standby."""
    leaders = {cluster.scope: leader_of(cluster, told) for cluster in database.clusters}
    found = {scope: position(said) for scope, said in leaders.items() if said}
    found |= {host: said.replayed for host, said in told.items() if isinstance(said, PatroniReading)}
    return {scope: at for scope, at in found.items() if at is not None}


def node_view(database: Database, site: str, told: Told, before: Written) -> NodeView:
    """Return the role and replication state of a site's database."""
    places = database.at(site)
    if not places:
        return NodeView(Role.UNKNOWN, Seen.UNKNOWN, Seen.UNKNOWN)
    roles = {role_of(told.get(place.host)) for place in places}
    role = next(role for role in FIRST if role in roles)
    mine = database.city if site in database.city_sites else database.dr
    assert mine is not None
    streaming = all_seen(_streaming(database, mine, place, told, before) for place in places)
    other = next((cluster for cluster in database.clusters if cluster is not mine), None)
    return NodeView(role, streaming, all_seen(_complete(place, other, told) for place in places))


def _streaming(database: Database, mine: Cluster, place: Place, told: Told, before: Written) -> Seen:
    """Return whether a server's replay keeps up with its upstream, judged by WAL positions and not by its own state."""
    said = told.get(place.host)
    if role_of(said) is Role.PRIMARY:
        return Seen.YES
    source = _source(database, mine, said, told)
    if not isinstance(said, PatroniReading) or source is None or said.replayed is None:
        return Seen.UNKNOWN
    scope, leader = source
    if said.timeline != leader.timeline:
        return Seen.NO
    now = position(leader)
    if now is not None and said.replayed >= now:
        return Seen.YES
    # Under load a healthy standby is never level with its upstream, and may trail it by more than one poll interval.
    if now is not None and now - said.replayed <= SMALL_LAG and said.replayed > before.get(place.host, said.replayed):
        return Seen.YES
    return seen(None if scope not in before else said.replayed >= before[scope])


def _source(
    database: Database, mine: Cluster, said: PatroniReading | Unknown | None, told: Told
) -> tuple[str, PatroniReading] | None:
    """Return a server's upstream: its own cluster's leader or, for a standby leader, the other cluster's leader."""
    clusters: Iterable[Cluster] = (mine,)
    if role_of(said) is Role.STANDBY_LEADER:
        clusters = (cluster for cluster in database.clusters if cluster is not mine)
    found = ((cluster.scope, leader) for cluster in clusters if (leader := leader_of(cluster, told)))
    return next(found, None)


def _complete(place: Place, other: Cluster | None, told: Told) -> Seen:
    """Return whether a server has replayed all WAL of the other cluster, and that cluster has stopped writing."""
    said = told.get(place.host)
    leader = leader_of(other, told) if other else None
    if not isinstance(said, PatroniReading) or leader is None or said.replayed is None:
        return Seen.UNKNOWN
    if leader.role == "primary" or said.timeline != leader.timeline:
        return Seen.NO
    last = max((at for at in (leader.replayed, leader.received) if at is not None), default=None)
    return seen(None if last is None else said.replayed >= last)
