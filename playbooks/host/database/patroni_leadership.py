"""The rules that keep a node that may lack writes from becoming the primary. patroni_guard.py applies them.

There is no I/O and no clock here.

If PostgreSQL hangs, Patroni can act on a view of etcd that is minutes old, and re-create an expired leader key after
another node has acknowledged writes. The rules are therefore conditions of its etcd transactions. etcd checks them at
the moment of the write, so no delay can make them unsafe.

1. The primary acknowledges a commit only after every standby in Patroni's `sync` key has flushed it. Before it stops
   waiting for a standby, it removes that standby from the key. Before a standby is promoted, it writes only its own
   name there. The nodes that `sync` names have therefore received every acknowledged write.
2. A node can create the leader key, in an election or a renewal, only while `sync` names it. The one exception is
   `is_successor`, for when all those nodes came back older.
3. Only the holder of the leader key can change `sync`. A former primary that resumes thus keeps waiting for its
   successor, which no longer confirms its WAL, and cannot acknowledge a commit.

Without synchronous mode, a node must instead have reached the timeline in the key `promotion`, which every node writes
before it is promoted. A standby cluster accepts no writes, so any node may lead it.
"""

from __future__ import annotations

import base64
import json
import math
from collections.abc import Callable, Iterable, Mapping
from dataclasses import dataclass
from typing import Any

