"""Decides from the members' statuses whether a member may serve clients, and what it must do next. It has no I/O.

MySQL elects the primary. These decisions lose no acknowledged write, for the following reasons.

A member that is cut off has no majority and cannot commit, and only a primary that sees a second member serves clients.
A stopped group restarts from the member with the newest data, and only if no absent member can have newer writes. Two
members know that if they alone were the last group, and either both hosts kept running or one saw that group end. A
host that has booted may have come back from a snapshot, so its own records prove nothing. In all other cases a takeover
needs a second person's approval.
"""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, field
from enum import StrEnum
from typing import Any, NamedTuple

from playbooks.host.mysql.gtids import count_gtids, find_epoch, parse_gtids, subtract_gtids

ONLINE, RECOVERING, UNREACHABLE, OFFLINE, ERROR = "ONLINE", "RECOVERING", "UNREACHABLE", "OFFLINE", "ERROR"
STOPPED = "STOPPED"
"""The state of a member whose server does not answer its agent."""
ALONE, AT_DR = "alone", "dr"
"""The permits that a plan gives a member: to serve without a second member, or to be the primary at the DR site."""
LINK_CUT_S, LINK_UP_S = 2.0, 1.0
"""A link is cut if a host has not answered for the first time, although another member heard it within the second."""
MAX_HANDOVER_LAG_S = 5


@dataclass(frozen=True)
class MemberStatus:
    """What an agent knows about its own server.

    Attributes:
        members: The state of each member of its group, as this member sees it.
        transactions: The GTIDs that it has applied or still has to apply. `executed` has only the former.
        last_view: The members of the last group in which it had a majority. It survives a restart.
        was_running: Whether it has been in a group or taken over since its host booted and since a plan last held it.
        saw_group_end: Whether it saw its last group lose the majority, so that this group cannot have gone on.
        once_executed: The GTIDs that it had applied when it was last online, unless its host has booted since.
        is_held: Whether a plan keeps it out of every group.
        silent_s: How long each other member's host has not answered this one.
        applied_at: The Unix time at which the newest of `transactions` was committed; 0 if there is none or unknown.
        activity: What its agent is doing, or why it waits. `copied` counts the bytes of a running copy.
        saved: The unreviewed files with transactions that the group lacked when this member rejoined it.
        unwritable: The tables to which Group Replication refuses every write.
        applier_error: Why it could not apply a transaction. That stays for an hour, also if it has recovered.
        applier_failures: How often that has happened since it was last online or replaced its data.
        locked_table: A table that a session alters or locks. `overuses` are the tenant watch's recent findings.
        received: The GTIDs in the logs that its agent has fetched from the primary. They count as `transactions`.
        is_waiting: Whether its commits wait until one of `receivers` has them on disk.
        unconfirmed_s: How long the oldest commit has been waiting for that.
        sole_partner: The `primary` whose commits only this member can confirm, and that one's `earlier` transactions.
        has_room: Whether its volume has enough free space for it to succeed a primary whose volume is full.
    """

    name: str
    is_dr: bool = False
    state: str = STOPPED
    group: str = ""
    primary: str = ""
    members: Mapping[str, str] = field(default_factory=dict)
    is_writable: bool = False
    is_serving: bool = False
    executed: str = ""
    transactions: str = ""
    purged: str = ""
    last_view: list[str] = field(default_factory=list)
    was_running: bool = False
    saw_group_end: bool = False
    once_executed: str = ""
    permits: list[str] = field(default_factory=list)
    is_held: bool = False
    silent_s: Mapping[str, float] = field(default_factory=dict)
    version: str = ""
    lag_s: float = 0.0
    applied_at: float = 0.0
    activity: str = ""
    copied: int = 0
    stall: str = ""
    saved: list[dict[str, Any]] = field(default_factory=list)
    backup: Mapping[str, Any] = field(default_factory=dict)
    unwritable: list[str] = field(default_factory=list)
    applier_error: str = ""
    applier_failures: int = 0
    has_copy_failed: bool = False
    is_volume_full: bool = False
    locked_table: str = ""
    overuses: list[dict[str, Any]] = field(default_factory=list)
    needs_second_site: bool = False
    received: str = ""
    is_waiting: bool = False
    receivers: list[str] = field(default_factory=list)
    unconfirmed_s: float = 0.0
    receiver_error: str = ""
    sole_partner: Mapping[str, str] = field(default_factory=dict)
    has_room: bool = False

    @classmethod
    def from_document(cls, document: Mapping[str, Any]) -> MemberStatus:
        """Build a status from JSON values. Keys of a later release are ignored."""
        return cls(**{key: value for key, value in document.items() if key in cls.__dataclass_fields__})

    def list_members(self, state: str) -> list[str]:
        return [name for name, found in self.members.items() if found == state]

    def list_silent(self) -> list[str]:
        return [name for name in self.members if self.silent_s.get(name, 0) > LINK_CUT_S]

    @property
    def is_in_group(self) -> bool:
        return self.state in {ONLINE, RECOVERING}

    @property
    def has_majority(self) -> bool:
        return self.is_in_group and 2 * len(self.list_members(UNREACHABLE)) < len(self.members)

    @property
    def is_primary(self) -> bool:
        return self.has_majority and self.primary == self.name and self.is_writable

    @property
    def has_opened_epoch(self) -> bool:
        """Whether its group has written a transaction, by which a member can tell that the group is newer."""
        return self.group in parse_gtids(self.executed)

    @property
    def is_reverted(self) -> bool:
        """Whether it is known to have lost transactions. After a boot, nothing on its host can tell."""
        return self.state != STOPPED and bool(subtract_gtids(self.once_executed, self.transactions))

    @property
    def is_unbroken(self) -> bool:
        """Whether its data and its records are certainly its latest, and not those of a snapshot."""
        return self.was_running and not self.is_reverted

    @property
    def has_taken_over(self) -> bool:
        """Whether its records say that a plan let it serve alone, and that no member has joined it since."""
        return ALONE in self.permits and self.last_view == [self.name]

    @property
    def has_all_writes(self) -> bool:
        """Whether it can prove that it has every acknowledged write: its group ended while it alone confirmed them.

        A member whose last group had all three cannot, because the other two may have expelled it and gone on.
        """
        if not (self.sole_partner and self.saw_group_end and self.is_unbroken) or self.has_majority:
            return False
        is_pair = set(self.last_view) == {self.name, self.sole_partner["primary"]}
        return is_pair and self.state != STOPPED and not subtract_gtids(self.sole_partner["earlier"], self.transactions)

    @property
    def recency(self) -> tuple[int, int]:
        """A key that is highest for the member with the newest data."""
        return find_epoch(self.transactions), count_gtids(self.transactions)


