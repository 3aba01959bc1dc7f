"""Explores every interleaving of the real handover and leader guard with a model of Patroni 4.1 on two hosts.

Any step of Patroni's cycle may be delayed without limit or never happen, a lease may expire at any moment, and either
host may crash any number of times. That covers every partition, every paused or killed process, and any clock. The
agent acts whether or not the primary is alive, so every handover may be a false alarm.
"""

import base64
import json
from collections import deque
from dataclasses import replace
from functools import cache
from typing import NamedTuple

from playbooks.host.database.patroni_leadership import LeaderCandidate, encode
from playbooks.host.etcd_api import EtcdKeyValue
from playbooks.host.failover.policy import ClusterState, Handover, build_transaction, decide_handover
from tests.playbooks.host.failover.states import CLUSTER, SYNC, build_vote

NAMES = ("db-a", "db-b")
PREFIX = CLUSTER.patroni_key("")


class Etcd(NamedTuple):
    leader: str | None = "db-a"
    sync: tuple[str, str | None] = ("db-a", "db-b")


class View(NamedTuple):
    """What a process read from etcd. `changed` names the keys written since, in place of unbounded revisions."""

    etcd: Etcd
    changed: frozenset[str] = frozenset()


class Node(NamedTuple):
    is_primary: bool
    waits_for_standby: bool = True
    lacks_a_write: bool = False
    step: str = "read"
    view: View | None = None


class World(NamedTuple):
    etcd: Etcd = Etcd()
    nodes: tuple[Node, Node] = (Node(is_primary=True), Node(is_primary=False))
    agent: View | None = None

    def update(self, index, **fields):
        nodes = list(self.nodes)
        nodes[index] = nodes[index]._replace(**fields)
        return self._replace(nodes=tuple(nodes))

    def advance(self, index, step="read", **fields):
        """Move a node to a step that does not use its view."""
        return self.update(index, step=step, view=None, **fields)

    def write(self, **keys):
        def outdate(view):
            return view and View(view.etcd, view.changed.union(keys))

        nodes = tuple(node._replace(view=outdate(node.view)) for node in self.nodes)
        return World(self.etcd._replace(**keys), nodes, outdate(self.agent))


class Rules(NamedTuple):
    guarded: frozenset[str] = frozenset({"acquire", "renew", "sync"})
    leases_expire: bool = True
    weaken_handover: object = None


def list_values(etcd):
    sync = json.dumps(dict(zip(("leader", "sync_standby"), etcd.sync, strict=True)))
    members = {f"members/{name}": '{"state": "running"}' for name in NAMES}
    leader = {"leader": etcd.leader} if etcd.leader else {}
    return {"sync": sync, "config": '{"synchronous_mode": true}', **members, **leader}


def build_request(kind, name):
    """Return a transaction as Patroni sends it. Every key of a view has revision 1."""
    key = encode(PREFIX + ("sync" if kind == "sync" else "leader"))
    compare = {
        "sync": {"target": "MOD", "mod_revision": "1"},
        "acquire": {"target": "CREATE", "create_revision": "0"},
        "renew": {"target": "VALUE", "value": encode(name)},
    }[kind]
    fallback = {"failure": [{"request_txn": build_request("acquire", name)}]} if kind == "renew" else {}
    return {"compare": [{"key": key, **compare}], "success": [{"request_put": {"key": key}}], **fallback}


def is_applied(request, etcd, changed):
    values = list_values(etcd)

    def holds(compare):
        key = base64.b64decode(compare["key"]).decode().removeprefix(PREFIX)
        if compare["target"] == "VALUE":
            return encode(values.get(key, "")) == compare["value"]
        revision = (2 if key in changed else 1) if key in values else 0
        return str(revision) == compare.get("mod_revision", compare.get("create_revision"))

    fallbacks = (is_applied(one["request_txn"], etcd, changed) for one in request.get("failure", ()))
    return all(map(holds, request["compare"])) or any(fallbacks)


