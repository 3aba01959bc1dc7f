"""Decides whether the lease of an unreachable or stalled primary is handed over, and builds the etcd transaction.

There is no I/O and no clock here.

Pings, votes and clocks decide only when a handover is attempted, so a false alarm loses no write. The handover is one
etcd transaction, which succeeds only if the lease, `sync`, the cluster's settings, the recovery lock and the votes are
unchanged. It deletes the leader key, which fences the old primary by rule 3 of patroni_leadership.py. It also rewrites
`sync`, which invalidates any change that the old primary had prepared. Unlike a firewall rule, this fence depends on no
particular host, cannot be partly applied, and need not be lifted.

Each handover is kept as JSON under /govcloud/failover/DATABASE/events/, with the keys `at`, `from`, `to`, `by`,
`observers` and `cause`.

test_safety_model.py explores every interleaving of the real guard and handover with a model of Patroni on two hosts,
including pauses, crashes and lease expiry.
"""

from __future__ import annotations

import json
from collections.abc import Mapping
from dataclasses import dataclass
from typing import Any

from playbooks.host.database.patroni_leadership import REVERTED_TAG
from playbooks.host.etcd import Transaction
from playbooks.host.etcd_api import EtcdKeyValue

PREFIX = "/govcloud/failover/"
PLAN_LOCK = "/govcloud/drills/lock"
"""The etcd key of the lock that a controller holds while it runs a drill or a recovery plan."""
PLAN_PERMIT = "/govcloud/drills/unattended"
"""The etcd key that allows automatic failover during a drill; its value must be the creation revision of PLAN_LOCK."""
MAX_HANDOVERS = 3
HANDOVER_WINDOW_SECONDS = 600
REQUIRED_SITES = 2


@dataclass(frozen=True)
class Cluster:
    """The Patroni cluster of a database in the active sites, and the names of its keys in etcd."""

    scope: str
    sites: Mapping[str, str]
    """The site of each database host."""

    @classmethod
    def from_settings(cls, settings: Mapping[str, Any]) -> Cluster:
        return cls(settings["scope"], {host["name"]: host["site"] for host in settings["databases"]})

    def patroni_key(self, name: str) -> str:
        return f"/service/{self.scope}/{name}"

    def agent_key(self, name: str) -> str:
        return f"{PREFIX}{self.scope}/{name}"

    @property
    def prefixes(self) -> tuple[str, ...]:
        """The etcd key prefixes that a failover decision reads, all at one revision."""
        return (self.patroni_key(""), *map(self.agent_key, ("votes/", "recent/", "ready/")), PLAN_LOCK, PLAN_PERMIT)


@dataclass(frozen=True)
class Vote:
    """A failover agent's vote that the primary is unreachable; `reachable` lists the database hosts that it can reach.

    `term` is the revision of the leader key, so that a vote never counts against a later primary.
    """

    observer: str
    site: str
    term: int
    reachable: tuple[str, ...]

    def to_json(self) -> str:
        return json.dumps(vars(self))


@dataclass(frozen=True)
class Handover:
    """A decision to move Patroni's leader lease from `primary` to the standby `candidate`.

    `slot` is the etcd key that counts this handover against the rate limit.
    """

    primary: str
    candidate: str
    votes: Mapping[str, Vote]
    slot: str
    cause: str = "unreachable"


@dataclass(frozen=True)
class Refusal:
    """The reason why the failover agent does not move the leader lease; `code` is stable, and `message` is logged."""

    code: str
    message: str


@dataclass(frozen=True)
class ClusterState:
    """The etcd keys of one Patroni cluster and its failover agents, read linearizably at one revision."""

    cluster: Cluster
    entries: Mapping[str, EtcdKeyValue]

    @property
    def leader(self) -> EtcdKeyValue | None:
        return self.entries.get(self.cluster.patroni_key("leader"))

    @property
    def free_slots(self) -> list[str]:
        slots = (self.cluster.agent_key(f"recent/{number}") for number in range(MAX_HANDOVERS))
        return [slot for slot in slots if slot not in self.entries]

    def get_revision(self, key: str) -> int:
        """Return the revision of the last write to a key, or 0 if the key does not exist."""
        return self.entries[key].revision if key in self.entries else 0

    def parse_patroni_key(self, name: str) -> dict[str, Any]:
        """Parse the JSON in one of Patroni's etcd keys; return {} if the key is missing or invalid."""
        entry = self.entries.get(self.cluster.patroni_key(name))
        return _parse_object(entry.text) if entry else {}

    def list_votes(self, term: int) -> dict[str, Vote]:
        """Return the failover votes against the primary whose leader key has the revision `term`, by etcd key."""
        prefix = self.cluster.agent_key("votes/")
        fields = {key: _parse_object(entry.text) for key, entry in self.entries.items() if key.startswith(prefix)}
        return {
            key: Vote(str(vote.get("observer")), str(vote.get("site")), term, tuple(vote.get("reachable") or ()))
            for key, vote in fields.items()
            if vote.get("term") == term
        }


def _parse_object(text: str) -> dict[str, Any]:
    try:
        parsed = json.loads(text)
    except ValueError:
        return {}
    return parsed if isinstance(parsed, dict) else {}