Peers = Mapping[str, MemberStatus]
"""The other members whose agents answered, by name."""


class Action(StrEnum):
    WAIT = "wait"
    START_GROUP = "start-group"
    OPEN_EPOCH = "open-epoch"
    JOIN = "join"
    COPY = "copy"
    LEAVE = "leave"
    KILL = "kill"
    HAND_OVER = "hand-over"


class Decision(NamedTuple):
    """An action, with the member that it concerns or, for WAIT, the reason."""

    action: Action
    subject: str = ""


def may_serve(own: MemberStatus) -> bool:
    """Return whether clients may use a member: it is the primary, and a write would survive the loss of its site."""
    if not (own.is_primary and own.has_opened_epoch) or own.is_held:
        return False
    return (len(own.list_members(ONLINE)) > 1 or ALONE in own.permits) and (not own.is_dr or AT_DR in own.permits)


def is_confirmed(own: MemberStatus, peers: Peers) -> bool:
    """Return whether another member calls this one the primary. A server that was frozen believes it for a moment."""
    agreeing = (peer for peer in peers.values() if peer.has_majority and peer.group == own.group)
    return len(own.members) == 1 or any(peer.primary == own.name for peer in agreeing)


def is_contradicted(own: MemberStatus, has_own: Mapping[str, bool | None]) -> bool:
    """Return whether a member believes in a group that the others deny. `has_own` says whose group has it, if known.

    If this lasts, its thread for group communication hangs. MySQL then reports its last view for ever.
    """
    denies = (has_own.get(name) is False for name in own.list_members(ONLINE))
    return own.is_in_group and any(denies) and not any(has_own.values())


def has_successor_with_room(own: MemberStatus, peers: Peers) -> bool:
    """Return whether the other two members could serve without a primary whose volume is full."""
    able = [one for one in peers.values() if one.has_room and one.state == own.members.get(one.name) == ONLINE]
    return len(able) > 1


