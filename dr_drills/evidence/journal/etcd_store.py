"""Stores drill journals in the etcd cluster that the sites share.

Every write checks the drill lock, an etcd key that lets only one govcloud process (the controller) run a drill.
"""

import json
import time
from collections.abc import Iterable, Iterator, Sequence

from dr_drills.evidence.journal.etcd_client import EtcdClient
from dr_drills.evidence.journal.event import Event
from dr_drills.evidence.journal.heads import build_head, parse_head
from dr_drills.evidence.journal.lock_holder import DrillLockHolder, Held, Superseded
from dr_drills.evidence.journal.verify import JournalHead, read_intact_prefix
from govcloud.errors import GovcloudError, InputInvalid
from govcloud.parallel import NoAnswer
from govcloud.text import Text
from playbooks.host.etcd_api import (
    EtcdKeyValue,
    Message,
    build_delete_op,
    build_get_op,
    build_prefix_range,
    build_put_op,
    build_range,
    compare_create_revision,
)

DRILLS_PREFIX = "/govcloud/drills/"
DRILL_LOCK_KEY = DRILLS_PREFIX + "lock"
_READ_LOCK = build_get_op(build_range(DRILL_LOCK_KEY))
LOCK_TTL_S = 15
LOCK_GRACE_S = 3.0
"""Extra seconds, beyond the lease TTL, that `drill resume` waits for a possibly dead process's drill lock to expire."""
POLL_S = 0.5
MAX_BATCH_EVENTS, MAX_BATCH_BYTES = 60, 400_000
"""Limits for one transaction; etcd allows 128 operations and 1.5 MB."""


class LockLost(NoAnswer):
    """This process's drill lock in etcd expired, and no other govcloud process has taken the lock."""

    code = "drill-lock-expired"


class EtcdJournalStore:
    """The journal of one drill run in etcd. Writes succeed only while this process holds the cloud's drill lock."""

    def __init__(self, etcd: EtcdClient, run: str, command: str, ttl_s: int) -> None:
        self.quorum, self.name, self.run, self.ttl_s = etcd, etcd.name, run, ttl_s
        self._me = DrillLockHolder.for_this_process(command)
        self._lock_revision, self._lease = 0, ""

    @property
    def has_lock(self) -> bool:
        """Return whether this process acquired the drill lock and is not known to have lost it."""
        return self._lock_revision > 0

    def acquire_lock(self, timeout_s: float = 0.0) -> None:
        """Acquire the drill lock. If its holder has stopped renewing it, wait up to `timeout_s` for it to expire.

        Raises:
            Held: another controller holds the lock; the message names it.
            NoAnswer: etcd is unreachable or has no quorum.
        """
        until, left = time.monotonic() + timeout_s, self.ttl_s + 1
        while (other := self._try_lock()) is not None:
            now_left = self._read_lease_ttl(other.lease)
            if now_left > left or time.monotonic() >= until:
                raise Held(DrillLockHolder.parse(other.text) or "?", self.name)
            left = now_left
            time.sleep(POLL_S)

    def renew_lease(self) -> None:
        """Renew the lock's lease. Raises LockLost if it has expired, or NoAnswer."""
        if not self.quorum.renew_lease(self._lease):
            self._lock_revision = 0
            raise LockLost(Text("the drill lock's lease has expired", "演练锁的租约已到期"))

    def read_head(self) -> JournalHead | None:
        """Return the journal head (the last event's number and hash) that etcd has for this run, or None.

        Raises NoAnswer, or InputInvalid if the stored head is malformed.
        """
        return read_etcd_head(self.quorum, self.run)

    def write(self, events: Sequence[Event]) -> None:
        """Write events to etcd in atomic batches, each of which also updates the last-event record. Idempotent.

        Raises:
            Superseded: another controller holds the lock.
            LockLost: the lock has expired.
            NoAnswer: the outcome is unknown.
        """
        for batch in split_into_batches(events):
            puts = [
                build_put_op(build_event_key(self.run, event.seq), event.to_line().decode()[:-1]) for event in batch
            ]
            self._transact_under_lock([*puts, build_put_op(build_head_key(self.run), encode_head(self.run, batch[-1]))])

    def truncate(self, seq: int) -> None:
        """Delete the events from number `seq` on, because a run resumed without etcd quorum has replaced them.

        Raises the same errors as `write`.
        """
        replaced = build_prefix_range(build_events_prefix(self.run), build_event_key(self.run, seq))
        self._transact_under_lock([build_delete_op(replaced)])

    def close(self) -> None:
        """Release the drill lock. If etcd cannot be reached, the lock expires with its lease."""
        if self._lease:
            lease, self._lease, self._lock_revision = self._lease, "", 0
            _revoke_lease(self.quorum, lease)

    def _transact_under_lock(self, do: list[Message]) -> None:
        answer = self.quorum.transact([compare_create_revision(DRILL_LOCK_KEY, self._lock_revision)], do, [_READ_LOCK])
        if answer.succeeded:
            return
        self._lock_revision = 0
        if answer.rows:
            raise Superseded(DrillLockHolder.parse(answer.rows[0].text) or "?", self.name)
        raise LockLost(Text("the drill lock has expired", "演练锁已到期"))

    def _try_lock(self) -> EtcdKeyValue | None:
        """Try once to acquire the lock. Return None on success, else the existing lock key."""
        lease = self.quorum.grant_lease(self.ttl_s)
        put_lock = build_put_op(DRILL_LOCK_KEY, self._me.text(), lease)
        answer = self.quorum.transact([compare_create_revision(DRILL_LOCK_KEY, 0)], [put_lock], [_READ_LOCK])
        if answer.succeeded:
            self._lock_revision, self._lease = answer.revision, lease
            return None
        _revoke_lease(self.quorum, lease)
        existing = answer.rows[0]
        holder = DrillLockHolder.parse(existing.text)
        if holder == self._me:
            # An earlier attempt acquired the lock, but its response was lost.
            self._lock_revision, self._lease = existing.created, existing.lease
            return None
        if holder and holder.is_dead:
            gone = [build_delete_op(build_range(DRILL_LOCK_KEY))]
            self.quorum.transact([compare_create_revision(DRILL_LOCK_KEY, existing.created)], gone)
            return self._try_lock()
        return existing

    def _read_lease_ttl(self, lease: str) -> int:
        return int(self.quorum.call("lease/timetolive", {"ID": lease}).get("TTL") or 0)


