"""Replicates a drill's journal to the sites' shared etcd in a background thread, so the drill rarely has to wait."""

import threading
import time
from collections.abc import Sequence
from enum import StrEnum

from dr_drills.evidence.journal.etcd_store import EtcdJournalStore, LockLost, is_head_in_chain
from dr_drills.evidence.journal.event import Event, EventKind
from dr_drills.evidence.journal.lock_holder import Held, Superseded
from govcloud.errors import GovcloudError
from govcloud.parallel import NoAnswer
from govcloud.text import Text

RETRY_DELAY_S = 1.0
THREAD_JOIN_TIMEOUT_S = 1.0


class JournalSyncStatus(StrEnum):
    """The state of a journal's replication to the shared etcd."""

    IN_SYNC = "keeps"
    UNREACHABLE = "away"
    SUPERSEDED = "superseded"


class EventReplicator:
    """A background thread that copies a run's journal events to etcd and renews the drill lock.

    `kept` is the number of `events` that etcd already has.
    """

    def __init__(
        self, store: EtcdJournalStore, events: Sequence[Event], kept: int, reach: JournalSyncStatus, reason: Text
    ) -> None:
        self._store, self._events, self._replicated_count = store, list(events), kept
        self._condition = threading.Condition()
        self._closing_s: float | None = None
        self._renewed_s = time.monotonic()
        self.reach, self.reason = reach, reason
        self.refusal: Superseded | None = None
        self._thread = threading.Thread(target=self._run_worker, name="journal-relay", daemon=True)
        self._thread.start()

    @property
    def name(self) -> str:
        return self._store.name

    @property
    def pending_count(self) -> int:
        """Return the number of events that etcd has not yet confirmed."""
        return len(self._events) - self._replicated_count

    def submit(self, event: Event, wait_s: float) -> None:
        """Queue an event and wait up to `wait_s` for etcd to confirm it. Does not wait while etcd is unreachable."""
        with self._condition:
            self._events.append(event)
            self._condition.notify_all()
            if (
                wait_s
                and self.reach is JournalSyncStatus.IN_SYNC
                and not self._condition.wait_for(self._is_settled, wait_s)
            ):
                self._mark_unreachable(Text(f"no response within {wait_s:g} s", f"超过 {wait_s:g} 秒未响应"))

    def flush(self, wait_s: float) -> bool:
        """Wait up to `wait_s` for etcd to have all events, and return whether it does."""
        with self._condition:
            return (
                self._condition.wait_for(
                    lambda: not self.pending_count or self.reach is JournalSyncStatus.SUPERSEDED, wait_s
                )
                and not self.pending_count
            )

    def close(self, wait_s: float) -> None:
        """Flush for up to `wait_s`, then release the lock. If etcd is unreachable, the lock expires by itself."""
        self.flush(wait_s)
        with self._condition:
            self._closing_s = time.monotonic()
            self._condition.notify_all()
        self._thread.join(THREAD_JOIN_TIMEOUT_S)
        if self.reach is JournalSyncStatus.IN_SYNC:
            self._store.close()

    def _is_settled(self) -> bool:
        return not self.pending_count or self.reach is not JournalSyncStatus.IN_SYNC

    def _run_worker(self) -> None:
        while self._closing_s is None and self.reach is not JournalSyncStatus.SUPERSEDED:
            try:
                self._replicate_pending()
            except Superseded as error:
                self._mark_superseded(error)
            except LockLost:
                continue
            except GovcloudError as error:
                with self._condition:
                    self._mark_unreachable(error.what)
                    self._condition.wait_for(lambda: self._closing_s is not None, RETRY_DELAY_S)
            else:
                with self._condition:
                    self._condition.wait_for(self._has_work, max(0.0, self._get_next_renewal_s() - time.monotonic()))

    def _replicate_pending(self) -> None:
        if not self._store.has_lock:
            self._reacquire_lock()
        if time.monotonic() >= self._get_next_renewal_s():
            began = time.monotonic()
            self._store.renew_lease()
            self._renewed_s = began
        with self._condition:
            kept, due = self._replicated_count, tuple(self._events[self._replicated_count :])
        if due:
            self._store.write(due)
        with self._condition:
            self._replicated_count = kept + len(due)
            self.reach = (
                JournalSyncStatus.UNREACHABLE
                if self.pending_count and self.reach is JournalSyncStatus.UNREACHABLE
                else JournalSyncStatus.IN_SYNC
            )
            self._condition.notify_all()

    def _reacquire_lock(self) -> None:
        """Reacquire the lock, and check that the events now in etcd are a prefix of the local ones."""
        began = time.monotonic()
        try:
            self._store.acquire_lock()
        except Held as error:
            raise self._build_conflict_error(error.holder) from error
        self._renewed_s = began
        head = self._store.read_head()
        if not is_head_in_chain(head, self._events):
            self._store.close()
            raise self._build_conflict_error(f"its last event is {head.seq}, {head.at}" if head else "?")
        with self._condition:
            self._replicated_count = head.seq + 1 if head else 0

    def _build_conflict_error(self, who: object) -> GovcloudError:
        """Build the error to raise when another govcloud process holds the drill lock or has written to the journal.

        Normally the error is Superseded, which stops this process. If two people authorised this run to continue
        without etcd (break-glass), the error is NoAnswer instead, and the run continues.
        """
        if any(event.kind == EventKind.BREAK_GLASS for event in self._events):
            what = Text(
                f"another controller holds the drill lock in etcd: {who}", f"另一个控制端持有 etcd 中的演练锁：{who}"
            )
            return NoAnswer(what, code="break-glass-lock-contended")
        return Superseded(who, self._store.name)

    def _has_work(self) -> bool:
        return bool(self.pending_count) or self._closing_s is not None

    def _get_next_renewal_s(self) -> float:
        return self._renewed_s + self._store.ttl_s / 3

    def _mark_unreachable(self, reason: Text) -> None:
        if self.reach is JournalSyncStatus.IN_SYNC:
            self.reach, self.reason = JournalSyncStatus.UNREACHABLE, reason
        self._condition.notify_all()

    def _mark_superseded(self, error: Superseded) -> None:
        with self._condition:
            self.refusal, self.reach = error, JournalSyncStatus.SUPERSEDED
            self._condition.notify_all()