DECIDING_KEYS = ("sync", "promotion", "failover", "config")
REVERTED_TAG = "govcloud_reverted"
"""The Patroni tag with which a node says that it lacks WAL that it once had, or that a peer has."""
COMPLETE_TAG = "govcloud_complete"
"""The tag of a leaderless standby that has every transaction that the primary recorded as ended."""
ENDED_BEFORE = "ended_before_xid"
"""The guard's addition to Patroni's key `status`: no transaction with this ID or a later one had ended."""
WAIVER = "second_site_waived"
"""The cluster setting with which an approved takeover lets the primary of a strict database commit alone."""
READ_PARTNER = """SELECT split_part(setting, '=', 2) FROM pg_db_role_setting, unnest(setconfig) AS setting
WHERE setrole = 0 AND setdatabase = 0 AND split_part(setting, '=', 1) = 'govcloud.partner'"""
"""Returns the JSON of patroni_partner.py's PartnerRecord, if any. Only a superuser can change it."""
WRITE_PARTNER = "DO $$BEGIN SET LOCAL synchronous_commit = local; ALTER ROLE ALL SET govcloud.partner = {}; END$$"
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
    """A Patroni node and its view of etcd: the value and revision of each key below `prefix`, however outdated.

    `missing_wal` and `has_caught_up` are the findings of patroni_revert.py.
    """

    name: str
    prefix: str
    keys: Mapping[str, tuple[str, int]]
    role: str
    read_timeline: Callable[[], int | None]
    missing_wal: str = ""
    has_caught_up: bool = False

    @property
    def values(self) -> dict[str, str]:
        return {name: value for name, (value, _) in self.keys.items()}

    def parse_key(self, name: str) -> dict[str, Any]:
        return _parse_key(self.values, name)

    @property
    def synchronous_members(self) -> list[str]:
        return _list_synchronous_members(self.values)

    @property
    def last_primary(self) -> str:
        return str(next(iter(self.synchronous_members), self.parse_key("promotion").get("member", "")))

    @property
    def is_forced(self) -> bool:
        """Whether an operator forces a failover to this node. A running primary must first be demoted."""
        failover = self.parse_key("failover")
        return self.role != "primary" and failover.get("member") == self.name and not failover.get("leader")

    def find_recorded_position(self, slot: str) -> int:
        """Return the WAL position that this node had flushed according to the primary, or 0 if there is no record.

        A record from before the last promotion is about an abandoned timeline.
        """
        if self._get_revision("status") < self._get_revision("promotion"):
            return 0
        status = self.parse_key("status")
        as_primary = status.get("optime", 0) if self.last_primary == self.name else 0
        return int(max(as_primary, (status.get("slots") or {}).get(slot, 0)))

    def has_recorded_transactions(self, position: int, oldest_running: int) -> bool:
        """Return whether a standby has every transaction that the last primary recorded as ended.

        Its position alone would rarely show that, because an idle primary also writes WAL.
        """
        status = self.parse_key("status")
        if not status or self._get_revision("status") < self._get_revision("promotion"):
            return False
        if position < status["optime"] and oldest_running < status.get(ENDED_BEFORE, math.inf):
            return False
        return (self.read_timeline() or 0) >= int(self.parse_key("promotion").get("timeline", 1))

    def list_rivals(self, names: Iterable[str]) -> list[str]:
        """Return the nodes to which this standby must yield if they have more WAL. Each of them could then lead."""
        members = self.synchronous_members
        if self.parse_key("failover").get("member") == self.name:
            return []  # The others wait for this node.
        peers = [name for name in names if name != self.name and not is_reverted(self.values, name)]
        if _is_ahead_of_reverted(self.values, self.name):
            return peers
        if self.has_caught_up:
            return []
        if self.name in {self.last_primary, self.values.get("leader")}:
            return peers
        return [name for name in peers if {name, self.name} <= {*members}]

    def _get_revision(self, name: str) -> int:
        return self.keys[name][1] if name in self.keys else 0

    def find_refusal(self) -> str:
        """Return why this node may not take the leader key, or an empty string if it may."""
        if self.parse_key("config").get("standby_cluster"):
            return ""  # The leader of a standby cluster acknowledges no writes.
        failover, last = self.parse_key("failover"), self.parse_key("promotion")
        if self.role == "primary" and failover.get("leader") == self.name and not failover.get("scheduled_at"):
            return f"its lease was handed to {failover.get('member')}"
        if self.is_forced or self.missing_wal:
            return "" if self.is_forced else self.missing_wal
        if members := self.synchronous_members:
            may_lead = self.name in members or is_successor(self.values, self.name)
            return "" if may_lead else f"it may lack writes that {members[0]} acknowledged"
        if last and last["member"] != self.name and (self.read_timeline() or 0) < last["timeline"]:
            return f"it missed the promotion of {last['member']} to timeline {last['timeline']}"
        return ""

    def plan_promotion(self, newest_timeline: int) -> Promotion:
        """Return the record for this node's promotion. `newest_timeline` is the highest that its data directory knows.

        The number of a missed timeline is skipped, because Patroni and pg_rewind assume that equal numbers mean equal
        histories.
        """
        if self.role == "standby_leader":  # The keys say nothing about what the other cluster acknowledged.
            reserved = self.parse_key("config").get("reserved_timeline", 0)  # set by a forced failback
            return Promotion(self.name, max(newest_timeline, reserved) + 1, lossless=False)
        # The sync key says what a node received. Only a server that has run ever since is certain to still have it.
        is_synchronous = self.has_caught_up and self.name in self.synchronous_members
        last = self.parse_key("promotion") or {"member": "", "timeline": newest_timeline}
        if self.has_caught_up and last["member"] == self.name and last["timeline"] > newest_timeline:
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
                revision = self._get_revision(name)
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
    return _has_tag(values, name, REVERTED_TAG)


def is_successor(values: Mapping[str, str], name: str) -> bool:
    """Return whether a node may lead although `sync` does not name it.

    All nodes that it names must have come back older than this one, which must have every recorded transaction.
    """
    return _is_ahead_of_reverted(values, name) and not is_reverted(values, name)


def _is_ahead_of_reverted(values: Mapping[str, str], name: str) -> bool:
    def get_position(member: str) -> tuple[int, int]:
        record = _parse_key(values, f"members/{member}")
        return record.get("timeline", 0), record.get("xlog_location", 0)

    members, own = _list_synchronous_members(values), get_position(name)
    are_older = all(is_reverted(values, one) and all(get_position(one)) and get_position(one) < own for one in members)
    return bool(members) and are_older and _has_tag(values, name, COMPLETE_TAG)


def _has_tag(values: Mapping[str, str], name: str, tag: str) -> bool:
    return bool(_parse_key(values, f"members/{name}").get("tags", {}).get(tag))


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
