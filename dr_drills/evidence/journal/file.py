"""A drill's write-ahead journal: hash-chained events from one writer, each synced to disk before its action starts."""

import hashlib
import threading
from collections.abc import Iterable, Iterator, Mapping, Sequence
from pathlib import Path
from types import TracebackType
from typing import Self

from dr_drills.evidence.journal.clock import JournalClock, read_boot_id
from dr_drills.evidence.journal.event import JSON, Event, EventKind, build_next_event, encode_events
from dr_drills.evidence.journal.event_replicator import EventReplicator, JournalSyncStatus
from dr_drills.evidence.journal.head_replicator import HeadReplicator
from dr_drills.evidence.journal.heads import build_head, read_head, write_json_atomically, write_text_atomically
from dr_drills.evidence.journal.local import JOURNAL, LocalJournalStore
from dr_drills.evidence.journal.merge import MergedEvents, select_discarded_faults
from dr_drills.evidence.journal.replication import NO_REPLICATION, JournalSyncResult, ReplicationTargets, sync_with_etcd
from dr_drills.evidence.journal.verify import (
    JournalFinding,
    JournalHead,
    read_intact_prefix,
    split_lines,
    verify_journal,
)
from govcloud.errors import GateRefused, InputInvalid, OutsideFailed
from govcloud.interrupts import allow_interrupts
from govcloud.text import Text
from stacks.engine.journal import state_write_error

HEAD = "head.json"
TORN_PREVIEW_BYTES = 200
INTENT_WAIT_S = 0.25
BEGIN_WAIT_S = 3.0
END_WAIT_S = 5.0
REPLICATION_WAITS_S: Mapping[EventKind, float] = {
    EventKind.RUN_BEGAN: BEGIN_WAIT_S,
    EventKind.RESUMED: BEGIN_WAIT_S,
    EventKind.FAULT_INTENT: INTENT_WAIT_S,
    EventKind.STEP_INTENT: INTENT_WAIT_S,
}
"""How long to wait for an event to reach the shared etcd before its action starts. Healing never waits."""
_HEAD_COPY_EVENTS = frozenset({EventKind.PHASE_ENDED, EventKind.RUN_ENDED})