def decide_handover(state: ClusterState) -> Handover | Refusal:
    """Decide whether to move the leader lease to a synchronous standby; return the handover or the refusal."""
    if state.leader is None:
        return Refusal("no-leader", "no host holds the lease; Patroni is electing a primary")
    primary = state.leader.text
    if isinstance(standbys := _list_candidates(state, primary), Refusal):
        return standbys
    votes = state.list_votes(state.leader.revision)
    for standby in standbys:
        supporting = {key: vote for key, vote in votes.items() if standby in vote.reachable}
        sites = {vote.site for vote in supporting.values()}
        if len(sites) >= REQUIRED_SITES and state.cluster.sites[standby] in sites:
            return Handover(primary, standby, supporting, state.free_slots[0])
    return Refusal("not-confirmed", "waiting for observers at the standby's site and at a second site")


def decide_stall_handover(state: ClusterState, host: str, cause: str) -> Handover | Refusal:
    """Decide whether `host`, which cannot write, gives its lease to a synchronous standby that can."""
    if state.leader is None or state.leader.text != host:
        return Refusal("not-primary", "it does not hold the lease")
    if isinstance(standbys := _list_candidates(state, host), Refusal):
        return standbys
    for standby in standbys:
        if (key := state.cluster.agent_key(f"ready/{standby}")) in state.entries:
            vote = Vote(standby, state.cluster.sites[standby], state.leader.revision, (standby,))
            return Handover(host, standby, {key: vote}, state.free_slots[0], cause)
    return Refusal("standby-not-ready", "no synchronous standby reports that it can write")


def _list_candidates(state: ClusterState, primary: str) -> list[str] | Refusal:
    if refusal := _check_cluster_mode(state):
        return refusal
    standbys = _list_synchronous_standbys(state, primary)
    if not standbys:
        return Refusal("no-synchronous-standby", "no running standby is known to have every acknowledged write")
    if not state.free_slots:
        limit = f"{MAX_HANDOVERS} handovers in {HANDOVER_WINDOW_SECONDS // 60} minutes"
        return Refusal("rate-limit", f"the limit of {limit} is reached; Patroni fails over if the lease expires")
    return standbys


def _check_cluster_mode(state: ClusterState) -> Refusal | None:
    config = state.parse_patroni_key("config")
    if config.get("pause"):
        return Refusal("paused", "Patroni is paused; nothing fails over until `patronictl resume`")
    if config.get("standby_cluster"):
        return Refusal("standby-cluster", "this cluster replicates from the DR site and has no primary")
    # Quorum commit is excluded too: there, a listed standby may lack an acknowledged write.
    if config.get("synchronous_mode") is not True:
        return Refusal("asynchronous", "commits do not wait for a named synchronous standby")
    lock, permit = state.entries.get(PLAN_LOCK), state.entries.get(PLAN_PERMIT)
    if lock and not (permit and permit.text == str(lock.created)):
        return Refusal("plan-running", "a govcloud plan is running; Patroni fails over if the lease expires")
    return None


def _list_synchronous_standbys(state: ClusterState, primary: str) -> list[str]:
    """Return the standbys that confirm every commit of the primary and that Patroni is able to promote."""
    sync = state.parse_patroni_key("sync")
    if sync.get("leader") != primary:
        return []
    names = (name.strip() for name in str(sync.get("sync_standby") or "").split(","))
    members = {name: state.parse_patroni_key(f"members/{name}") for name in names if name in state.cluster.sites}
    return [
        name
        for name, member in members.items()
        if member.get("state") == "running"
        and not any(map((member.get("tags") or {}).get, ("nofailover", REVERTED_TAG)))
    ]


def build_transaction(state: ClusterState, handover: Handover, slot_lease: str, by: str, at: str) -> Transaction:
    """Return the etcd transaction that fences the primary, offers its lease to the standby and records the failover.

    It succeeds only if no key that the decision was based on has changed. The timestamp `at` is only informational.
    """
    cluster = state.cluster
    leader, sync, config = (cluster.patroni_key(name) for name in ("leader", "sync", "config"))
    compared = (leader, sync, config, PLAN_LOCK, PLAN_PERMIT, handover.slot, *handover.votes)
    observers = {vote.observer: vote.site for vote in handover.votes.values()}
    hosts = {"from": handover.primary, "to": handover.candidate, "by": by, "observers": observers}
    event = json.dumps({"at": at, **hosts, "cause": handover.cause})
    return Transaction(
        expected={key: state.get_revision(key) for key in compared},
        deletes=(leader,),
        puts=(
            # The fence. The value stays, but its revision changes: the old primary can stop waiting for the candidate
            # only by a compare-and-swap on the revision that it read while it held the lease.
            (sync, state.entries[sync].text, ""),
            # Patroni checks that the candidate is synchronous only if the old leader is named too.
            (
                cluster.patroni_key("failover"),
                json.dumps({"leader": handover.primary, "member": handover.candidate}),
                "",
            ),
            (cluster.agent_key(f"events/{state.get_revision(leader):020d}"), event, ""),
            (handover.slot, at, slot_lease),
        ),
    )
