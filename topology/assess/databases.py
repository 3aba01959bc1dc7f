"""Models how a Patroni cluster reacts to failures by itself, based on measurements (docs/replication.md)."""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from typing import NamedTuple

from topology.assess.damage import Damage, Placement, Post, Store

Node = tuple[str, int]
"""A server, as its site and zero-based index. Single-host failures hit the lowest indexes first."""
ENOUGH = 4
"""Servers modelled per site: two that fail, a primary and a standby. More would not change any outcome."""


class Database(NamedTuple):
    """The model of a database service: its servers at active sites and at DR sites, and its etcd cluster.

    `sync`: a commit waits for one standby in the city. `strict`: it waits even if no standby is left.
    `lease_s` is the TTL of the primary's leader lease.
    """

    city: Placement
    dr: Placement
    store: Store
    sync: bool
    strict: bool
    lease_s: int

    @property
    def nodes(self) -> tuple[Node, ...]:
        return tuple((site, number) for site, count in self.city for number in range(min(count, ENOUGH)))

    def follows_at(self, damage: Damage) -> tuple[str, ...]:
        """Return the DR sites whose cluster can still be promoted, because its own etcd has a quorum."""
        return tuple(
            site for site, count in self.dr if 2 * damage.left(Post("database", site), voters(count)) > voters(count)
        )


class State(NamedTuple):
    """One possible state of a modelled database cluster.

    Attributes:
        voice: The site of the etcd leader.
        leader: The primary, or the last primary if `leads` is false.
        copy: The synchronous standby.
        complete: The nodes that have every acknowledged write.
        took_over: A standby has been promoted.
        waited: Commits had to wait for a failed synchronous standby.
        stuck: Commits block because no synchronous standby is available.
        doubtful: The behaviour in this state has not been measured.
    """

    voice: str
    leader: Node
    copy: Node | None = None
    complete: frozenset[Node] = frozenset()
    leads: bool = True
    took_over: bool = False
    waited: bool = False
    stuck: bool = False
    doubtful: bool = False


def voters(servers: int) -> int:
    """Return how many servers of a DR cluster are members of its own etcd: the largest odd number."""
    return servers if servers % 2 else max(servers - 1, 0)


def healthy(database: Database, damage: Damage) -> frozenset[State]:
    """Return the possible states without failures: every choice of primary and synchronous standby."""
    found: set[State] = set()
    for voice in database.store.leaders(damage):
        heard = database.store.heard_from(damage, voice)
        for node in database.nodes:
            if node[0] in heard:
                states = _with_copy(database, State(voice, node), database.nodes, damage)
                found |= {state._replace(waited=False) for state in states}
    return frozenset(found)


def settled(database: Database, states: Iterable[State], damage: Damage) -> frozenset[State]:
    """Return the states that the cluster can reach by itself from `states` after further failures."""
    return frozenset(after for state in states for after in _settled(database, state, damage))


def _settled(database: Database, state: State, damage: Damage) -> Iterator[State]:
    if not state.leads or state.doubtful:
        yield state
        return
    for voice in database.store.leaders(damage, state.voice) or ("",):
        heard = database.store.heard_from(damage, voice)
        yield from _led(database, state._replace(voice=voice), heard, damage)


def _led(database: Database, state: State, heard: frozenset[str], damage: Damage) -> Iterator[State]:
    up = tuple(node for node in database.nodes if stands(node, damage))
    if state.leader in up:
        if state.leader[0] in heard:
            yield from _with_copy(database, state, up, damage)
            return
        if all(node in up and damage.ground.joined(node[0], state.leader[0]) for node in database.nodes):
            # Without etcd, the primary stays up while it reaches all other nodes. Measured only if none reaches etcd.
            yield state._replace(doubtful=any(site in heard for site, _ in database.nodes))
            return
    heirs = [n for n in up if n != state.leader and n[0] in heard and (n in state.complete or not database.sync)]
    for heir in heirs:
        yield from _with_copy(database, state._replace(leader=heir, copy=None, took_over=True), up, damage)
    if not heirs:
        yield state._replace(leads=False)


def _with_copy(database: Database, state: State, up: tuple[Node, ...], damage: Damage) -> Iterator[State]:
    """Yield one state for each reachable node that the primary could choose as its synchronous standby."""
    leader = state.leader
    near = [node for node in up if node != leader and damage.ground.joined(node[0], leader[0])]
    if not database.sync:
        yield state._replace(complete=frozenset({leader}))
    elif state.copy in near:
        yield state
    elif near:
        yield from (_copied(state, node) for node in near)
    elif database.strict:
        # A standby at a DR site becomes synchronous if no other standby is left.
        remote = [(site, 0) for site in database.follows_at(damage) if damage.ground.joined(site, leader[0])]
        yield from (_copied(state, node) for node in remote)
        if not remote:
            yield _copied(state, None)._replace(stuck=True)
    else:
        yield _copied(state, None)


def _copied(state: State, copy: Node | None) -> State:
    complete = frozenset({state.leader} if copy is None else {state.leader, copy})
    return state._replace(copy=copy, complete=complete, waited=state.waited or copy != state.copy)


def stands(node: Node, damage: Damage) -> bool:
    """Return whether a server is up."""
    site, number = node
    return site in damage.ground.near and number >= damage.hits.count(Post("database", site))
