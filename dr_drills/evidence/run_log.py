"""Writes a drill's events to its journal, before and after each action, and passes each event to a listener."""

from collections.abc import Callable, Iterator
from contextlib import contextmanager
from typing import Any

from dr_drills.evidence.journal.event import Event, EventKind
from dr_drills.evidence.journal.file import Journal


class RunLog:
    """Writes events to a journal and tracks the current phase. `seconds` is the journal's monotonic clock."""

    def __init__(self, journal: Journal, notify: Callable[[Event], None], seconds: Callable[[], float]) -> None:
        self._journal, self._notify, self._seconds = journal, notify, seconds
        self._phase, self._began = "", 0.0

    @property
    def events(self) -> tuple[Event, ...]:
        return self._journal.events

    def start_rollback(self) -> None:
        """Mark that the drill is only undoing its faults now, so that a full disk no longer stops it."""
        self._journal.undoing = True

    def write(self, kind: EventKind, row: str, **data: Any) -> Event:
        """Write an event to the journal and pass it to the listener.

        If the journal first inserts an event of its own, such as "etcd unreachable", the listener gets that too.
        """
        known = len(self._journal.events)
        event = self._journal.append(kind, row, **data)
        for fresh in self._journal.events[known:]:
            self._notify(fresh)
        return event

    def enter_phase(self, phase: str) -> None:
        """Record the start of a drill phase. The previous phase, if still open, is recorded as passed."""
        if phase != self._phase:
            self.end_phase()
            self.write(EventKind.PHASE_BEGAN, phase, phase=phase)
            self._phase, self._began = phase, self._seconds()

    def end_phase(self, verdict: str = "pass", **more: Any) -> None:
        """Record the end of the current drill phase with its duration and verdict. Do nothing if no phase is open."""
        if self._phase:
            phase, self._phase = self._phase, ""
            seconds = round(self._seconds() - self._began, 3)
            self.write(EventKind.PHASE_ENDED, phase, phase=phase, seconds=seconds, verdict=verdict, **more)

    @contextmanager
    def phase(self, phase: str) -> Iterator[None]:
        """Record the block as one drill phase. If the block raises, the phase ends with the verdict unknown."""
        self.enter_phase(phase)
        try:
            yield
        except BaseException:
            self.end_phase("unknown")
            raise
        self.end_phase()