def list_current_permits(own: MemberStatus) -> list[str]:
    """Return a member's permits without those whose reason has ended."""
    if own.is_in_group and own.primary not in {"", own.name}:
        return []
    return [one for one in own.permits if one != ALONE or len(own.list_members(ONLINE)) < 2]


def describe_absent(members: Peers, names: list[str]) -> str:
    """Return why one of the named members is not in a group that serves, or "".

    The primary must agree, because a member that was frozen reports itself online for seconds after its expulsion.
    """
    serving = [one for one in members.values() if one.is_serving]
    for name in names:
        if name not in members:
            return f"the agent of {name} does not answer"
        if members[name].state != ONLINE:
            return f"{name} is not in the group: {members[name].activity or members[name].state}"
        if any(primary.members.get(name) != ONLINE for primary in serving):
            return f"the primary does not list {name} as online"
    return "" if serving else "no member serves clients"


def find_handover_obstacle(members: Peers, successor: str) -> MemberStatus | None:
    """Return the primary if it has a locked table, or the successor if it lags. A switchover would wait for either."""
    for one in members.values():
        if one.lag_s > MAX_HANDOVER_LAG_S if one.name == successor else one.is_serving and one.locked_table:
            return one
    return None


def decide(own: MemberStatus, peers: Peers, names: list[str]) -> Decision:
    """Return a member's next action. `names` are all members, those at active sites first."""
    if own.state == STOPPED:
        return Decision(Action.WAIT, "MySQL does not answer")
    if own.state == ERROR or (own.is_held and own.is_in_group):
        return Decision(Action.LEAVE)
    if own.is_held:
        return Decision(Action.WAIT, "a recovery plan keeps it out of the group")
    if own.is_in_group:
        return _decide_as_primary(own, peers, names) if own.is_primary else _decide_as_replica(own, peers)
    if primary := max((peer for peer in peers.values() if peer.is_primary), key=lambda one: one.recency, default=None):
        return _decide_joining(own, peers, primary)
    return _decide_restart(own, peers, names)


def _decide_as_primary(own: MemberStatus, peers: Peers, names: list[str]) -> Decision:
    if len(own.members) == 1 and ALONE not in own.permits:
        # It has served nobody since it was left alone, so the member with newer data can restart the group instead.
        waiting = (peer for peer in peers.values() if peer.state == OFFLINE and not peer.is_held)
        if any(_has_newer_transactions(peer, own) for peer in waiting):
            return Decision(Action.LEAVE)
    if not own.has_opened_epoch:
        return Decision(Action.OPEN_EPOCH)
    others = [name for name in names if name != own.name and own.members.get(name) == ONLINE]
    if own.is_dr and AT_DR not in own.permits and others:
        return Decision(Action.HAND_OVER, others[0])
    return Decision(Action.WAIT)


def _decide_as_replica(own: MemberStatus, peers: Peers) -> Decision:
    """Kill a replica that has lost only its link to another member, before MySQL notices that after 5 s.

    The two ends of the link would expel each other, and even a clean exit can get the primary expelled.
    """
    silent = own.list_silent()
    for witness in (peers[name] for name in own.members if name in peers and name not in silent):
        for name in silent:
            is_alive = witness.silent_s.get(name, LINK_UP_S) < LINK_UP_S and witness.members.get(name) == ONLINE
            if is_alive and witness.state == ONLINE and (own.is_dr or name == own.primary):
                return Decision(Action.KILL, name)
    return Decision(Action.WAIT)


def _decide_joining(own: MemberStatus, peers: Peers, primary: MemberStatus) -> Decision:
    if own.name in primary.members:
        return Decision(Action.WAIT, "the group has not yet noticed that it left")
    if away := [name for name, state in primary.members.items() if name not in peers or state == UNREACHABLE]:
        return Decision(Action.WAIT, f"it cannot join while {', '.join(away)} is out of reach")
    if not primary.has_opened_epoch:
        return Decision(Action.WAIT, "the group is starting")
    extra = subtract_gtids(own.transactions, primary.transactions)
    if _has_newer_transactions(own, primary):
        # A primary of the same group may still be committing them. One that has committed later ones never will.
        has_moved_on = find_epoch(extra) > find_epoch(primary.group) or primary.applied_at > own.applied_at > 0
        if not (primary.is_serving and has_moved_on):
            return Decision(Action.WAIT, f"it has newer transactions than the primary {primary.name}")
    return _decide_catching_up(own, peers, primary)


