"""Builds each database service's ClusterState from one poll. Whatever cannot be determined is UNKNOWN."""

from collections import Counter
from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field
from itertools import chain

from dr_drills.failover.hosts.interfaces import FenceStatusBySite
from dr_drills.failover.observe.evidence import OffProofKind, StepEvidence
from dr_drills.failover.observe.keys import PatroniKeys
from dr_drills.failover.observe.nodes import WalPositions, build_node_view, find_leader_status
from dr_drills.failover.observe.services import DatabaseTopology, PatroniCluster, find_databases
from dr_drills.failover.observe.wal_copies import describe_wal_copies
from govcloud.parallel import Unknown
from health.probes.etcd import EtcdReading, read_etcd
from health.probes.exporter import HostReading, read_host
from health.probes.patroni import PatroniReading, read_patroni
from health.probes.proxy import ProxyReading, read_proxy
from health.readings import Readings
from inventories.components import Component
from inventories.fleet import Fleet, Host
from playbooks.host.database.patroni_leadership import is_reverted, is_successor
from topology.planning.cluster_state import (
    NO_SITE,
    UNKNOWN_SITE,
    ClusterSide,
    ClusterState,
    EtcdMemberState,
    NodeRole,
    ObservedNode,
    ObservedSite,
    Tristate,
    to_tristate,
)


def build_unfenced_status(fleet: Fleet) -> FenceStatusBySite:
    """Return the fence status of a cloud whose firewalls govcloud cannot control: no site is fenced."""
    return {site: {"": False} for site in fleet.sites}


@dataclass(frozen=True)
class PollSnapshot:
    """The raw results of polling Patroni, etcd, the proxies and the firewalls once.

    `keys` holds Patroni's etcd keys by Patroni scope; `records` holds the same keys as read from etcd members without a
    quorum. `fences` is None if the firewalls could not be read. `evidence` (facts from earlier plan steps) and `before`
    (the previous WAL positions) are by service.
    """

    readings: Readings
    keys: Mapping[str, PatroniKeys | Unknown] = field(default_factory=dict)
    fences: FenceStatusBySite | None = None
    evidence: Mapping[str, StepEvidence] = field(default_factory=dict)
    before: Mapping[str, WalPositions] = field(default_factory=dict)
    records: Mapping[str, PatroniKeys | Unknown] = field(default_factory=dict)


def build_cluster_states(fleet: Fleet, snapshot: PollSnapshot) -> dict[str, ClusterState]:
    """Return the cluster state of each database service, by name, derived from one poll."""
    return {name: build_cluster_state(fleet, database, snapshot) for name, database in find_databases(fleet).items()}


def build_cluster_state(fleet: Fleet, database: DatabaseTopology, snapshot: PollSnapshot) -> ClusterState:
    """Derive one database service's state (roles, leader lease, etcd quorum, fences, proxy route) from one poll."""
    evidence = snapshot.evidence.get(database.name, StepEvidence())
    sites = {site: _build_site_view(fleet, database, site, snapshot, evidence) for site in fleet.sites}
    nodes = {site: _build_node(database, site, sites[site], snapshot) for site in fleet.sites}
    city = _keys_or_none(snapshot.keys.get(database.city.scope))
    holder = _find_lease_holder(database, city)
    record = city or _keys_or_none(snapshot.records.get(database.city.scope))
    follows = {
        side: _is_standby_cluster(cluster, snapshot) for side, cluster in _get_clusters_by_side(database).items()
    }
    promoted_dr = database.dr if follows[ClusterSide.DR] is Tristate.NO else None
    serving = _keys_or_none(snapshot.keys.get(promoted_dr.scope)) if promoted_dr else record
    return ClusterState(
        sites=sites,
        nodes=nodes,
        city=database.city_sites,
        dr=database.dr_site,
        holder=holder,
        copies=_find_sync_sites(database, record, has_leader=holder not in {NO_SITE, UNKNOWN_SITE}),
        quorum=_has_quorum(database.city, city, snapshot.readings),
        members={
            site: _classify_etcd_members(database.city, site, city, snapshot.readings, evidence) for site in fleet.sites
        },
        forced=_find_forced_site(database, city),
        one_store=_is_single_etcd_cluster(database.city, snapshot.readings),
        follows=follows,
        forked=_has_forked(follows, evidence),
        saved=to_tristate(True if Tristate.YES in follows.values() or evidence.saved is not None else None),
        lost_saved=to_tristate(None if evidence.saved is None else True),
        prepared=evidence.prepared,
        route=_find_routed_side(fleet, database, sites, nodes, snapshot.readings),
        writes=_is_write_verified(database, nodes, snapshot, evidence),
        holder_host=server.name if city and (server := database.find_member(city.leader)) else "",
        outdated=_find_outdated_sites(database, city, snapshot.readings),
        data_copies=describe_wal_copies(database, snapshot.readings.of(read_patroni), record),
        needs_partner=serving is not None and serving.needs_partner,
        has_city_waiver=record is not None and record.has_waiver,
    )


