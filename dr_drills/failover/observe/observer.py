"""Polls the state of a cloud's database services and combines it with facts that failover steps have established."""

import time
from collections.abc import Callable, Mapping
from functools import partial
from typing import Any

from dr_drills.failover.hosts.interfaces import SiteFencer
from dr_drills.failover.observe.cluster_state import PollSnapshot, build_cluster_states, build_unfenced_status
from dr_drills.failover.observe.engines import GROUP_OBSERVERS
from dr_drills.failover.observe.evidence import StepEvidence
from dr_drills.failover.observe.keys import PatroniKeys, read_from_all_members
from dr_drills.failover.observe.nodes import WalPositions, collect_wal_positions
from dr_drills.failover.observe.services import PatroniCluster, find_databases
from govcloud.adaptive_poller import AdaptivePoller
from govcloud.parallel import Unknown, call_parallel
from govcloud.polling import poll
from health.probes.credentials import ProbeCredentials
from health.probes.etcd import read_etcd
from health.probes.exporter import read_host
from health.probes.http_client import ProbeClient
from health.probes.patroni import read_patroni
from health.probes.proxy import read_proxy
from health.probing import probe_fleet
from health.readings import Readings
from inventories.components import DATABASE_COMPONENTS, GROUP_COMPONENTS, Component
from inventories.fleet import Fleet
from topology.planning.cluster_state import ClusterSide, ClusterState, NodeRole, Tristate

POLLED_COMPONENTS = (*DATABASE_COMPONENTS, Component.ETCD, Component.PROXY)
"""Only these components affect a database's state, so only their hosts are polled."""
READERS = (read_patroni, read_etcd, read_proxy, read_host)
POLL_TIMEOUT_S = 1.5
"""Timeout for one poll of the database hosts. Only the first poll waits this long for an unreachable site."""
EXTENDED_POLL_TIMEOUT_S, EXTEND_AFTER_S = 6.0, 3.0
"""Once a primary has not been seen for EXTEND_AFTER_S, a poll waits up to this long for hosts that respond slowly.

Otherwise no plan could proceed while the hosts are overloaded. A normal failover ends before the timeout is extended.
"""
CALL_TIMEOUT_FRACTION = 0.9
"""The fraction of the poll timeout that one call gets, so that it fails with its own error before the poll ends."""
TIMEOUT_MARGIN_S = 1.0
MAX_STATE_AGE_S = 0.3
SETTLE_TIMEOUT_S, SETTLE_INTERVAL_S = 8.0, 0.3


