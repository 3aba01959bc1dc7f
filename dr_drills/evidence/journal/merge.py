"""Merges the local and the etcd copy of a journal to decide which events a resumed run continues from."""

from collections.abc import Sequence
from dataclasses import dataclass

from dr_drills.evidence.journal.event import Event, EventKind


@dataclass(frozen=True)
class MergedEvents:
    """The result of merging two copies of a journal.

    `aside` holds the events that the merge discarded, which are kept as evidence. `same` is the length of the
    common prefix.
    """

    events: tuple[Event, ...]
    aside: tuple[Event, ...]
    same: int

    @property
    def last(self) -> Event | None:
        return self.events[-1] if self.events else None


def merge_events(local: Sequence[Event], remote: Sequence[Event]) -> MergedEvents:
    """Merge a journal's local events with those in etcd. If one list is a prefix of the other, use the longer list.

    If they diverged, the events in etcd are used, because the local ones came from a govcloud process that was cut off.
    The exception is a local break-glass event: two people authorised that branch, so it is used instead.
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