def build_events_prefix(run: str) -> str:
    return f"{DRILLS_PREFIX}runs/{run}/"


def build_event_key(run: str, seq: int) -> str:
    return f"{build_events_prefix(run)}{seq:08d}"


def build_head_key(run: str) -> str:
    return f"{DRILLS_PREFIX}heads/{run}"


def encode_head(run: str, last: Event) -> str:
    """Return the journal head for etcd: JSON with the number, hash, time and kind of the run's last event."""
    return json.dumps({"run": run, "seq": last.seq, "digest": last.digest, "at": last.at, "kind": str(last.kind)})


def read_etcd_head(etcd: EtcdClient, run: str) -> JournalHead | None:
    """Read a run's journal head (its last event's number and hash) from etcd; None if etcd has none.

    Raises NoAnswer or InputInvalid.
    """
    entry = etcd.get_key(build_head_key(run))
    return parse_head(entry.text, f"{etcd.name}:{entry.key}") if entry else None


def fetch_event_lines(etcd: EtcdClient, run: str) -> bytes:
    """Return a run's journal in the format of its local file. Raises NoAnswer."""
    return join_event_lines(etcd.get_prefix(build_events_prefix(run)))


def fetch_events(etcd: EtcdClient, run: str) -> tuple[Event, ...]:
    """Return a run's events. Raises NoAnswer, or InputInvalid if they are damaged."""
    return parse_intact_events(fetch_event_lines(etcd, run), f"{etcd.name}:{build_events_prefix(run)}")


def join_event_lines(entries: Iterable[EtcdKeyValue]) -> bytes:
    """Join etcd values, one event each, into journal lines."""
    return b"".join(entry.text.encode() + b"\n" for entry in entries)


def parse_intact_events(raw: bytes, where: str) -> tuple[Event, ...]:
    """Parse journal lines read from etcd. Raises InputInvalid if any is corrupt or breaks the hash chain."""
    events = read_intact_prefix(raw)
    if len(events) != raw.count(b"\n"):
        what = Text("the run's journal in etcd is corrupt or was modified", "etcd 中的演练日志已损坏或被改动")
        raise InputInvalid(what, code="journal-corrupt", where=f"{where}:{len(events) + 1}")
    return events


def split_into_batches(events: Sequence[Event]) -> Iterator[list[Event]]:
    """Split events into batches that each fit in one transaction."""
    batch: list[Event] = []
    size = 0
    for event in events:
        length = len(event.to_line())
        if batch and (len(batch) == MAX_BATCH_EVENTS or size + length > MAX_BATCH_BYTES):
            yield batch
            batch, size = [], 0
        batch.append(event)
        size += length
    if batch:
        yield batch


class EtcdHeadDestination:
    """Stores only journal heads (the last event's number and hash) in an etcd cluster, such as the DR site's."""

    def __init__(self, etcd: EtcdClient) -> None:
        self._quorum, self.name = etcd, etcd.name

    def put(self, name: str, text: str) -> None:
        run = parse_head(text, name).run
        self._quorum.transact([], [build_put_op(build_head_key(run), text)])


def _revoke_lease(etcd: EtcdClient, lease: str) -> None:
    try:
        etcd.call("lease/revoke", {"ID": lease})
    except GovcloudError:
        return  # the lease expires by itself


def is_head_in_chain(head: JournalHead | None, events: Sequence[Event]) -> bool:
    """Return whether the stored journal is a prefix of `events`, judging by `head` (its last event's hash)."""
    if head is None:
        return True
    run = build_head(events).run
    return head.run == run and head.seq < len(events) and events[head.seq].digest == head.digest
