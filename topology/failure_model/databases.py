"""Models how a Patroni cluster reacts to failures by itself, based on measurements (docs/concepts/postgresql.md)."""

from collections.abc import Iterable, Iterator
from typing import NamedTuple

from topology.failure_model.failure_state import EtcdModel, FailureState, Placement, ServerSlot

DatabaseNode = tuple[str, int]
"""A server, as its site and zero-based index. Single-host failures hit the lowest indexes first."""
MAX_MODELLED_SERVERS = 4
"""Servers modelled per site: two that fail, a primary and a standby. More would not change any outcome."""


class DatabaseModel(NamedTuple):
    """The failure model of a PostgreSQL service: its servers at active sites and DR sites, and its etcd cluster.

    `sync`: a commit waits for one standby in the city. `strict`: it always waits for a second site, which is the DR
    site while no other active one is left.
    `lease_s` is the TTL of the primary's leader lease.

    `group_kind` is set instead for a kind whose servers elect the primary among themselves, such as MySQL. `store`
    then lists those servers, and a state's `complete` those that are still in the group.
    """

    city: Placement
    dr: Placement
    store: EtcdModel
    sync: bool
    strict: bool
    lease_s: int
    group_kind: str = ""

    @property
    def nodes(self) -> tuple[DatabaseNode, ...]:
        return tuple((site, number) for site, count in self.city for number in range(min(count, MAX_MODELLED_SERVERS)))

    def list_promotable_dr_sites(self, failures: FailureState) -> tuple[str, ...]:
        """Return the DR sites whose cluster can still be promoted, because its own etcd has a quorum."""
        return tuple(
            site
            for site, count in self.dr
            if 2 * failures.count_up(ServerSlot("database", site), count_etcd_voters(count)) > count_etcd_voters(count)
        )


class DatabaseModelState(NamedTuple):
    """One possible state of a modelled database cluster.

    Attributes:
        etcd_leader: The site of the etcd leader.
        leader: The primary, or the last primary if `has_primary` is false.
        sync_standby: The synchronous standby.
        complete: The nodes that have every acknowledged write.
        took_over: A standby has been promoted.
        waited: Commits had to wait for a failed synchronous standby.
        stuck: Commits block because no synchronous standby is available.
        unmeasured: The behaviour in this state has not been measured.
    """

    etcd_leader: str
    leader: DatabaseNode
    sync_standby: DatabaseNode | None = None
    complete: frozenset[DatabaseNode] = frozenset()
    has_primary: bool = True
    took_over: bool = False
    waited: bool = False
    stuck: bool = False
    unmeasured: bool = False


def count_etcd_voters(servers: int) -> int:
    """Return how many of a DR site's database servers are etcd members: `servers`, rounded down to an odd number."""
    return servers if servers % 2 else max(servers - 1, 0)


def list_healthy_states(database: DatabaseModel, failures: FailureState) -> frozenset[DatabaseModelState]:
    """Return the possible states without failures: every choice of primary and synchronous standby."""
    if database.group_kind:
        members = frozenset((site, 0) for site, _ in database.store.members)
        return frozenset(DatabaseModelState(node[0], node, complete=members) for node in database.nodes)
    found: set[DatabaseModelState] = set()
    for console in database.store.list_leader_sites(failures):
        connected = database.store.list_connected_sites(failures, console)
        for node in database.nodes:
            if node[0] in connected:
                states = _choose_sync_standby(database, DatabaseModelState(console, node), database.nodes, failures)
                found |= {state._replace(waited=False) for state in states}
    return frozenset(found)


def predict_states_after_failures(
    database: DatabaseModel, states: Iterable[DatabaseModelState], failures: FailureState
) -> frozenset[DatabaseModelState]:
    """Return the states that a Patroni cluster can reach after `failures` through automatic failover alone."""
    return frozenset(after for state in states for after in _predict_next_states(database, state, failures))


