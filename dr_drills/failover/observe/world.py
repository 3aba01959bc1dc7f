"""Builds each database service's ClusterState from one poll. Whatever cannot be determined is UNKNOWN."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field
from itertools import chain

from dr_drills.failover.hosts.borders import Fences
from dr_drills.failover.observe.evidence import Evidence, ProofKind
from dr_drills.failover.observe.keys import StoreKeys
from dr_drills.failover.observe.nodes import Written, leader_of, node_view
from dr_drills.failover.observe.services import Cluster, Database, databases
from govcloud.parallel import Unknown
from health.probes.etcd import EtcdReading, read_etcd
from health.probes.exporter import HostReading, read_host
from health.probes.fleet import Fleet
from health.probes.patroni import PatroniReading, read_patroni
from health.probes.proxy import ProxyReading, read_proxy
from health.status.readings import Readings
from topology.planning.world import (
    NOBODY,
    WHO_KNOWS,
    Member,
    NodeView,
    Role,
    Seen,
    Side,
    SiteView,
    World,
    seen,
)


def unfenceable(fleet: Fleet) -> Fences:
    """Return the fence status of a cloud whose firewalls govcloud cannot control: no site is fenced."""
    return {site: {"": False} for site in fleet.sites}


@dataclass(frozen=True)
class Sight:
    """The raw results of one poll.

    `keys` and `records` are by scope; `records` are read from etcd members that have no quorum. `fences` is None if the
    firewalls could not be read. `evidence` and `before` (the previous WAL positions) are by service.
    """

    readings: Readings
    keys: Mapping[str, StoreKeys | Unknown] = field(default_factory=dict)
    fences: Fences | None = None
    evidence: Mapping[str, Evidence] = field(default_factory=dict)
    before: Mapping[str, Written] = field(default_factory=dict)
    records: Mapping[str, StoreKeys | Unknown] = field(default_factory=dict)


def worlds(fleet: Fleet, sight: Sight) -> dict[str, World]:
    """Return the state of each database service."""
    return {name: world_of(fleet, database, sight) for name, database in databases(fleet).items()}


def world_of(fleet: Fleet, database: Database, sight: Sight) -> World:
    """Return the state of one database service."""
    evidence = sight.evidence.get(database.name, Evidence())
    sites = {site: _site(fleet, database, site, sight, evidence) for site in fleet.sites}
    nodes = {site: _node(database, site, sites[site], sight) for site in fleet.sites}
    city = _known(sight.keys.get(database.city.scope))
    holder = _holder(database, city)
    record = city or _known(sight.records.get(database.city.scope))
    follows = {side: _follows(cluster, sight) for side, cluster in _sides(database).items()}
    return World(
        sites=sites,
        nodes=nodes,
        city=database.city_sites,
        dr=database.dr_site,
        holder=holder,
        copies=_copies(database, record, led=holder not in {NOBODY, WHO_KNOWS}),
        quorum=_quorum(database.city, city, sight.readings),
        members={site: _member(database.city, site, city, sight.readings, evidence) for site in fleet.sites},
        forced=_forced(database, city),
        one_store=_one_store(database.city, sight.readings),
        follows=follows,
        forked=_forked(follows, evidence),
        saved=seen(True if Seen.YES in follows.values() or evidence.saved is not None else None),
        prepared=evidence.prepared,
        route=_route(fleet, database, sites, sight.readings),
        writes=_writes(database, nodes, sight, evidence),
    )


def _sides(database: Database) -> dict[Side, Cluster | None]:
    return {Side.CITY: database.city, Side.DR: database.dr}


def _known(told: StoreKeys | Unknown | None) -> StoreKeys | None:
    return told if isinstance(told, StoreKeys) else None


def _site(fleet: Fleet, database: Database, site: str, sight: Sight, evidence: Evidence) -> SiteView:
    return SiteView(
        _reached(fleet, site, sight.readings), _fenced(site, sight.fences), _off(database, site, sight, evidence)
    )


def _reached(fleet: Fleet, site: str, readings: Readings) -> Seen:
    """Return whether any host of a site responds. A refused connection is inconclusive: a firewall may send it."""
    hosts = [place.host for place in fleet.places if place.site == site]
    told = [part[host] for part in readings.told.values() for host in hosts if host in part]
    if any(not isinstance(said, Unknown) for said in told):
        return Seen.YES
    return seen(None if not told or any(isinstance(said, Unknown) and said.shut for said in told) else False)


def _fenced(site: str, fences: Fences | None) -> Seen:
    refusing = {} if fences is None else fences.get(site, {})
    answers = set(refusing.values())
    return seen(answers.pop() if len(answers) == 1 else None)


def _off(database: Database, site: str, sight: Sight, evidence: Evidence) -> Seen:
    """Return whether a site's databases are proven off. A power-off proof is void once a server is running again."""
    hosts = [place.host for place in database.at(site)]
    if any(isinstance(sight.readings.of(read_patroni).get(host), PatroniReading) for host in hosts):
        return Seen.NO
    proof = evidence.off.get(site)
    if proof is None:
        return Seen.UNKNOWN
    runs = any(isinstance(sight.readings.of(read_host).get(host), HostReading) for host in hosts)
    return seen(None if runs and proof.kind is not ProofKind.HOST else True)


def _node(database: Database, site: str, view: SiteView, sight: Sight) -> NodeView:
    if view.off is Seen.YES:
        return NodeView(Role.STOPPED, Seen.NO, Seen.UNKNOWN)
    return node_view(database, site, sight.readings.of(read_patroni), sight.before.get(database.name, {}))


