"""Writes a run's events (the intent before each action, the outcome after) and notifies a listener of each."""

from __future__ import annotations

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
        """Switch to rollback mode, in which a full disk no longer stops the run."""
        self._journal.undoing = True

    def write(self, kind: EventKind, row: str, **data: Any) -> Event:
        """Write an event and notify the listener of it, and of any status event that the journal inserted first."""
        known = len(self._journal.events)
        event = self._journal.append(kind, row, **data)
        for fresh in self._journal.events[known:]:
            self._notify(fresh)
        return event

    def enter_phase(self, phase: str) -> None:
        """Start a phase, first ending the current one with the verdict pass."""
        if phase != self._phase:
            self.end_phase()
            self.write(EventKind.PHASE_BEGAN, phase, phase=phase)
            self._phase, self._began = phase, self._seconds()

    def end_phase(self, verdict: str = "pass", **more: Any) -> None:
        """End the open phase, if there is one."""
        if self._phase:
            phase, self._phase = self._phase, ""
            seconds = round(self._seconds() - self._began, 3)
            self.write(EventKind.PHASE_ENDED, phase, phase=phase, seconds=seconds, verdict=verdict, **more)

    @contextmanager
    def phase(self, phase: str) -> Iterator[None]:
        """Run the block as a phase. If it raises, the phase ends with the verdict unknown."""
        self.enter_phase(phase)
        try:
            yield
        except BaseException:
            self.end_phase("unknown")
            raise
        self.end_phase()