def _predict_next_states(
    database: DatabaseModel, state: DatabaseModelState, failures: FailureState
) -> Iterator[DatabaseModelState]:
    if not state.has_primary or state.unmeasured:
        yield state
        return
    if database.group_kind:
        yield _elect_in_group(database, state, failures)
        return
    for console in database.store.list_leader_sites(failures, state.etcd_leader) or ("",):
        connected = database.store.list_connected_sites(failures, console)
        yield from _elect_primary(database, state._replace(etcd_leader=console), connected, failures)


def _elect_in_group(database: DatabaseModel, state: DatabaseModelState, failures: FailureState) -> DatabaseModelState:
    """The primary stays while it reaches a majority of the members. Otherwise a member at an active site may."""
    up = {node for node in state.complete if is_node_up(node, failures)}
    for node in (state.leader, *database.nodes):
        near = frozenset(one for one in up if node in up and failures.connectivity.are_connected(node[0], one[0]))
        if 2 * len(near) > len(state.complete):
            took_over, waited = state.took_over or node != state.leader, state.waited or near != state.complete
            return DatabaseModelState(node[0], node, complete=near, took_over=took_over, waited=waited)
    return state._replace(etcd_leader="", has_primary=False)


def _elect_primary(
    database: DatabaseModel, state: DatabaseModelState, connected: frozenset[str], failures: FailureState
) -> Iterator[DatabaseModelState]:
    up = tuple(node for node in database.nodes if is_node_up(node, failures))
    if state.leader in up:
        if state.leader[0] in connected:
            yield from _choose_sync_standby(database, state, up, failures)
            return
        if all(node in up and failures.connectivity.are_connected(node[0], state.leader[0]) for node in database.nodes):
            # Without etcd, the primary stays up while it reaches all other nodes. Measured only if none reaches etcd.
            yield state._replace(unmeasured=any(site in connected for site, _ in database.nodes))
            return
    candidates = [
        n for n in up if n != state.leader and n[0] in connected and (n in state.complete or not database.sync)
    ]
    for candidate in candidates:
        yield from _choose_sync_standby(
            database, state._replace(leader=candidate, sync_standby=None, took_over=True), up, failures
        )
    if not candidates:
        yield state._replace(has_primary=False)


def _choose_sync_standby(
    database: DatabaseModel, state: DatabaseModelState, up: tuple[DatabaseNode, ...], failures: FailureState
) -> Iterator[DatabaseModelState]:
    """Yield one state for each reachable node that the primary could choose as its synchronous standby."""
    leader = state.leader
    near = [node for node in up if node != leader and failures.connectivity.are_connected(node[0], leader[0])]
    if database.strict:
        near = [node for node in near if node[0] != leader[0]]
    if not database.sync:
        yield state._replace(complete=frozenset({leader}))
    elif state.sync_standby in near:
        yield state
    elif near:
        # A commit waits for as many standbys as the largest site has servers, so one of them is at another site.
        elsewhere = [node for node in near if node[0] != leader[0]]
        yield from (_set_sync_standby(state, node) for node in elsewhere or near)
    elif database.strict:
        # A standby at a DR site becomes synchronous if no other active site has one.
        remote = [
            (site, 0)
            for site in database.list_promotable_dr_sites(failures)
            if failures.connectivity.are_connected(site, leader[0])
        ]
        yield from (_set_sync_standby(state, node) for node in remote)
        if not remote:
            yield _set_sync_standby(state, None)._replace(stuck=True)
    else:
        yield _set_sync_standby(state, None)


def _set_sync_standby(state: DatabaseModelState, copy: DatabaseNode | None) -> DatabaseModelState:
    complete = frozenset({state.leader} if copy is None else {state.leader, copy})
    return state._replace(sync_standby=copy, complete=complete, waited=state.waited or copy != state.sync_standby)


def is_node_up(node: DatabaseNode, failures: FailureState) -> bool:
    """Return whether a modelled database server is still running: neither its site nor its host has failed."""
    site, number = node
    return site in failures.connectivity.near and number >= failures.failed_hosts.count(ServerSlot("database", site))