def _get_clusters_by_side(database: DatabaseTopology) -> dict[ClusterSide, PatroniCluster | None]:
    return {ClusterSide.CITY: database.city, ClusterSide.DR: database.dr}


def _keys_or_none(results: PatroniKeys | Unknown | None) -> PatroniKeys | None:
    return results if isinstance(results, PatroniKeys) else None


def _build_site_view(
    fleet: Fleet, database: DatabaseTopology, site: str, snapshot: PollSnapshot, evidence: StepEvidence
) -> ObservedSite:
    return ObservedSite(
        is_site_reachable(fleet, site, snapshot.readings),
        is_site_fenced(site, snapshot.fences),
        _is_proven_off(database, site, snapshot, evidence),
    )


def is_site_reachable(fleet: Fleet, site: str, readings: Readings) -> Tristate:
    """Return whether any host of a site responds. A refused connection is inconclusive: a firewall may send it."""
    hosts = [server.name for server in fleet.hosts if server.site == site]
    results = [part[host] for part in readings.responses.values() for host in hosts if host in part]
    if any(not isinstance(status, Unknown) for status in results):
        return Tristate.YES
    return to_tristate(
        None if not results or any(isinstance(status, Unknown) and status.is_refused for status in results) else False
    )


def is_site_fenced(site: str, fences: FenceStatusBySite | None) -> Tristate:
    blocking = {} if fences is None else fences.get(site, {})
    answers = set(blocking.values())
    return to_tristate(answers.pop() if len(answers) == 1 else None)


def _is_proven_off(database: DatabaseTopology, site: str, snapshot: PollSnapshot, evidence: StepEvidence) -> Tristate:
    """Return whether a site's databases are proven to be stopped.

    Proof from the power state or from an attestation no longer counts once one of the site's database hosts responds.
    """
    hosts = [server.name for server in database.list_hosts_at(site)]
    if any(isinstance(snapshot.readings.of(read_patroni).get(host), PatroniReading) for host in hosts):
        return Tristate.NO
    proof = evidence.off.get(site)
    if proof is None:
        return Tristate.UNKNOWN
    runs = any(isinstance(snapshot.readings.of(read_host).get(host), HostReading) for host in hosts)
    return to_tristate(None if runs and proof.kind is not OffProofKind.HOST else True)


def _build_node(database: DatabaseTopology, site: str, view: ObservedSite, snapshot: PollSnapshot) -> ObservedNode:
    if view.off is Tristate.YES:
        return ObservedNode(NodeRole.STOPPED, Tristate.NO, Tristate.UNKNOWN)
    return build_node_view(database, site, snapshot.readings.of(read_patroni), snapshot.before.get(database.name, {}))


