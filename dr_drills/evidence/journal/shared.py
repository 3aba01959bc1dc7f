"""Journal storage in the etcd cluster that the sites share. Every write checks the cloud's single drill lock."""

from __future__ import annotations

import json
import time
from collections.abc import Iterable, Iterator, Sequence

from dr_drills.evidence.journal.event import Event
from dr_drills.evidence.journal.heads import head_of, parse_head
from dr_drills.evidence.journal.holder import Holder
from dr_drills.evidence.journal.quorum import Quorum, Row, created_at, putting, ranged, reading
from dr_drills.evidence.journal.store import Held, Superseded
from dr_drills.evidence.journal.verify import Head, sound_events
from govcloud.errors import GovcloudError, InputInvalid
from govcloud.parallel import NoAnswer
from govcloud.text import Text
from health.probes.etcd import coded

PREFIX = "/govcloud/drills/"
LOCK = PREFIX + "lock"
TTL_S = 15
PATIENCE_S = 3.0
"""Extra time, beyond the lease TTL, that a resuming controller waits for a possibly dead holder's lock to expire."""
POLL_S = 0.5
MOST_EVENTS, MOST_BYTES = 60, 400_000
"""Limits for one transaction; etcd allows 128 operations and 1.5 MB."""


class LockLost(NoAnswer):
    """The drill lock's lease expired, and no other controller has taken the lock."""

    code = "drill-lock-expired"


class SharedStore:
    """One run's journal in etcd. Writes succeed only while this controller holds the drill lock."""

    def __init__(self, quorum: Quorum, run: str, command: str, ttl_s: int) -> None:
        self.quorum, self.name, self.run, self.ttl_s = quorum, quorum.name, run, ttl_s
        self._me = Holder.myself(command)
        self._fence, self._lease = 0, ""

    @property
    def holds(self) -> bool:
        """Return whether this controller acquired the lock and is not known to have lost it."""
        return self._fence > 0

    def take(self, patience_s: float = 0.0) -> None:
        """Acquire the drill lock. If its holder has stopped renewing it, wait up to `timeout_s` for it to expire.

        Raises:
            Held: another controller holds the lock; the message names it.
            NoAnswer: etcd is unreachable or has no quorum.
        """
        until, left = time.monotonic() + patience_s, self.ttl_s + 1
        while (other := self._try()) is not None:
            now_left = self._seconds_left(other.lease)
            if now_left > left or time.monotonic() >= until:
                raise Held(Holder.parse(other.text) or "?", self.name)
            left = now_left
            time.sleep(POLL_S)

    def keep(self) -> None:
        """Renew the lock's lease. Raises LockLost if it has expired, or NoAnswer."""
        said = self.quorum.call("lease/keepalive", {"ID": self._lease})
        if int((said.get("result") or {}).get("TTL") or 0) <= 0:
            self._fence = 0
            raise LockLost(Text("the drill lock's lease has expired", "演练锁的租约已到期"))

    def head(self) -> Head | None:
        """Return the run's head in etcd, or None. Raises NoAnswer, or InputInvalid if the head is malformed."""
        return head_under(self.quorum, self.run)

    def lines(self) -> bytes:
        return lines_in(self.quorum.below(events_under(self.run)))

    def write(self, events: Sequence[Event]) -> None:
        """Write events in atomic batches, each with the new head. Idempotent.

        Raises:
            Superseded: another controller holds the lock.
            LockLost: the lock has expired.
            NoAnswer: the outcome is unknown.
        """
        for part in parts(events):
            puts = [putting(event_key(self.run, event.seq), event.line().decode()[:-1]) for event in part]
            self._fenced([*puts, putting(head_key(self.run), head_text(self.run, part[-1]))])

    def cut(self, seq: int) -> None:
        """Delete the events from `seq` on, which a break-glass resume has replaced. Raises the same as `write`."""
        key = event_key(self.run, seq)
        page = ranged(events_under(self.run), key, "0")
        self._fenced([{"requestDeleteRange": {"key": page["key"], "range_end": page["range_end"]}}])

    def close(self) -> None:
        """Release the lock. If that fails, it expires with its lease."""
        if self._lease:
            lease, self._lease, self._fence = self._lease, "", 0
            _revoke(self.quorum, lease)

    def _fenced(self, do: list[object]) -> None:
        answer = self.quorum.transact([created_at(LOCK, self._fence)], do, [reading(LOCK)])
        if answer.done:
            return
        self._fence = 0
        if answer.rows:
            raise Superseded(Holder.parse(answer.rows[0].text) or "?", self.name)
        raise LockLost(Text("the drill lock has expired", "演练锁已到期"))

    def _try(self) -> Row | None:
        """Try once to acquire the lock. Return None on success, else the existing lock key."""
        lease = str(self.quorum.call("lease/grant", {"TTL": str(self.ttl_s)})["ID"])
        mine = putting(LOCK, self._me.text(), lease)
        answer = self.quorum.transact([created_at(LOCK, 0)], [mine], [reading(LOCK)])
        if answer.done:
            self._fence, self._lease = answer.revision, lease
            return None
        _revoke(self.quorum, lease)
        there = answer.rows[0]
        holder = Holder.parse(there.text)
        if holder == self._me:
            # An earlier attempt acquired the lock, but its response was lost.
            self._fence, self._lease = there.created, there.lease
            return None
        if holder and holder.is_dead:
            gone = [{"requestDeleteRange": {"key": coded(LOCK)}}]
            self.quorum.transact([created_at(LOCK, there.created)], gone)
            return self._try()
        return there

    def _seconds_left(self, lease: str) -> int:
        return int(self.quorum.call("lease/timetolive", {"ID": lease}).get("TTL") or 0)


