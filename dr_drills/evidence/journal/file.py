"""A run's write-ahead journal: hash-chained events from one writer, each synced to disk before its action starts."""

from __future__ import annotations

import hashlib
import threading
from collections.abc import Iterable, Iterator, Mapping, Sequence
from pathlib import Path
from types import TracebackType
from typing import Self

from dr_drills.evidence.journal.clock import Clock, boot_id
from dr_drills.evidence.journal.copies import Copies
from dr_drills.evidence.journal.elsewhere import NOWHERE, Elsewhere, Met, meet
from dr_drills.evidence.journal.event import JSON, Event, EventKind, lines_of, next_event
from dr_drills.evidence.journal.heads import head_of, put_text, put_whole, read_head
from dr_drills.evidence.journal.joining import Joined, carried_over
from dr_drills.evidence.journal.local import JOURNAL, FileStore
from dr_drills.evidence.journal.relay import Reach, Relay
from dr_drills.evidence.journal.verify import Finding, Head, check, sound_events, split
from govcloud.errors import GateRefused, InputInvalid, OutsideFailed
from govcloud.interrupts import interruptions
from govcloud.text import Text
from stacks.engine.journal import no_room

__all__ = ["HEAD", "JOURNAL", "Journal", "read_events"]

HEAD = "head.json"
TORN_SHOWN = 200
INTENT_WAIT_S = 0.25
BEGIN_WAIT_S = 3.0
END_WAIT_S = 5.0
WAITS_S: Mapping[EventKind, float] = {
    EventKind.RUN_BEGAN: BEGIN_WAIT_S,
    EventKind.RESUMED: BEGIN_WAIT_S,
    EventKind.FAULT_INTENT: INTENT_WAIT_S,
    EventKind.STEP_INTENT: INTENT_WAIT_S,
}
"""How long to wait for an event to reach the shared etcd before its action starts. Healing never waits."""
_HEADS_AT = frozenset({EventKind.PHASE_ENDED, EventKind.RUN_ENDED})