class Journal:
    """The open journal (hash-chained event log) of one drill, recovery or restore run.

    Create it with `begin` or `resume`; closing it or exiting releases its locks. Set `undoing` when the run starts
    to undo its faults; a full disk then no longer stops it.
    """

    def __init__(self, store: LocalJournalStore, sync: JournalSyncResult, clock: JournalClock) -> None:
        self.folder, self._store, self._clock = store.folder, store, clock
        self._events = list(sync.joined.events)
        self._lock = threading.Lock()
        self._head_replicator = HeadReplicator(sync.copies)
        self._replicator = (
            EventReplicator(sync.shared, self._events, sync.kept, sync.reach, sync.reason) if sync.shared else None
        )
        self._recorded_status = sync.reach
        self.undoing = False

    @classmethod
    def begin(
        cls,
        folder: Path,
        run: str,
        facts: Mapping[str, JSON],
        clock: JournalClock | None = None,
        targets: ReplicationTargets = NO_REPLICATION,
    ) -> Self:
        """Create the run directory and its journal. The first event holds {run, boot_id, store, stores, **facts}.

        Raises:
            GateRefused: the journal already exists (evidence is never overwritten), or another controller has the lock.
        """
        folder.mkdir(mode=0o700, parents=True, exist_ok=True)
        store = LocalJournalStore(folder, f"drill {run}")
        try:
            sync = _sync_new_run(store, targets, run)
        except BaseException:
            store.close()
            raise
        journal = cls(store, sync, clock or JournalClock())
        details = {"run": run, "boot_id": read_boot_id(), "store": sync.document(targets), "stores": targets.document()}
        journal.append(EventKind.RUN_BEGAN, "", **{**details, **facts})
        return journal

    @classmethod
    def resume(
        cls,
        folder: Path,
        facts: Mapping[str, JSON],
        clock: JournalClock | None = None,
        targets: ReplicationTargets = NO_REPLICATION,
    ) -> Self:
        """Reopen a journal, drop and record any incomplete last line, and append a resumed event.

        That event holds {boot_id, store, **facts}. Events that only the shared etcd has are merged in (see
        `merge_events`); `from_store` marks that the latest known events came from etcd.

        Raises:
            GateRefused: another controller holds the lock.
            InputInvalid: the journal is missing, corrupt or modified; the message names the line.
        """
        if not (folder / JOURNAL).is_file():
            raise _build_missing_error(folder)
        store = LocalJournalStore(folder, f"drill {folder.name}")
        try:
            events, torn = read_for_resume(folder)
            # A journal written on this machine has a head file next to it; one fetched from etcd does not.
            fetched = not (folder / HEAD).is_file()
            sync = sync_with_etcd(targets, folder.name, events)
            aside = write_merged_journal(store, sync.joined, events, torn=bool(torn))
        except BaseException:
            store.close()
            raise
        journal = cls(store, sync, clock or JournalClock())
        details: dict[str, JSON] = {"from_store": True} if fetched or len(sync.joined.events) > len(events) else {}
        journal.record_resume(sync.joined.aside, torn, {"store": sync.document(targets), **details, **aside, **facts})
        return journal

    @property
    def events(self) -> tuple[Event, ...]:
        return tuple(self._events)

    @property
    def head(self) -> JournalHead:
        """Return the journal's head: the sequence number and digest of its last event."""
        return build_head(self._events)

    def append(self, kind: EventKind, row: str, /, **data: JSON) -> Event:
        """Append an event. On return it is on disk, and also in the shared etcd if that responded in time.

        Raises:
            OutsideFailed: the disk is full (not raised while `undoing`).
            Superseded: another controller has taken over the run; the caller must not perform the event's action.
        """
        with allow_interrupts(0), self._lock:
            self._raise_if_superseded()
            self._record_status_change()
            event = self._record(kind, row, data, REPLICATION_WAITS_S.get(kind, 0.0))
            if kind in _HEAD_COPY_EVENTS:
                self._head_replicator.put(self.head)
            self._raise_if_superseded()
        return event

    def record_resume(self, aside: Sequence[Event], torn: bytes, facts: Mapping[str, JSON]) -> None:
        """Append the events that record a resumed run.

        These are a note of any incomplete last line that was dropped (`torn`), the `resumed` event, and a copy of each
        fault injection among the discarded events (`aside`), because those faults may still be active.
        """
        if torn:
            shown, digest = torn[:TORN_PREVIEW_BYTES].decode("utf-8", "replace"), hashlib.sha256(torn).hexdigest()
            self.append(EventKind.TORN_TAIL, "", bytes=len(torn), sha256=digest, begins_with=shown)
        self.append(EventKind.RESUMED, "", **{"boot_id": read_boot_id(), **facts})
        for event in select_discarded_faults(aside):
            self.append(EventKind.FAULT_INTENT, event.row, **{**event.data, "set_aside": event.seq})

    def flush(self, wait_s: float = END_WAIT_S) -> tuple[str, ...]:
        """Wait up to `wait_s` for replication; return the off-site locations that have the last event or its hash."""
        kept = (self._replicator.name,) if self._replicator and self._replicator.flush(wait_s) else ()
        return kept + self._head_replicator.flush(wait_s)

    def close(self) -> None:
        with self._lock:
            self._head_replicator.close(END_WAIT_S)
            if self._replicator:
                self._replicator.close(END_WAIT_S)
            self._store.close()

    def __enter__(self) -> Self:
        return self

    def __exit__(
        self, kind: type[BaseException] | None, error: BaseException | None, trace: TracebackType | None
    ) -> None:
        self.close()

    def _record(self, kind: EventKind, row: str, data: Mapping[str, JSON], wait_s: float) -> Event:
        last = self._events[-1] if self._events else None
        event = build_next_event(last, self._clock.now(), self._clock.seconds(), kind, row, data)
        try:
            self._store.write([event])
        except OutsideFailed:
            if not self.undoing:
                raise
        self._events.append(event)
        if self._replicator:
            self._replicator.submit(event, wait_s)
        full = self._store.full
        try:
            write_json_atomically(self.folder / HEAD, self.head.document())
        except OSError as error:
            full = error
        if full and not self.undoing:
            raise state_write_error(self.folder, full) from full
        return event

    def _raise_if_superseded(self) -> None:
        if self._replicator and self._replicator.refusal:
            raise self._replicator.refusal

    def _record_status_change(self) -> None:
        """Record one event when the shared etcd becomes unreachable, and one when it has caught up."""
        relay = self._replicator
        if relay is None or not self._events or relay.reach is self._recorded_status:
            return
        self._recorded_status = relay.reach
        if self._recorded_status is JournalSyncStatus.UNREACHABLE:
            why = {"missing": relay.pending_count, "why": relay.reason.en}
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
    problem = next(_filter_corruption(verify_journal(raw, None)), None)
    if problem:
        raise _build_corrupt_error(file, problem)
    return read_intact_prefix(raw)