def _find_lease_holder(database: DatabaseTopology, city: PatroniKeys | None) -> str:
    if city is None:
        return UNKNOWN_SITE
    if city.leader == NO_SITE:
        return NO_SITE
    server = database.find_member(city.leader)
    return server.site if server else UNKNOWN_SITE


def _find_sync_sites(
    database: DatabaseTopology, city: PatroniKeys | None, *, has_leader: bool
) -> frozenset[str] | None:
    """Return the sites that have every acknowledged write, by Patroni's `sync` key; None if it could not be read.

    The set is empty if an earlier leader wrote the key. While there is no known leader, the set includes the site of
    the former primary that wrote the key, because that server has every write.
    """
    if city is None:
        return None
    leader, names = city.sync_state
    if city.leader not in {NO_SITE, leader}:
        return frozenset()
    having = names if has_leader else names | {leader}
    return frozenset(server.site for name in having if (server := database.find_member(name)))


def _find_outdated_sites(database: DatabaseTopology, city: PatroniKeys | None, readings: Readings) -> frozenset[str]:
    """Return the active sites at which the hosts' leader guard lets no server take the vacant lease."""
    if city is None or city.leader != NO_SITE or city.is_standby_cluster:
        return frozenset()
    leader, standbys = city.sync_state
    newest = (city.get_json("promotion") or {}).get("timeline") or 0
    values = {name: entry.text for name, entry in city.entries.items()}

    def is_outdated(server: Host) -> bool:
        name = server.patroni.name
        if is_reverted(values, name):
            return True
        if leader:
            return name not in {leader, *standbys} and not is_successor(values, name)
        status = readings.of(read_patroni).get(server.name)
        return isinstance(status, PatroniReading) and status.timeline is not None and status.timeline < newest

    return frozenset(site for site in database.city_sites if all(map(is_outdated, database.list_hosts_at(site))))


def _has_quorum(cluster: PatroniCluster, keys: PatroniKeys | None, readings: Readings) -> Tristate:
    """Return whether etcd has quorum: YES if a read succeeded, NO if a majority of members report no leader."""
    if keys is not None:
        return Tristate.YES
    lost = sum(not status.leader for status in _list_etcd_statuses(cluster, readings))
    return to_tristate(False if lost * 2 > len(cluster.etcd_hosts) else None)


def _list_etcd_statuses(cluster: PatroniCluster, readings: Readings) -> list[EtcdReading]:
    """Return the status of each of the cluster's etcd members that responded."""
    results = (readings.of(read_etcd).get(server.name) for server in cluster.etcd_hosts)
    return [status for status in results if isinstance(status, EtcdReading)]


def _classify_etcd_members(
    cluster: PatroniCluster, site: str, keys: PatroniKeys | None, readings: Readings, evidence: StepEvidence
) -> EtcdMemberState:
    """Return the state of a site's etcd members. One that responds but is not in the current cluster is OLD."""
    servers = [server for server in cluster.etcd_hosts if server.site == site]
    answer = [isinstance(readings.of(read_etcd).get(server.name), EtcdReading) for server in servers]
    if keys is None:
        return EtcdMemberState.UNKNOWN if servers else EtcdMemberState.IN
    belong = [server.etcd.name in keys.members for server in servers]
    if any(responds and not is_member for responds, is_member in zip(answer, belong, strict=True)):
        return EtcdMemberState.OLD
    if all(responds and is_member for responds, is_member in zip(answer, belong, strict=True)):
        return EtcdMemberState.IN
    return EtcdMemberState.WIPED if site in evidence.wiped and not any(belong) else EtcdMemberState.UNKNOWN


def _find_forced_site(database: DatabaseTopology, keys: PatroniKeys | None) -> str:
    """Return the site at which etcd was restarted with force-new-cluster, or NO_SITE.

    The site is inferred from declared members that are missing from the etcd cluster, so any operator machine can
    detect it until all members have rejoined.
    """
    if keys is None or all(server.etcd.name in keys.members for server in database.city.etcd_hosts):
        return NO_SITE
    inside = {server.site for server in database.city.etcd_hosts if server.etcd.name in keys.members}
    return inside.pop() if len(inside) == 1 else _find_lease_holder(database, keys)