@cache
def succeeds(kind, name, node, etcd, rules):
    request = build_request(kind, name)
    if kind in rules.guarded:
        keys = {key: (value, 1) for key, value in list_values(node.view.etcd).items()}
        role = "primary" if node.is_primary else "replica"
        request, _ = LeaderCandidate(name, PREFIX, keys, role, lambda: None).guard_transaction(request)
    return is_applied(request, etcd, node.view.changed)


def list_election_steps(world, index, rules):
    node, name, etcd = world.nodes[index], NAMES[index], world.etcd
    demoted = world.advance(index, is_primary=False, waits_for_standby=True)
    if node.step == "read":
        # This is generous to Patroni, which admits a running primary unless the history key is already newer.
        step = "renew" if etcd.leader == name else "acquire" if not etcd.leader and name in etcd.sync else None
        yield world.update(index, step=step, view=View(etcd)) if step else demoted
        return
    if (
        node.step == "renew"
    ):  # While its lease lives, Patroni does not look at the key that a handover may have deleted.
        yield world.update(index, step="lead")
        if not rules.leases_expire:
            return
    if not succeeds(node.step, name, node, etcd, rules):
        yield demoted
    elif node.step == "renew":
        yield world.write(leader=name).update(index, step="lead")
    else:
        yield world.write(leader=name).advance(index, "reload")


def list_leader_steps(world, index, rules):
    node, name, other = world.nodes[index], NAMES[index], 1 - index
    if node.step == "reload":  # Patroni does not check that the new view still shows it as the leader.
        yield world.update(index, step="lead", view=View(world.etcd))
        return
    if node.step in {"promote", "stop waiting"}:
        yield world.advance(index, is_primary=True, waits_for_standby=False)
        return
    yield world.advance(index)
    if node.step == "lead" and node.is_primary and node.view.etcd.sync == (name, None):
        if world.nodes[other].step == "read" and not world.nodes[other].is_primary:
            rewound = world.update(other, lacks_a_write=node.lacks_a_write)
            yield rewound.update(index, step="list standby", waits_for_standby=True)
    elif succeeds("sync", name, node, world.etcd, rules):
        if node.step == "list standby":
            yield world.write(sync=(name, NAMES[other])).advance(index)
        else:
            yield world.write(sync=(name, None)).advance(index, "stop waiting" if node.is_primary else "promote")


@cache
def plan_handover(etcd, rules):
    votes = {key: value for site in "abc" for key, value in build_vote(site, NAMES, term=1).items()}
    values = {**votes, **{PREFIX + key: value for key, value in list_values(etcd).items()}}
    state = ClusterState(CLUSTER, {key: EtcdKeyValue(value, 1) for key, value in values.items()})
    if not isinstance(decision := decide_handover(state), Handover):
        return None
    transaction = build_transaction(state, decision, "lease", "agent", "now")
    return rules.weaken_handover(transaction) if rules.weaken_handover else transaction


def list_agent_steps(world, rules):
    if plan_handover(world.etcd, rules):
        yield "agent reads", world._replace(agent=View(world.etcd))
    if world.agent:
        transaction = plan_handover(world.agent.etcd, rules)
        if not any(PREFIX + key in transaction.expected for key in world.agent.changed):
            deleted = dict.fromkeys(key.removeprefix(PREFIX) for key in transaction.deletes)
            puts = {key: value for key, value, _ in transaction.puts}
            fence = {"sync": tuple(json.loads(puts[SYNC]).values())} if SYNC in puts else {}
            yield "handover", world.write(**deleted, **fence)._replace(agent=None)


