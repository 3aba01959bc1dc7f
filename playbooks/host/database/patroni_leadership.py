"""The rules that keep a node that missed a promotion from becoming the primary. patroni_guard.py applies them.

There is no I/O and no clock here. The safety argument is in docs/concepts/postgresql.md.
"""

from __future__ import annotations

import base64
import json
from collections.abc import Callable, Mapping
from dataclasses import dataclass
from typing import Any

DECIDING_KEYS = ("sync", "promotion", "failover", "config")
REVERTED_TAG = "govcloud_reverted"
"""The Patroni tag with which a node says that it lacks WAL that it once had, or that a peer has."""
Message = dict[str, Any]
"""A message of etcd's JSON gateway."""


@dataclass(frozen=True)
class Promotion:
    """The value of the etcd key `promotion`, which `member` writes before it begins `timeline`.

    `lossless` means that the member has every acknowledged write of the timeline that it ends.
    """

    member: str
    timeline: int
    lossless: bool


@dataclass(frozen=True)
class LeaderCandidate:
    """A Patroni node and its view of etcd: the value and revision of each key below `prefix`, however outdated."""

    name: str
    prefix: str
    keys: Mapping[str, tuple[str, int]]
    role: str
    read_timeline: Callable[[], int | None]

    @property
    def values(self) -> dict[str, str]:
        return {name: value for name, (value, _) in self.keys.items()}

    def parse_key(self, name: str) -> dict[str, Any]:
        return _parse_key(self.values, name)

    @property
    def synchronous_members(self) -> list[str]:
        return _list_synchronous_members(self.values)

    def find_refusal(self) -> str:
        """Return why this node may not take the leader key, or an empty string if it may."""
        if self.parse_key("config").get("standby_cluster"):
            return ""  # The leader of a standby cluster acknowledges no writes.
        failover, last = self.parse_key("failover"), self.parse_key("promotion")
        if self.role == "primary":
            if failover.get("leader") == self.name and not failover.get("scheduled_at"):
                return f"its lease was handed to {failover.get('member')}"
        elif failover.get("member") == self.name and not failover.get("leader"):
            return ""  # A forced failover. A running primary is demoted first, so that it begins a new timeline.
        if members := self.synchronous_members:
            return "" if self.name in members else f"it may lack writes that {members[0]} acknowledged"
        if last and last["member"] != self.name and (self.read_timeline() or 0) < last["timeline"]:
            return f"it missed the promotion of {last['member']} to timeline {last['timeline']}"
        return ""

    def plan_promotion(self, newest_timeline: int) -> Promotion:
        """Return the record for this node's promotion. `newest_timeline` is the highest that its data directory knows.

        The number of a missed timeline is skipped, because Patroni and pg_rewind assume that equal numbers mean equal
        histories.
        """
        if self.role == "standby_leader":  # The keys say nothing about what the other cluster acknowledged.
            return Promotion(self.name, newest_timeline + 1, lossless=False)
        is_synchronous = self.name in self.synchronous_members
        last = self.parse_key("promotion") or {"member": "", "timeline": newest_timeline}
        if last["member"] == self.name and last["timeline"] > newest_timeline:
            # An interrupted attempt may already have written this node's name to the sync key.
            return Promotion(self.name, last["timeline"], is_synchronous and last["lossless"])
        is_lossless = is_synchronous and last["timeline"] == newest_timeline
        return Promotion(self.name, max(newest_timeline, last["timeline"]) + 1, is_lossless)

    def guard_transaction(self, transaction: Message) -> tuple[Message, str]:
        """Return one of Patroni's etcd transactions with the comparisons that make it safe after any delay.

        The second result says why a part of the transaction was made to fail, if one was.
        """
        compare, refusal = list(transaction["compare"]), ""
        guarded = {**transaction, "compare": compare}
        leader = encode(f"{self.prefix}leader")
        if get_written_key(transaction, self.prefix) != "leader":
            compare.append({"key": leader, "target": "VALUE", "value": encode(self.name)})
        elif any(one["target"] == "CREATE" for one in compare):
            for name in DECIDING_KEYS:
                revision = self.keys[name][1] if name in self.keys else 0
                compare.append({"key": encode(self.prefix + name), "target": "MOD", "mod_revision": str(revision)})
            if refusal := self.find_refusal():
                compare.append({"key": leader, "target": "CREATE", "create_revision": "-1"})
        if "failure" in transaction:  # Patroni's renewal creates the leader key again if it has expired.
            nested, refusal = self.guard_transaction(transaction["failure"][0]["request_txn"])
            guarded["failure"] = [{"request_txn": nested}]
        return guarded, refusal


def is_reverted(values: Mapping[str, str], name: str) -> bool:
    """Return whether the guard keeps a node from leading because it came back older. Only a forced failover lifts that.

    `values` are the cluster's keys in etcd. The node publishes its own verdict there, because that depends on its WAL
    files, and because a host with an earlier guard refuses nothing.
    """
    return bool(_parse_key(values, f"members/{name}").get("tags", {}).get(REVERTED_TAG))


def is_successor(values: Mapping[str, str], name: str) -> bool:
    """Return whether a node may lead although `sync` does not name it: all that it names came back older than it."""

    def get_position(member: str) -> tuple[int, int]:
        record = _parse_key(values, f"members/{member}")
        return record.get("timeline", 0), record.get("xlog_location", 0)

    members, own = _list_synchronous_members(values), get_position(name)
    are_older = all(is_reverted(values, one) and all(get_position(one)) and get_position(one) < own for one in members)
    return bool(members) and are_older and not is_reverted(values, name)


def _parse_key(values: Mapping[str, str], name: str) -> dict[str, Any]:
    try:
        return dict(json.loads(values[name]))
    except (KeyError, ValueError, TypeError):
        return {}


def _list_synchronous_members(values: Mapping[str, str]) -> list[str]:
    """Return the nodes that received every acknowledged write, the primary first; none if that is not tracked."""
    sync = _parse_key(values, "sync")
    if not (_parse_key(values, "config").get("synchronous_mode") and sync.get("leader")):
        return []
    return [sync["leader"], *filter(None, map(str.strip, (sync.get("sync_standby") or "").split(",")))]


def get_written_key(transaction: Message, prefix: str) -> str:
    """Return the name of the key that one of Patroni's transactions writes or deletes."""
    (request,) = transaction["success"][0].values()
    return base64.b64decode(request["key"]).decode().removeprefix(prefix)


def encode(text: str) -> str:
    return base64.b64encode(text.encode()).decode()