class Journal:
    """The open journal of one run. Create it with `begin` or `resume`; closing it or exiting releases its locks.

    Set `undoing` once only rollback remains. From then on a full disk no longer stops the run.
    """

    def __init__(self, store: FileStore, met: Met, clock: Clock) -> None:
        self.folder, self._store, self._clock = store.folder, store, clock
        self._events = list(met.joined.events)
        self._turn = threading.Lock()
        self._copies = Copies(met.copies)
        self._relay = Relay(met.shared, self._events, met.kept, met.reach, met.reason) if met.shared else None
        self._said = met.reach
        self.undoing = False

    @classmethod
    def begin(
        cls,
        folder: Path,
        run: str,
        facts: Mapping[str, JSON],
        clock: Clock | None = None,
        elsewhere: Elsewhere = NOWHERE,
    ) -> Self:
        """Create the run directory and its journal. The first event holds {run, boot_id, store, stores, **facts}.

        Raises:
            GateRefused: the journal already exists (evidence is never overwritten), or another controller has the lock.
        """
        folder.mkdir(mode=0o700, parents=True, exist_ok=True)
        store = FileStore(folder, f"drill {run}")
        try:
            met = _fresh(store, elsewhere, run)
        except BaseException:
            store.close()
            raise
        journal = cls(store, met, clock or Clock())
        told = {"run": run, "boot_id": boot_id(), "store": met.document(elsewhere), "stores": elsewhere.document()}
        journal.append(EventKind.RUN_BEGAN, "", **{**told, **facts})
        return journal

    @classmethod
    def resume(
        cls, folder: Path, facts: Mapping[str, JSON], clock: Clock | None = None, elsewhere: Elsewhere = NOWHERE
    ) -> Self:
        """Reopen a journal, drop and record any incomplete last line, and append a resumed event.

        That event holds {boot_id, store, **facts}. Events that only the shared etcd has are merged in (see
        `merge_events`); `from_store` marks that the latest known events came from etcd.

        Raises:
            GateRefused: another controller holds the lock.
            InputInvalid: the journal is missing, corrupt or modified; the message names the line.
        """
        if not (folder / JOURNAL).is_file():
            raise _none(folder)
        store = FileStore(folder, f"drill {folder.name}")
        try:
            events, torn = for_resuming(folder)
            # A journal written on this machine has a head file next to it; one fetched from etcd does not.
            fetched = not (folder / HEAD).is_file()
            met = meet(elsewhere, folder.name, events)
            aside = settle(store, met.joined, events, torn=bool(torn))
        except BaseException:
            store.close()
            raise
        journal = cls(store, met, clock or Clock())
        told: dict[str, JSON] = {"from_store": True} if fetched or len(met.joined.events) > len(events) else {}
        journal.tell_resumed(met.joined.aside, torn, {"store": met.document(elsewhere), **told, **aside, **facts})
        return journal

    @property
    def events(self) -> tuple[Event, ...]:
        return tuple(self._events)

    @property
    def head(self) -> Head:
        """Return the journal's head: the sequence number and digest of its last event."""
        return head_of(self._events)

    def append(self, kind: EventKind, row: str, /, **data: JSON) -> Event:
        """Append an event. On return it is on disk, and also in the shared etcd if that responded in time.

        Raises:
            OutsideFailed: the disk is full (not raised while `undoing`).
            Superseded: another controller has taken over the run; the caller must not perform the event's action.
        """
        with interruptions(0), self._turn:
            self._refuse()
            self._tell_reach()
            event = self._record(kind, row, data, WAITS_S.get(kind, 0.0))
            if kind in _HEADS_AT:
                self._copies.put(self.head)
            self._refuse()
        return event

    def tell_resumed(self, aside: Sequence[Event], torn: bytes, facts: Mapping[str, JSON]) -> None:
        """Record any dropped incomplete line, the resumed event, and discarded faults that may still be active."""
        if torn:
            shown, digest = torn[:TORN_SHOWN].decode("utf-8", "replace"), hashlib.sha256(torn).hexdigest()
            self.append(EventKind.TORN_TAIL, "", bytes=len(torn), sha256=digest, begins_with=shown)
        self.append(EventKind.RESUMED, "", **{"boot_id": boot_id(), **facts})
        for event in carried_over(aside):
            self.append(EventKind.FAULT_INTENT, event.row, **{**event.data, "set_aside": event.seq})

    def settle(self, wait_s: float = END_WAIT_S) -> tuple[str, ...]:
        """Wait up to `wait_s` for replication; return the names of the targets that have the newest head."""
        kept = (self._relay.name,) if self._relay and self._relay.settle(wait_s) else ()
        return kept + self._copies.settle(wait_s)

    def close(self) -> None:
        with self._turn:
            self._copies.close(END_WAIT_S)
            if self._relay:
                self._relay.close(END_WAIT_S)
            self._store.close()

    def __enter__(self) -> Self:
        return self

    def __exit__(
        self, kind: type[BaseException] | None, error: BaseException | None, trace: TracebackType | None
    ) -> None:
        self.close()

    def _record(self, kind: EventKind, row: str, data: Mapping[str, JSON], wait_s: float) -> Event:
        last = self._events[-1] if self._events else None
        event = next_event(last, self._clock.now(), self._clock.seconds(), kind, row, data)
        try:
            self._store.write([event])
        except OutsideFailed:
            if not self.undoing:
                raise
        self._events.append(event)
        if self._relay:
            self._relay.offer(event, wait_s)
        full = self._store.full
        try:
            put_text(self.folder / HEAD, self.head.document())
        except OSError as error:
            full = error
        if full and not self.undoing:
            raise no_room(self.folder, full) from full
        return event

    def _refuse(self) -> None:
        if self._relay and self._relay.refusal:
            raise self._relay.refusal

    def _tell_reach(self) -> None:
        """Record one event when the shared etcd becomes unreachable, and one when it has caught up."""
        relay = self._relay
        if relay is None or not self._events or relay.reach is self._said:
            return
        self._said = relay.reach
        if self._said is Reach.AWAY:
            why = {"missing": relay.missing, "why": relay.reason.en}
            self._record(EventKind.STORE_LOST, "", {"store": relay.name, **why}, 0.0)
        else:
            self._record(EventKind.STORE_BACK, "", {"store": relay.name}, 0.0)


