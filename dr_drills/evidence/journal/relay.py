"""Replicates journal events to the shared etcd in a background thread, so that the writer rarely has to wait."""

from __future__ import annotations

import threading
import time
from collections.abc import Sequence
from enum import StrEnum

from dr_drills.evidence.journal.event import Event, EventKind
from dr_drills.evidence.journal.shared import LockLost, SharedStore, head_is_of
from dr_drills.evidence.journal.store import Held, Superseded
from govcloud.errors import GovcloudError
from govcloud.parallel import NoAnswer
from govcloud.text import Text

RETRY_S = 1.0
JOIN_S = 1.0


class Reach(StrEnum):
    """The state of a journal's replication to the shared etcd."""

    KEEPS = "keeps"
    AWAY = "away"
    SUPERSEDED = "superseded"


class Relay:
    """Replicates events to etcd and renews the drill lock. The first `kept` of the initial `events` are in etcd."""

    def __init__(self, store: SharedStore, events: Sequence[Event], kept: int, reach: Reach, reason: Text) -> None:
        self._store, self._events, self._kept = store, list(events), kept
        self._turn = threading.Condition()
        self._closing_s: float | None = None
        self._renewed_s = time.monotonic()
        self.reach, self.reason = reach, reason
        self.refusal: Superseded | None = None
        self._thread = threading.Thread(target=self._work, name="journal-relay", daemon=True)
        self._thread.start()

    @property
    def name(self) -> str:
        return self._store.name

    @property
    def missing(self) -> int:
        """Return the number of events that etcd has not yet confirmed."""
        return len(self._events) - self._kept

    def offer(self, event: Event, wait_s: float) -> None:
        """Queue an event and wait up to `wait_s` for etcd to confirm it. Does not wait while etcd is unreachable."""
        with self._turn:
            self._events.append(event)
            self._turn.notify_all()
            if wait_s and self.reach is Reach.KEEPS and not self._turn.wait_for(self._is_settled, wait_s):
                self._lose(Text(f"no response within {wait_s:g} s", f"超过 {wait_s:g} 秒未响应"))

    def settle(self, wait_s: float) -> bool:
        """Wait up to `wait_s` for etcd to have all events, and return whether it does."""
        with self._turn:
            return (
                self._turn.wait_for(lambda: not self.missing or self.reach is Reach.SUPERSEDED, wait_s)
                and not self.missing
            )

    def close(self, wait_s: float) -> None:
        """Flush for up to `wait_s`, then release the lock. If etcd is unreachable, the lock expires by itself."""
        self.settle(wait_s)
        with self._turn:
            self._closing_s = time.monotonic()
            self._turn.notify_all()
        self._thread.join(JOIN_S)
        if self.reach is Reach.KEEPS:
            self._store.close()

    def _is_settled(self) -> bool:
        return not self.missing or self.reach is not Reach.KEEPS

    def _work(self) -> None:
        while self._closing_s is None and self.reach is not Reach.SUPERSEDED:
            try:
                self._carry()
            except Superseded as error:
                self._end(error)
            except LockLost:
                continue
            except GovcloudError as error:
                with self._turn:
                    self._lose(error.what)
                    self._turn.wait_for(lambda: self._closing_s is not None, RETRY_S)
            else:
                with self._turn:
                    self._turn.wait_for(self._has_work, max(0.0, self._due_s() - time.monotonic()))

    def _carry(self) -> None:
        if not self._store.holds:
            self._regain()
        if time.monotonic() >= self._due_s():
            began = time.monotonic()
            self._store.keep()
            self._renewed_s = began
        with self._turn:
            kept, due = self._kept, tuple(self._events[self._kept :])
        if due:
            self._store.write(due)
        with self._turn:
            self._kept = kept + len(due)
            self.reach = Reach.AWAY if self.missing and self.reach is Reach.AWAY else Reach.KEEPS
            self._turn.notify_all()

    def _regain(self) -> None:
        """Reacquire the lock, and check that the events now in etcd are a prefix of the local ones."""
        began = time.monotonic()
        try:
            self._store.take()
        except Held as error:
            raise self._other(error.holder) from error
        self._renewed_s = began
        head = self._store.head()
        if not head_is_of(head, self._events):
            self._store.close()
            raise self._other(f"its last event is {head.seq}, {head.at}" if head else "?")
        with self._turn:
            self._kept = head.seq + 1 if head else 0

    def _other(self, who: object) -> GovcloudError:
        """Build the error for a competing controller. After a break-glass resume, it does not supersede this one."""
        if any(event.kind == EventKind.BREAK_GLASS for event in self._events):
            what = Text(
                f"another controller holds the drill lock in etcd: {who}", f"另一个控制端持有 etcd 中的演练锁：{who}"
            )
            return NoAnswer(what, code="break-glass-lock-contended")
        return Superseded(who, self._store.name)

    def _has_work(self) -> bool:
        return bool(self.missing) or self._closing_s is not None

    def _due_s(self) -> float:
        return self._renewed_s + self._store.ttl_s / 3

    def _lose(self, reason: Text) -> None:
        if self.reach is Reach.KEEPS:
            self.reach, self.reason = Reach.AWAY, reason
        self._turn.notify_all()

    def _end(self, error: Superseded) -> None:
        with self._turn:
            self.refusal, self.reach = error, Reach.SUPERSEDED
            self._turn.notify_all()