def list_steps(world, rules):
    yield from list_agent_steps(world, rules)
    if rules.leases_expire and world.etcd.leader:
        yield "lease expires", world.write(leader=None)
    for index, (name, node) in enumerate(zip(NAMES, world.nodes, strict=True)):
        list_cycle_steps = list_election_steps if node.step in {"read", "renew", "acquire"} else list_leader_steps
        yield from ((f"{name}: {node.step}", after) for after in list_cycle_steps(world, index, rules))
        yield f"{name}: crash", world.advance(index, is_primary=False, waits_for_standby=True)
        if node.is_primary and not node.waits_for_standby:
            yield f"{name}: acknowledge alone", world.update(1 - index, lacks_a_write=True)


def explore(rules):
    """Yield every reachable world with the shortest sequence of steps that leads to it."""
    seen, pending = {World()}, deque([(World(), ())])
    while pending:
        world, trace = pending.popleft()
        yield world, trace
        for step, after in list_steps(world, rules):
            if after not in seen:
                seen.add(after)
                pending.append((after, (*trace, step)))


def has_lost_a_write(world):
    """Return whether no host has every acknowledged write. Two writers at once always lead to such a world."""
    return all(node.lacks_a_write for node in world.nodes)


def find_loss(rules):
    return next((trace for world, trace in explore(rules) if has_lost_a_write(world)), None)


def test_no_interleaving_loses_a_write_or_has_two_writers() -> None:
    """The search includes promotions beside a live old primary, and a new primary that fails in turn."""
    worlds = dict(explore(Rules()))

    assert not next((trace for world, trace in worlds.items() if has_lost_a_write(world)), None)
    assert any(all(node.is_primary for node in world.nodes) for world in worlds)
    assert any(world.etcd.sync == ("db-b", "db-a") for world in worlds)
    stale = Node(is_primary=True, lacks_a_write=True, step="renew")
    assert any(world.nodes[0]._replace(view=None) == stale and not world.etcd.leader for world in worlds)


def test_unguarded_patroni_lets_a_resumed_primary_discard_newer_writes() -> None:
    """The primary pauses before a renewal, its successor acknowledges a write and fails, and the renewal succeeds."""
    outage = ["db-a: read", "lease expires", *(f"db-b: {step}" for step in ("read", "acquire", "reload", "lead"))]
    outage += ["db-b: promote", "db-b: acknowledge alone", "db-b: crash", "lease expires"]
    resumption = ("renew", "lead", "read", "renew", "lead", "stop waiting", "acknowledge alone")

    def is_loss_possible(rules):
        worlds = {World()}
        for wanted in (*outage, *(f"db-a: {step}" for step in resumption)):
            worlds = {after for world in worlds for step, after in list_steps(world, rules) if step == wanted}
        return any(map(has_lost_a_write, worlds))

    assert find_loss(Rules(guarded=frozenset()))
    assert is_loss_possible(Rules(guarded=frozenset()))
    assert not is_loss_possible(Rules())


def test_search_finds_a_loss_if_any_request_is_left_unguarded() -> None:
    """Negative control: each of the three rules is needed."""
    for kind in Rules().guarded:
        assert find_loss(Rules(guarded=Rules().guarded - {kind})), kind


def test_handover_fences_a_primary_whose_sync_writes_are_unguarded() -> None:
    """That is a host that is not upgraded yet. If the sync key keeps its revision, it can still drop its standby."""

    def drops_standby_after_handover(weaken):
        rules = Rules(frozenset(), leases_expire=False, weaken_handover=weaken)
        worlds = {World()}
        for wanted in ("db-a: read", "db-a: renew", "agent reads", "handover", "db-a: lead"):
            worlds = {after for world in worlds for step, after in list_steps(world, rules) if step == wanted}
        return any(world.etcd.sync == ("db-a", None) for world in worlds)

    assert not drops_standby_after_handover(None)
    assert drops_standby_after_handover(lambda one: replace(one, puts=tuple(p for p in one.puts if p[0] != SYNC)))


def test_handover_that_compares_nothing_is_found_unsafe() -> None:
    """Negative control: an agent that was frozen after its read would bring back an outdated sync key."""
    assert find_loss(Rules(weaken_handover=lambda one: replace(one, expected={})))
