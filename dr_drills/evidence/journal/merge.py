"""Merges the local and the etcd copy of a journal to decide which events a resumed run continues from."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass

from dr_drills.evidence.journal.event import Event, EventKind


@dataclass(frozen=True)
class MergedEvents:
    """The result of merging two copies of a journal.

    `aside` holds the discarded events of the losing copy, which are kept as evidence. `same` is the length of the
    common prefix.
    """

    events: tuple[Event, ...]
    aside: tuple[Event, ...]
    same: int

    @property
    def last(self) -> Event | None:
        return self.events[-1] if self.events else None


def merge_events(local: Sequence[Event], remote: Sequence[Event]) -> MergedEvents:
    """Merge the local and the etcd events. If one is a prefix of the other, the longer one wins.

    If they diverged, etcd wins, because the local events came from a controller that was cut off. The exception is a
    local break-glass event: two people authorised that branch, so it wins.
    """
    same = next(
        (n for n, (a, b) in enumerate(zip(local, remote, strict=False)) if a != b), min(len(local), len(remote))
    )
    if same == len(remote):
        return MergedEvents(tuple(local), (), same)
    if same == len(local):
        return MergedEvents(tuple(remote), (), same)
    if any(event.kind == EventKind.BREAK_GLASS for event in local[same:]):
        return MergedEvents(tuple(local), tuple(remote[same:]), same)
    return MergedEvents(tuple(remote), tuple(local[same:]), same)


def select_discarded_faults(aside: Sequence[Event]) -> tuple[Event, ...]:
    """Return the fault injections among the events that a journal merge discarded; they must still be undone."""
    return tuple(event for event in aside if event.kind == EventKind.FAULT_INTENT)