def _is_single_etcd_cluster(cluster: PatroniCluster, readings: Readings) -> Tristate:
    """Return whether all etcd members belong to one cluster, that is, no second cluster has been forced.

    The answer is NO if only a minority follows some leader. It is UNKNOWN if a member does not respond, because that
    member could be running a second cluster.
    """
    statuses, members = _list_etcd_statuses(cluster, readings), len(cluster.etcd_hosts)
    followers = Counter(status.leader for status in statuses if status.leader)
    if any(count * 2 <= members for count in followers.values()):
        return Tristate.NO
    return to_tristate(True if len(statuses) == members > 0 else None)


def _is_standby_cluster(cluster: PatroniCluster | None, snapshot: PollSnapshot) -> Tristate:
    keys = _keys_or_none(snapshot.keys.get(cluster.scope)) if cluster else None
    return to_tristate(keys.is_standby_cluster if keys else None)


def _has_forked(follows: Mapping[ClusterSide, Tristate], evidence: StepEvidence) -> Tristate:
    """Return whether the timelines have diverged: NO if either cluster is a standby, else the comparison's result."""
    if Tristate.YES in follows.values():
        return Tristate.NO
    return to_tristate(evidence.forked)


def _find_routed_side(
    fleet: Fleet,
    database: DatabaseTopology,
    sites: Mapping[str, ObservedSite],
    nodes: Mapping[str, ObservedNode],
    readings: Readings,
) -> ClusterSide | None:
    """Return the cluster to which the proxies route writes; None if they disagree or one has no backend.

    Proxies at fenced sites are ignored: they cannot reach the other sites, whatever their route is. The clients of
    a service without proxies find the primary themselves, so its route follows the primary.
    """
    if not any(database.name in host.proxy.services for host in fleet.running(Component.PROXY)):
        is_at_dr = database.dr is not None and nodes[database.dr_site].role is NodeRole.PRIMARY
        return ClusterSide.DR if is_at_dr else ClusterSide.CITY
    out = {server.name for server in fleet.hosts if sites[server.site].fenced is Tristate.YES}
    results = [
        status
        for host, status in readings.of(read_proxy).items()
        if isinstance(status, ProxyReading) and host not in out
    ]
    backends = [
        reading.backends[backend_name]
        for reading in results
        if (backend_name := f"{database.name}-write") in reading.backends
    ]
    sides = {_find_side(database, server) for server in chain.from_iterable(backends)}
    return sides.pop() if len(sides) == 1 and all(backends) else None


def _find_side(database: DatabaseTopology, server: str) -> ClusterSide | None:
    place = database.find_member(server)
    return None if place is None else ClusterSide.CITY if place in database.city.servers else ClusterSide.DR


def _is_write_verified(
    database: DatabaseTopology, nodes: Mapping[str, ObservedNode], snapshot: PollSnapshot, evidence: StepEvidence
) -> Tristate:
    """Return whether a test write was acknowledged by the current primary on its current timeline."""
    if evidence.wrote is None or nodes[evidence.wrote.site].role is not NodeRole.PRIMARY:
        return Tristate.UNKNOWN
    timelines = _list_primary_timelines(database.clusters, snapshot)
    return to_tristate(True if evidence.wrote.timeline in timelines else None)


def _list_primary_timelines(clusters: Iterable[PatroniCluster], snapshot: PollSnapshot) -> frozenset[int | None]:
    leaders = (find_leader_status(cluster, snapshot.readings.of(read_patroni)) for cluster in clusters)
    return frozenset(leader.timeline for leader in leaders if leader and leader.role == "primary")