def read_for_resume(folder: Path) -> tuple[tuple[Event, ...], bytes]:
    """Return a run's events and its incomplete last line. Raises InputInvalid if the journal is empty or corrupt."""
    raw = (folder / JOURNAL).read_bytes()
    problem = next(_filter_corruption(verify_journal(raw, read_head(folder / HEAD))), None)
    if problem:
        raise _build_corrupt_error(folder / JOURNAL, problem)
    if not (events := read_intact_prefix(raw)):
        raise _build_missing_error(folder)
    return events, split_lines(raw)[1]


def write_merged_journal(
    store: LocalJournalStore, joined: MergedEvents, local_events: Sequence[Event], *, torn: bool
) -> dict[str, JSON]:
    """Rewrite the journal file with the merged events, and save discarded events in a separate file.

    Return the details to record in the resumed event.
    """
    details: dict[str, JSON] = {}
    if joined.aside:
        name = f"aside-{joined.aside[-1].digest[:12]}.jsonl"
        write_text_atomically(store.folder / name, encode_events(joined.aside).decode())
        details = {"set_aside": {"file": name, "events": len(joined.aside), "after": joined.same - 1}}
    if torn or joined.events != tuple(local_events):
        if joined.same:
            # First point head.json at the last event that the old and new journal share, so it fits both after a crash.
            write_json_atomically(store.folder / HEAD, build_head(joined.events[: joined.same]).document())
        else:
            (store.folder / HEAD).unlink(missing_ok=True)
        store.replace(joined.events)
    return details


def _sync_new_run(store: LocalJournalStore, targets: ReplicationTargets, run: str) -> JournalSyncResult:
    """Synchronise with the shared etcd for a new run. Raises GateRefused if the run already has a journal."""
    if store.exists:
        raise _build_exists_error(str(store.folder))
    sync = sync_with_etcd(targets, run, ())
    if sync.joined.events:
        sync.close()
        raise _build_exists_error(targets.name)
    return sync


def _filter_corruption(findings: Iterable[JournalFinding]) -> Iterator[JournalFinding]:
    """Yield the findings that show a corrupt journal.

    A missing off-site copy of the last event's hash (V08) and a last line cut short by a crash (V09) are ignored.
    """
    return (finding for finding in findings if finding.rule not in {"V08", "V09"})


def _build_exists_error(where: str) -> GateRefused:
    return GateRefused(
        Text("this run already has a journal, and evidence is never overwritten", "该演练已有日志，证据不允许覆盖"),
        code="journal-already-exists",
        where=where,
        fix=Text(
            "run `govcloud drill resume` or `govcloud drill heal`, or start a new run",
            "请执行 `govcloud drill resume` 或 `govcloud drill heal`，或开始新的演练",
        ),
    )


def _build_missing_error(folder: Path) -> InputInvalid:
    return InputInvalid(
        Text("no drill journal found in this directory", "该目录中没有演练日志"),
        code="journal-missing",
        where=str(folder),
    )


def _build_corrupt_error(file: Path, finding: JournalFinding) -> InputInvalid:
    return InputInvalid(
        finding.message,
        code="journal-corrupt",
        where=f"{file}:{finding.line}",
        fix=Text("run `govcloud report verify` to list all problems", "查看全部问题：govcloud report verify"),
    )