def _decide_catching_up(own: MemberStatus, peers: Peers, primary: MemberStatus) -> Decision:
    if own.is_volume_full:
        return Decision(Action.WAIT, "its volume is full")
    # The first failure may have had a passing cause, and joining again is much quicker than a copy.
    cannot_apply = own.applier_failures > 1
    # A copy begins by deleting the data, so two at once would leave only the primary's.
    if cannot_apply and own.is_dr and any(map(_is_about_to_copy, peers.values())):
        return Decision(Action.WAIT, "the other replica copies the primary first")
    has_diverged = subtract_gtids(own.transactions, primary.transactions)
    needs_copy = cannot_apply or has_diverged or subtract_gtids(primary.purged, own.executed)
    return Decision(Action.COPY if needs_copy else Action.JOIN, primary.name)


def _is_about_to_copy(one: MemberStatus) -> bool:
    is_unable = one.state == STOPPED or one.is_held or one.is_volume_full or one.has_copy_failed
    return bool(one.applier_failures) and not is_unable


def _has_newer_transactions(one: MemberStatus, primary: MemberStatus) -> bool:
    """Return whether a member has transactions that the primary lacks, and that its group did not start without."""
    return find_epoch(subtract_gtids(one.transactions, primary.transactions)) >= find_epoch(primary.group)


def _decide_restart(own: MemberStatus, peers: Peers, names: list[str]) -> Decision:
    if any(peer.is_in_group or peer.state == ERROR for peer in peers.values()):
        return Decision(Action.WAIT, "the group has no primary")
    everyone = {**peers, own.name: own}
    offline = [everyone[name] for name in names if name in everyone and everyone[name].state == OFFLINE]
    present = [one for one in offline if not one.is_held]
    # After a boot, a permit may be that of a snapshot. It then counts only if all copies can be compared.
    is_compared = len(offline) == len(names)
    starters = [
        one
        for one in present
        if one.has_taken_over
        and not one.is_reverted
        and (one.was_running or (is_compared and all(one.recency >= other.recency for other in offline)))
    ]
    if not starters and (obstacle := _find_restart_obstacle(present, names)):
        return Decision(Action.WAIT, obstacle)
    able = [one for one in present if not any(_can_replace(other, one, present) for other in present)]
    newest = max(starters or able, key=lambda one: one.recency)
    return Decision(Action.START_GROUP) if newest is own else Decision(Action.WAIT, f"{newest.name} restarts the group")


def _can_replace(other: MemberStatus, failed: MemberStatus, present: list[MemberStatus]) -> bool:
    """Return whether a member restarts the group in place of one that cannot apply what it has received.

    The primary acknowledges only what it has applied. If no member has lost data, what none has applied was therefore
    never acknowledged. The failed member still saves it.
    """
    if not failed.applier_failures or other.applier_failures:
        return False
    needed = failed.executed if all(one.is_unbroken for one in present) else failed.transactions
    return not subtract_gtids(needed, other.executed)


def _find_restart_obstacle(present: list[MemberStatus], names: list[str]) -> str:
    """Return why the newest of these members may lack acknowledged writes, or ""."""
    here = {one.name for one in present}
    if absent := [name for name in names if name not in here]:
        # A member that was outside the last group has no newer writes, unless it took over while these were off.
        is_whole_group = all(one.last_view and set(one.last_view) <= here for one in present)
        # A member that left early cannot tell who went on without it, and a reverted one has forgotten.
        is_last_group = all(one.is_unbroken for one in present) or any(
            one.is_unbroken and one.saw_group_end and set(one.last_view) == here for one in present
        )
        if len(present) < 2 or not is_whole_group or not is_last_group:
            return f"the group cannot restart without {', '.join(absent)}"
    newest = max(present, key=lambda one: one.recency)
    if len(newest.last_view) > 1 or (newest.last_view and newest.is_reverted):
        for one in present:
            if (one.is_reverted or not one.transactions) and (not one.is_dr or AT_DR in one.permits):
                return f"{one.name} has lost data, and may have had the newest writes"
    return ""