def events_under(run: str) -> str:
    return f"{PREFIX}runs/{run}/"


def event_key(run: str, seq: int) -> str:
    return f"{events_under(run)}{seq:08d}"


def head_key(run: str) -> str:
    return f"{PREFIX}heads/{run}"


def head_text(run: str, last: Event) -> str:
    """Return a run's head as JSON for etcd, including the kind of the last event."""
    return json.dumps({"run": run, "seq": last.seq, "digest": last.digest, "at": last.at, "kind": str(last.kind)})


def head_under(quorum: Quorum, run: str) -> Head | None:
    """Read a run's head from etcd; return None if there is none. Raises NoAnswer or InputInvalid."""
    row = quorum.row(head_key(run))
    return parse_head(row.text, f"{quorum.name}:{row.key}") if row else None


def lines_in(rows: Iterable[Row]) -> bytes:
    """Join etcd values, one event each, into journal lines."""
    return b"".join(row.text.encode() + b"\n" for row in rows)


def sound(raw: bytes, where: str) -> tuple[Event, ...]:
    """Parse journal lines read from etcd. Raises InputInvalid if any is corrupt or breaks the hash chain."""
    events = sound_events(raw)
    if len(events) != raw.count(b"\n"):
        what = Text("the run's journal in etcd is corrupt or was modified", "etcd 中的演练日志已损坏或被改动")
        raise InputInvalid(what, code="journal-corrupt", where=f"{where}:{len(events) + 1}")
    return events


def parts(events: Sequence[Event]) -> Iterator[list[Event]]:
    """Split events into batches that each fit in one transaction."""
    part: list[Event] = []
    size = 0
    for event in events:
        length = len(event.line())
        if part and (len(part) == MOST_EVENTS or size + length > MOST_BYTES):
            yield part
            part, size = [], 0
        part.append(event)
        size += length
    if part:
        yield part


class HeadsAt:
    """A HeadDestination in an etcd cluster that stores only heads, such as the DR site's own cluster."""

    def __init__(self, quorum: Quorum) -> None:
        self._quorum, self.name = quorum, quorum.name

    def put(self, name: str, text: str) -> None:
        run = parse_head(text, name).run
        self._quorum.transact([], [putting(head_key(run), text)])


def _revoke(quorum: Quorum, lease: str) -> None:
    try:
        quorum.call("lease/revoke", {"ID": lease})
    except GovcloudError:
        return  # the lease expires by itself


def head_is_of(head: Head | None, events: Sequence[Event]) -> bool:
    """Return whether the head matches one of these events, so that the stored journal is a prefix of them."""
    if head is None:
        return True
    run = head_of(events).run
    return head.run == run and head.seq < len(events) and events[head.seq].digest == head.digest