class ClusterObserver:
    """Polls Patroni, etcd, the proxies and the firewalls, and derives the state of each database service.

    `evidence` holds the facts that failover steps have established, by service. `seconds` limits one poll.
    """

    def __init__(
        self,
        fleet: Fleet,
        keys: ProbeCredentials,
        fencer: SiteFencer | None = None,
        evidence: dict[str, StepEvidence] | None = None,
        seconds: float = POLL_TIMEOUT_S,
    ) -> None:
        self.fleet = Fleet(fleet.running(*POLLED_COMPONENTS))
        self.databases = find_databases(self.fleet)
        self._groups = self.fleet.group_by_service(*GROUP_COMPONENTS)
        self._engines = {name: GROUP_OBSERVERS[hosts[0].kind] for name, hosts in self._groups.items()}
        self._readers = {*READERS, *(engine.read_member for engine in self._engines.values())}
        self.fencer, self.seconds = fencer, seconds
        self.evidence = {} if evidence is None else evidence
        self._extended_s = max(seconds, EXTENDED_POLL_TIMEOUT_S)
        # A slow call may outlast its poll. Its late response shows that the host is worth waiting for.
        self._client = ProbeClient(keys, self._extended_s * CALL_TIMEOUT_FRACTION, seconds * CALL_TIMEOUT_FRACTION)
        self._primary_missing_since_s: float | None = None
        self.is_site_unreachable: Callable[[str], bool] = lambda _: False
        """Returns whether all site observers find a site unreachable; its hosts are then not waited for."""
        self._sites = {name: host.site for host in self.fleet.hosts for name in (host.name, host.address)}
        # A host that responded last time gets the full timeout, so that a busy primary is not taken for unreachable.
        self._hosts, self._stores, self._members = (
            AdaptivePoller(seconds, self._is_target_unreachable) for _ in range(3)
        )
        self._database_hosts = {host.name for host in self.fleet.running(Component.PATRONI)}
        self._serving: set[str] = set()
        self._before: dict[str, WalPositions] = {}
        self._last: dict[str, ClusterState] = {}
        self._polled_s = -MAX_STATE_AGE_S
        self._without_quorum: tuple[PatroniCluster, ...] = ()
        """Clusters whose etcd did not respond in the last poll; their members are also read without a quorum."""

    def observe_all(self) -> dict[str, ClusterState]:
        """Poll and return the current state of each database service, within about `seconds`."""
        began_s, missing_s = time.monotonic(), self._primary_missing_since_s
        is_extended = missing_s is not None and began_s - missing_s > EXTEND_AFTER_S
        self._last = self._derive_states(self._poll_sources(self._extended_s if is_extended else self.seconds))
        self._polled_s = time.monotonic()
        if not all(map(_has_known_primary, self._last.values())):
            self._primary_missing_since_s = self._polled_s if missing_s is None else missing_s
        elif self._polled_s - began_s < self.seconds:  # The normal timeout would have been enough.
            self._primary_missing_since_s = None
        return self._last

    def observe_until_settled(self) -> dict[str, ClusterState]:
        """Poll until every database is seen to replicate, or for SETTLE_TIMEOUT_S, and return the last states.

        One poll is too few to plan from. A busy host may miss it, and while clients write, a standby counts as
        streaming only after a second poll has shown its progress.
        """
        for _ in poll(SETTLE_TIMEOUT_S, SETTLE_INTERVAL_S):
            if all(map(_is_settled, self.observe_all().values())):
                break
        return self._last

    def observe_unless_fresh(self) -> dict[str, ClusterState]:
        """Return each database service's state, reusing the last poll if it is less than MAX_STATE_AGE_S old."""
        return self._last if time.monotonic() < self._polled_s + MAX_STATE_AGE_S else self.observe_all()

    def observe_service(self, service: str) -> ClusterState:
        """Poll and return the current state of one service."""
        return self.observe_all()[service]

    def _is_target_unreachable(self, key: tuple[Any, Any]) -> bool:
        """Return whether a call's target, a host name or an address, is at a site that is known to be unreachable."""
        target = key[1] if isinstance(key[1], str) else key[1][0]
        return target in self._sites and self.is_site_unreachable(self._sites[target])

    def _poll_hosts(self, calls: Mapping[Any, Callable[[], Any]], seconds: float) -> dict[Any, Any]:
        """Poll the hosts' services, and read node metrics only from hosts where no service responded last time.

        The metrics are expensive to read and only show that the host is up.
        """
        wanted = {key: call for key, call in calls.items() if key[0] is not read_host or key[1] not in self._serving}
        results = self._hosts(wanted, seconds)
        self._serving = {
            key[1] for key, result in results.items() if self._proves_liveness(*key) and not isinstance(result, Unknown)
        }
        return results

    def _proves_liveness(self, reader: object, host: str) -> bool:
        """Return whether a response to this probe shows that the host is up, so its node metrics need not be read.

        On a database host only Patroni's response counts, because a power-off proof is checked against both Patroni and
        the node metrics.
        """
        return reader is read_patroni if host in self._database_hosts else reader is not read_host

    def _poll_sources(self, seconds: float) -> Mapping[str, Any]:
        clusters = tuple(cluster for database in self.databases.values() for cluster in database.clusters)
        calls: dict[str, Callable[[], Any]] = {
            "readings": partial(probe_fleet, self.fleet, self._client, seconds, self._poll_hosts, self._readers),
            "keys": partial(
                read_from_all_members,
                self._client,
                clusters,
                seconds,
                self._stores,
                self._list_trusted_addresses(),
            ),
        }
        if self._without_quorum:
            target = partial(read_from_all_members, self._client, self._without_quorum, seconds, self._members)
            calls["records"] = partial(target, serializable=True)
        if self.fencer:
            calls["fences"] = self.fencer.read_fences
        return call_parallel(calls, seconds + TIMEOUT_MARGIN_S)

    def _list_trusted_addresses(self) -> frozenset[str]:
        """Return the addresses of etcd members forced into a new cluster. Only that cluster is trusted."""
        forced = {name: evidence.forced for name, evidence in self.evidence.items()}
        return frozenset(
            host.etcd.address
            for name, database in self.databases.items()
            for host in database.city.etcd_hosts
            if host.site == forced.get(name)
        )

    def _derive_states(self, results: Mapping[str, Any]) -> dict[str, ClusterState]:
        readings = results["readings"] if isinstance(results["readings"], Readings) else Readings()
        keys = {} if isinstance(results["keys"], Unknown) else results["keys"]
        records = results.get("records", {})
        records = {} if isinstance(records, Unknown) else records
        self._without_quorum = tuple(
            database.city
            for database in self.databases.values()
            if not isinstance(keys.get(database.city.scope), PatroniKeys)
        )
        fences = results["fences"] if self.fencer else build_unfenced_status(self.fleet)
        fences = None if isinstance(fences, Unknown) else fences
        snapshot = PollSnapshot(readings, keys, fences, dict(self.evidence), self._before, records)
        states = build_cluster_states(self.fleet, snapshot)
        for name, hosts in self._groups.items():
            states[name] = self._engines[name].build_group_state(self.fleet, hosts, snapshot)
        self._before = {
            name: collect_wal_positions(database, readings.of(read_patroni))
            for name, database in self.databases.items()
        }
        return states


def _has_known_primary(state: ClusterState) -> bool:
    """Return whether the holder of the lease was seen to run as the primary."""
    return state.holder in state.nodes and state.nodes[state.holder].role is NodeRole.PRIMARY


def _is_settled(state: ClusterState) -> bool:
    """Return whether a poll has shown everything that a healthy database service can show."""
    answers = (state.quorum, state.one_store, *(site.fenced for site in state.sites.values()))
    return (
        Tristate.UNKNOWN not in answers
        and state.route is not None
        and all(state.nodes[site].streaming is Tristate.YES for site in state.database_sites)
        and not (state.dr and Tristate.UNKNOWN in map(state.following, ClusterSide))
    )
