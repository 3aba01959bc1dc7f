"""The lease that lets only one host at a time run a single-instance application (`run: one`).

Every time in this module is a reading of this host's own CLOCK_BOOTTIME. No time is stored or compared between hosts.

Each write of the lease record is a compare-and-swap of a random token and of the database's epoch, which changes
whenever committed writes may have been lost. In PostgreSQL, the epoch consists of the timeline, the server's start
time and the table's data file. In MySQL, it is the replication group's name. Two instances never run at once:

1. A host may run the program until HOLD_SECONDS after it began its last confirmed write of the lease. A commit that
   timed out, or whose wait for the synchronous standby was cancelled, is not confirmed.
2. A standby takes the lease only after it has seen the same token in the same epoch for TAKEOVER_SECONDS, counted from
   when it received the first query result with that token. Every confirmed write by another host began before that
   result arrived, because a later write would have changed the token, and the primary of an earlier epoch can no
   longer commit. The leases of all other hosts therefore ended at least TAKEOVER_SECONDS - HOLD_SECONDS ago.
3. A host skips that wait only if the record names this host and its lease has not expired, or if the record was
   written in the current epoch (so no later write was lost) and shows the lease as released, or as held by this host
   since its last boot.
4. A host releases the lease only when the program's control group is empty.

When the lease expires, the agent kills the program's control group. If the agent hangs, a kernel timer kills it after
KILL_GRACE_SECONDS, and `govcloud-application-fence.service` kills the program whenever the agent dies. systemd refuses
to start the program by hand or at boot.

This assumes that at most one database server acknowledges writes, that the host's kernel and systemd work, and that
all hosts use the same database, which `rollout` checks. docs/how-to/applications.md lists the limits for users.
"""

from __future__ import annotations

from collections.abc import Collection, Mapping
from dataclasses import dataclass
from enum import Enum
from typing import Any

from playbooks.host.applications.records import Snapshot

LEASE, REQUEST = "lease", "lease-request"
ROUND_SECONDS = 1.0
HOLD_SECONDS = 10.0
"""The lease duration: how long a host may run the program, from the start of its last confirmed lease write."""
KILL_GRACE_SECONDS = 1.0
"""Seconds after the lease expires until a kernel timer kills an agent that has failed to kill its program."""
TAKEOVER_SECONDS = 15.0
"""Seconds that the lease must go without renewal before another host may take it over."""
FALLBACK_SECONDS = 4.0
"""The extra wait before a less suitable host takes the lease.

It is added once if the host is far from the database primary, and twice if the program has failed on the host.
"""
REQUEST_SECONDS = 5.0
"""Seconds that a host near the database primary must keep requesting the lease before the holder hands it over."""


class Candidacy(Enum):
    """Whether a host is a candidate for the lease of a single-instance application.

    A host may be UNAVAILABLE only while no process of the program exists on it.
    """

    AVAILABLE = "available"
    FAILED_BEFORE = "failed before"
    UNAVAILABLE = "unavailable"


@dataclass(frozen=True)
class LeaseWrite:
    """A planned compare-and-swap write of the lease record, or of a request for the lease.

    Once a write of the lease is confirmed, the host holds the lease until `grants_until`.
    """

    name: str
    value: Mapping[str, Any]
    grants_until: float = 0.0


class LeasePolicy:
    """Decides when this host acquires, renews, requests or releases the lease of a single-instance application.

    `boot_id` distinguishes this boot of the host from an earlier boot, and from a clone of the host.
    """

    def __init__(self, host: str, boot_id: str, *, is_dr: bool, dr_databases: Collection[str]) -> None:
        self._identity = {"host": host, "boot_id": boot_id, "is_dr": is_dr}
        self._dr_databases = dr_databases
        self.deadline = 0.0
        """The program may run on this host until this time."""
        self.holder: str | None = None
        """The host that the lease named when it was last read, unless the lease had expired."""
        self.is_handover_due = False
        """Whether this host holds the lease and should stop the program in favour of a preferred host."""
        self._version: tuple[str, str] | None = None
        self._unchanged_since = 0.0
        self._request: str | None = None
        self._requested_since = self._requested_at = float("-inf")

    def decide(self, snapshot: Snapshot, candidacy: Candidacy, now: float) -> LeaseWrite | None:
        """Return the lease write (acquire, renew, release or request) that this host should attempt now, or None.

        The caller must read `now` after the snapshot has arrived and before it sends the write.
        """
        lease = snapshot.find(LEASE)
        if self._version != (snapshot.epoch, lease.token):
            self._version, self._unchanged_since = (snapshot.epoch, lease.token), now
        unchanged = now - self._unchanged_since
        # A record from an earlier epoch may be older than a lost write that made another host the holder.
        is_current = lease.epoch == snapshot.epoch
        is_own = lease.value == self._identity and (is_current or now < self.deadline)
        is_preferred = self._identity["is_dr"] == (snapshot.server in self._dr_databases)
        self.holder = lease.value.get("host") if unchanged < TAKEOVER_SECONDS else None
        self.is_handover_due = self._track_request(snapshot, now) and is_own and not is_preferred
        if not is_own or candidacy is Candidacy.UNAVAILABLE:
            self.deadline = 0.0
        if candidacy is Candidacy.UNAVAILABLE:
            return LeaseWrite(LEASE, {}) if is_own else None
        wait = 0.0 if is_current and not lease.value else TAKEOVER_SECONDS
        wait += FALLBACK_SECONDS * ((not is_preferred) + 2 * (candidacy is Candidacy.FAILED_BEFORE))
        if is_own or unchanged >= wait:
            return LeaseWrite(LEASE, self._identity, now + HOLD_SECONDS)
        is_on_other_side = bool(lease.value) and lease.value["is_dr"] != self._identity["is_dr"]
        if is_preferred and is_on_other_side and candidacy is Candidacy.AVAILABLE:
            return LeaseWrite(REQUEST, self._identity)
        return None

    def confirm(self, write: LeaseWrite) -> None:
        """Update the lease's deadline and holder after the database has confirmed the commit of `write`."""
        if write.name == LEASE:
            self.deadline, self.holder = write.grants_until, write.value.get("host")

    def _track_request(self, snapshot: Snapshot, now: float) -> bool:
        """Return whether another host has been requesting the lease continuously for at least REQUEST_SECONDS."""
        token = snapshot.find(REQUEST).token
        if self._request not in {None, token}:
            if now - self._requested_at > REQUEST_SECONDS:
                self._requested_since = now
            self._requested_at = now
        self._request = token
        return now - self._requested_at <= REQUEST_SECONDS <= self._requested_at - self._requested_since
