"""Off-site copies of a run: the full journal in the etcd cluster that the sites share, and copies of its head."""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Any

from dr_drills.evidence.journal.event import Event, EventKind, lines_of
from dr_drills.evidence.journal.heads import Destination, put_whole
from dr_drills.evidence.journal.joining import Joined, join
from dr_drills.evidence.journal.local import JOURNAL
from dr_drills.evidence.journal.quorum import Quorum, Row
from dr_drills.evidence.journal.relay import Reach
from dr_drills.evidence.journal.shared import (
    PATIENCE_S,
    PREFIX,
    TTL_S,
    HeadsAt,
    SharedStore,
    events_under,
    head_is_of,
    sound,
)
from govcloud.errors import InputInvalid
from govcloud.parallel import NoAnswer
from govcloud.text import Text

HEADS = f"{PREFIX}heads/"
NO_REASON = Text("", "")


@dataclass(frozen=True)
class Elsewhere:
    """Where a journal is replicated to.

    `quorum` is the shared etcd cluster that receives all events, or None. `copies` are destinations that receive only
    the head. A controller loses its lock if it does not renew the lease within `ttl_s`.
    """

    quorum: Quorum | None = None
    copies: tuple[Destination, ...] = ()
    ttl_s: int = TTL_S
    stores: tuple[Quorum, ...] = ()

    @property
    def name(self) -> str:
        return self.quorum.name if self.quorum else ""

    @classmethod
    def of(cls, stores: Sequence[Quorum], places: Sequence[Destination] = ()) -> Elsewhere:
        """Use the first etcd cluster for the full journal, and the other clusters and `places` for heads only."""
        copies = (*(HeadsAt(store) for store in stores[1:]), *places)
        return cls(stores[0] if stores else None, copies, stores=tuple(stores))

    def heads_only(self) -> Elsewhere:
        """Return the same targets, all receiving heads only, for a run that no other controller will resume."""
        shared = (HeadsAt(self.quorum),) if self.quorum else ()
        return replace(self, quorum=None, copies=(*shared, *self.copies))

    def document(self) -> list[dict[str, Any]]:
        """Return the etcd clusters that hold a head, as JSON, so that the run can be verified later."""
        return [store.document() for store in self.stores]


NOWHERE = Elsewhere()


@dataclass(frozen=True)
class Met:
    """The result of synchronising a journal with the shared etcd. `shared` is None if there is no usable one."""

    shared: SharedStore | None
    joined: Joined
    kept: int
    reach: Reach
    reason: Text = NO_REASON
    copies: tuple[Destination, ...] = ()

    def document(self, elsewhere: Elsewhere) -> dict[str, Any] | None:
        """Return the shared etcd's status as the journal records it, or None if there is no shared etcd."""
        if elsewhere.quorum is None:
            return None
        return {**elsewhere.quorum.document(), "reach": str(self.reach), "why": self.reason.en}

    def close(self) -> None:
        if self.shared:
            self.shared.close()


def meet(elsewhere: Elsewhere, run: str, here: Sequence[Event]) -> Met:
    """Take the drill lock in the shared etcd and merge its events for the run with the local ones.

    If etcd is unreachable, the run continues locally and etcd catches up later. Raises Held.
    """
    alone = Joined(tuple(here), (), len(here))
    if elsewhere.quorum is None:
        return Met(None, alone, 0, Reach.KEEPS, copies=elsewhere.copies)
    shared = SharedStore(elsewhere.quorum, run, f"drill {run}", elsewhere.ttl_s)
    try:
        shared.take(elsewhere.ttl_s + PATIENCE_S if here else 0.0)
        joined = join(here, sound(shared.lines(), f"{shared.name}:{events_under(run)}"))
        kept = _agree(shared, joined)
    except NoAnswer as error:
        return Met(shared, alone, 0, Reach.AWAY, error.what, elsewhere.copies)
    except InputInvalid as error:
        # A tampered journal in etcd must not prevent anyone from healing the faults.
        shared.close()
        return Met(None, alone, 0, Reach.AWAY, error.what, elsewhere.copies)
    except BaseException:
        shared.close()
        raise
    return Met(shared, joined, kept, Reach.KEEPS, copies=elsewhere.copies)


def _agree(shared: SharedStore, joined: Joined) -> int:
    """Make the events in etcd a prefix of the merged events, and return how many events etcd now has."""
    head = shared.head()
    if joined.events and not head_is_of(head, joined.events):
        shared.cut(joined.same)
        shared.write(joined.events[joined.same :])
        return len(joined.events)
    return head.seq + 1 if head else 0


def run_of(head: Row) -> str:
    """Return the run id from the etcd key of a head."""
    return head.key.rpartition("/")[2]


def open_heads(heads: Iterable[Row]) -> tuple[str, ...]:
    """Return the runs whose head is not a run-ended event. Head-only copies have no `kind` and are skipped."""
    ended = f'"kind": "{EventKind.RUN_ENDED}"'
    return tuple(run_of(row) for row in heads if '"kind": ' in row.text and ended not in row.text)


def fetch(quorum: Quorum, folder: Path, name: str = "") -> tuple[str, ...]:
    """Download runs from the shared etcd so that they can be resumed on this machine; return their names.

    Fetches the named run, or all unfinished runs. Never overwrites a local journal. Raises NoAnswer.
    """
    found = []
    heads = quorum.below(HEADS)
    wanted = [run for run in map(run_of, heads) if run == name] if name else open_heads(heads)
    for run in wanted:
        if not (folder / run / JOURNAL).exists():
            raw = b"".join(kept.text.encode() + b"\n" for kept in quorum.below(events_under(run)))
            events = sound(raw, f"{quorum.name}:{events_under(run)}")
            if events:
                (folder / run).mkdir(mode=0o700, parents=True, exist_ok=True)
                put_whole(folder / run / JOURNAL, lines_of(events).decode())
                found.append(run)
    return tuple(found)
