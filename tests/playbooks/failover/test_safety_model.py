"""Explores every interleaving of the agent's real transaction with a model of Patroni 4.1 and PostgreSQL.

Any step may be delayed without limit or never happen. That covers every partition, one-way or not, every frozen or
killed process, and any clock. Observers vote whether or not the primary is alive, so every run may be a false alarm.
The expiry of the lease is left out: that path is Patroni's own and does rely on time.
"""

from __future__ import annotations

import json
from dataclasses import replace
from typing import NamedTuple

from failover_etcd import Entry
from failover_policy import Handover, build_transaction, decide_handover
from tests.playbooks.failover.states import FAILOVER, LEADER, SYNC, TERM, build_state, build_vote

LAST_REVISION = TERM + 7
"""Bounds the search: enough for two handovers with the standby leaving and rejoining the synchronous set."""


class Etcd(NamedTuple):
    leader: str | None = "db-a"
    leader_revision: int = TERM
    sync_leader: str = "db-a"
    sync_standby: str | None = "db-b"
    sync_revision: int = TERM
    revision: int = TERM


class World(NamedTuple):
    etcd: Etcd = Etcd()
    a_view: Etcd | None = None
    """What Patroni on the old primary read at the start of its current cycle."""
    a_may_stop_waiting: bool = False
    a_waits_for_b: bool = True
    a_is_primary: bool = True
    b_is_primary: bool = False
    b_lacks_a_write: bool = False
    agent_view: Etcd | None = None


def write_sync(etcd, leader, standby):
    revision = etcd.revision + 1
    return etcd._replace(sync_leader=leader, sync_standby=standby, sync_revision=revision, revision=revision)


def acquire_lease(etcd, name):
    return etcd._replace(leader=name, leader_revision=etcd.revision + 1, revision=etcd.revision + 1)


def list_old_primary_steps(world):
    """Patroni decides on its view; only the compare-and-swap looks at etcd as it is now."""
    etcd, view = world.etcd, world.a_view
    if world.a_may_stop_waiting:
        yield world._replace(a_may_stop_waiting=False, a_waits_for_b=False, a_view=None)
    else:
        yield world._replace(a_view=etcd)
    if not world.a_waits_for_b:
        yield world._replace(b_lacks_a_write=True)  # It acknowledges a write alone.
    if view is None or world.a_may_stop_waiting:
        return
    if view.leader == "db-b":
        yield world._replace(a_is_primary=False, a_view=None)
    elif view.leader is None and etcd.leader is None:
        yield world._replace(etcd=acquire_lease(etcd, "db-a"), a_view=None)
    elif view.leader == "db-a" and view.sync_revision == etcd.sync_revision:
        if view.sync_standby:
            yield world._replace(etcd=write_sync(etcd, "db-a", None), a_may_stop_waiting=True)
        elif not world.b_is_primary:  # The standby has caught up and is listed again.
            rejoined = write_sync(etcd, "db-a", "db-b")
            yield world._replace(etcd=rejoined, a_waits_for_b=True, b_lacks_a_write=False, a_view=None)


def list_standby_steps(world):
    etcd = world.etcd
    if etcd.leader is None and etcd.sync_standby == "db-b":
        yield world._replace(etcd=acquire_lease(etcd, "db-b"))
    if etcd.leader == "db-b" and not world.b_is_primary:
        yield world._replace(etcd=write_sync(etcd, "db-b", None), b_is_primary=True)


def read_as_agent(etcd):
    votes = {**build_vote("b", term=etcd.leader_revision), **build_vote("c", term=etcd.leader_revision)}
    state = build_state({**votes, LEADER: None})
    entries = {
        **state.entries,
        SYNC: Entry(json.dumps({"leader": etcd.sync_leader, "sync_standby": etcd.sync_standby}), etcd.sync_revision),
        **({LEADER: Entry(etcd.leader, etcd.leader_revision)} if etcd.leader else {}),
    }
    return replace(state, entries=entries)


def list_agent_steps(world, weaken):
    yield world._replace(agent_view=world.etcd)
    if world.agent_view is None:
        return
    state, now = read_as_agent(world.agent_view), read_as_agent(world.etcd)
    if isinstance(decision := decide_handover(state), Handover):
        transaction = weaken(build_transaction(state, decision, "lease", "agent", "now"))
        if all(now.get_revision(key) == revision for key, revision in transaction.expected.items()):
            puts = {key: value for key, value, _ in transaction.puts}
            assert transaction.deletes == (LEADER,)
            assert json.loads(puts[FAILOVER]) == {"leader": "db-a", "member": "db-b"}
            etcd = world.etcd._replace(leader=None, revision=world.etcd.revision + 1)
            if SYNC in puts:
                sync = json.loads(puts[SYNC])
                etcd = write_sync(etcd._replace(revision=etcd.revision - 1), sync["leader"], sync["sync_standby"])
            yield world._replace(etcd=etcd, agent_view=None)


def explore(weaken=lambda transaction: transaction):
    """Return every reachable world."""
    seen, pending = {World()}, [World()]
    while pending:
        world = pending.pop()
        old_primary = list_old_primary_steps(world) if world.a_is_primary else ()
        for after in (*old_primary, *list_standby_steps(world), *list_agent_steps(world, weaken)):
            if after not in seen and after.etcd.revision <= LAST_REVISION:
                seen.add(after)
                pending.append(after)
    return seen


def is_unsafe(world):
    """Return whether the promoted standby lacks an acknowledged write, or both hosts can acknowledge writes."""
    return world.b_is_primary and (world.b_lacks_a_write or (world.a_is_primary and not world.a_waits_for_b))


def test_no_interleaving_loses_a_write_or_has_two_writers() -> None:
    """The search includes promotions beside a live old primary, and old primaries that win the lease back."""
    worlds = explore()

    assert not [world for world in worlds if is_unsafe(world)]
    assert any(world.b_is_primary and world.a_is_primary for world in worlds)
    assert any(world.etcd.leader == "db-a" and world.etcd.leader_revision > TERM for world in worlds)
    assert any(world.b_lacks_a_write for world in worlds)


def test_handover_without_the_fence_is_found_unsafe() -> None:
    """Negative control: if the sync key keeps its revision, the old primary can still drop its standby."""
    worlds = explore(lambda one: replace(one, puts=tuple(put for put in one.puts if put[0] != SYNC)))

    assert any(is_unsafe(world) for world in worlds)


def test_handover_that_compares_nothing_is_found_unsafe() -> None:
    """Negative control: an agent that was frozen after its read would bring back an outdated sync key."""
    worlds = explore(lambda one: replace(one, expected={}))

    assert any(is_unsafe(world) for world in worlds)