def read_events(path: Path) -> tuple[Event, ...]:
    """Read the events from a journal file or run directory, ignoring an incomplete last line.

    Raises:
        InputInvalid: a line is corrupt or breaks the hash chain.
    """
    file = path / JOURNAL if path.is_dir() else path
    raw = file.read_bytes()
    wrong = next(_real(check(raw, None)), None)
    if wrong:
        raise _damaged(file, wrong)
    return sound_events(raw)


def for_resuming(folder: Path) -> tuple[tuple[Event, ...], bytes]:
    """Return a run's events and its incomplete last line. Raises InputInvalid if the journal is empty or corrupt."""
    raw = (folder / JOURNAL).read_bytes()
    wrong = next(_real(check(raw, read_head(folder / HEAD))), None)
    if wrong:
        raise _damaged(folder / JOURNAL, wrong)
    if not (events := sound_events(raw)):
        raise _none(folder)
    return events, split(raw)[1]


def settle(store: FileStore, joined: Joined, here: Sequence[Event], *, torn: bool) -> dict[str, JSON]:
    """Rewrite the journal file with the merged events, and save discarded events in a separate file.

    Return the details to record in the resumed event.
    """
    said: dict[str, JSON] = {}
    if joined.aside:
        name = f"aside-{joined.aside[-1].digest[:12]}.jsonl"
        put_whole(store.folder / name, lines_of(joined.aside).decode())
        said = {"set_aside": {"file": name, "events": len(joined.aside), "after": joined.same - 1}}
    if torn or joined.events != tuple(here):
        if joined.same:
            # Move the head to the common prefix first, so that after a crash it matches both the old and the new file.
            put_text(store.folder / HEAD, head_of(joined.events[: joined.same]).document())
        else:
            (store.folder / HEAD).unlink(missing_ok=True)
        store.replace(joined.events)
    return said


def _fresh(store: FileStore, elsewhere: Elsewhere, run: str) -> Met:
    """Synchronise with the shared etcd for a new run. Raises GateRefused if the run already has a journal."""
    if store.exists:
        raise _already(str(store.folder))
    met = meet(elsewhere, run, ())
    if met.joined.events:
        met.close()
        raise _already(elsewhere.name)
    return met


def _real(findings: Iterable[Finding]) -> Iterator[Finding]:
    """Yield the findings that indicate corruption: all but a missing head (V08) and a line cut by a crash (V09)."""
    return (finding for finding in findings if finding.rule not in {"V08", "V09"})


def _already(where: str) -> GateRefused:
    return GateRefused(
        Text("this run already has a journal, and evidence is never overwritten", "该演练已有日志，证据不允许覆盖"),
        code="journal-already-exists",
        where=where,
        fix=Text("resume or heal the run, or start a new one", "请继续该演练或撤除其故障，或开始新的演练"),
    )


def _none(folder: Path) -> InputInvalid:
    return InputInvalid(
        Text("no drill journal found in this directory", "该目录中没有演练日志"),
        code="journal-missing",
        where=str(folder),
    )


def _damaged(file: Path, finding: Finding) -> InputInvalid:
    return InputInvalid(
        finding.message,
        code="journal-corrupt",
        where=f"{file}:{finding.line}",
        fix=Text("run `govcloud report verify` to list all problems", "查看全部问题：govcloud report verify"),
    )