def _holder(database: Database, city: StoreKeys | None) -> str:
    if city is None:
        return WHO_KNOWS
    if city.leader == NOBODY:
        return NOBODY
    place = database.named(city.leader)
    return place.site if place else WHO_KNOWS


def _copies(database: Database, city: StoreKeys | None, *, led: bool) -> frozenset[str] | None:
    """Return the sites that have every acknowledged write. A `sync` key written by an earlier leader gives none.

    While there is no known leader, the result includes the former primary that wrote the key, as it has every write.
    """
    if city is None:
        return None
    leader, names = city.promised
    if city.leader not in {NOBODY, leader}:
        return frozenset()
    having = names if led else names | {leader}
    return frozenset(place.site for name in having if (place := database.named(name)))


def _quorum(cluster: Cluster, keys: StoreKeys | None, readings: Readings) -> Seen:
    """Return whether etcd has quorum: YES if a read succeeded, NO if a majority of members report no leader."""
    if keys is not None:
        return Seen.YES
    lost = sum(not said.leader for said in _heard(cluster, readings))
    return seen(False if lost * 2 > len(cluster.members) else None)


def _heard(cluster: Cluster, readings: Readings) -> list[EtcdReading]:
    """Return the status of each of the cluster's etcd members that responded."""
    told = (readings.of(read_etcd).get(place.host) for place in cluster.members)
    return [said for said in told if isinstance(said, EtcdReading)]


def _member(cluster: Cluster, site: str, keys: StoreKeys | None, readings: Readings, evidence: Evidence) -> Member:
    """Return the state of a site's etcd members. One that responds but is not in the current cluster is OLD."""
    places = [place for place in cluster.members if place.site == site]
    answer = [isinstance(readings.of(read_etcd).get(place.host), EtcdReading) for place in places]
    if keys is None:
        return Member.UNKNOWN if places else Member.IN
    belong = [place.own["etcd_name"] in keys.members for place in places]
    if any(there and not mine for there, mine in zip(answer, belong, strict=True)):
        return Member.OLD
    if all(there and mine for there, mine in zip(answer, belong, strict=True)):
        return Member.IN
    return Member.WIPED if site in evidence.wiped and not any(belong) else Member.UNKNOWN


def _forced(database: Database, keys: StoreKeys | None) -> str:
    """Return the site where a new etcd cluster was forced, or NOBODY.

    This is inferred from declared members missing from the cluster, so any controller sees it until all have rejoined.
    """
    if keys is None or all(place.own["etcd_name"] in keys.members for place in database.city.members):
        return NOBODY
    inside = {place.site for place in database.city.members if place.own["etcd_name"] in keys.members}
    return inside.pop() if len(inside) == 1 else _holder(database, keys)


def _one_store(cluster: Cluster, readings: Readings) -> Seen:
    """Return whether there is only one etcd cluster.

    A leader that only a minority follows means a forced second cluster. An unresponsive member could be one.
    """
    heard, members = _heard(cluster, readings), len(cluster.members)
    led = Counter(said.leader for said in heard if said.leader)
    if any(count * 2 <= members for count in led.values()):
        return Seen.NO
    return seen(True if len(heard) == members > 0 else None)


def _follows(cluster: Cluster | None, sight: Sight) -> Seen:
    keys = _known(sight.keys.get(cluster.scope)) if cluster else None
    return seen(keys.follows if keys else None)


def _forked(follows: Mapping[Side, Seen], evidence: Evidence) -> Seen:
    """Return whether the timelines have diverged: NO if either cluster is a standby, else the comparison's result."""
    if Seen.YES in follows.values():
        return Seen.NO
    return seen(evidence.forked)


def _route(fleet: Fleet, database: Database, sites: Mapping[str, SiteView], readings: Readings) -> Side | None:
    """Return the cluster to which the proxies route writes; None if they disagree or one has no backend.

    Proxies at fenced sites are ignored: they cannot reach the other sites, whatever their route is.
    """
    out = {place.host for place in fleet.places if sites[place.site].fenced is Seen.YES}
    told = [
        said for host, said in readings.of(read_proxy).items() if isinstance(said, ProxyReading) and host not in out
    ]
    ways = [reading.ways[way] for reading in told if (way := f"{database.name}-write") in reading.ways]
    sides = {_side(database, server) for server in chain.from_iterable(ways)}
    return sides.pop() if len(sides) == 1 and all(ways) else None


def _side(database: Database, server: str) -> Side | None:
    place = database.named(server)
    return None if place is None else Side.CITY if place in database.city.places else Side.DR


def _writes(database: Database, nodes: Mapping[str, NodeView], sight: Sight, evidence: Evidence) -> Seen:
    """Return whether a test write was acknowledged by the current primary on its current timeline."""
    if evidence.wrote is None or nodes[evidence.wrote.site].role is not Role.PRIMARY:
        return Seen.UNKNOWN
    timelines = _timelines(database.clusters, sight)
    return seen(True if evidence.wrote.timeline in timelines else None)


def _timelines(clusters: Iterable[Cluster], sight: Sight) -> frozenset[int | None]:
    leaders = (leader_of(cluster, sight.readings.of(read_patroni)) for cluster in clusters)
    return frozenset(leader.timeline for leader in leaders if leader and leader.role == "primary")
