"""Off-site copies of a drill's journal: all events in the sites' shared etcd, and the last event's hash elsewhere."""

from collections.abc import Iterable, Sequence
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Any

from dr_drills.evidence.journal.etcd_client import EtcdClient
from dr_drills.evidence.journal.etcd_store import (
    DRILLS_PREFIX,
    LOCK_GRACE_S,
    LOCK_TTL_S,
    EtcdHeadDestination,
    EtcdJournalStore,
    fetch_events,
    is_head_in_chain,
)
from dr_drills.evidence.journal.event import Event, EventKind, encode_events
from dr_drills.evidence.journal.event_replicator import JournalSyncStatus
from dr_drills.evidence.journal.heads import HeadDestination, write_text_atomically
from dr_drills.evidence.journal.local import JOURNAL
from dr_drills.evidence.journal.merge import MergedEvents, merge_events
from govcloud.errors import InputInvalid
from govcloud.parallel import NoAnswer
from govcloud.text import Text
from playbooks.host.etcd_api import EtcdKeyValue

HEADS_PREFIX = f"{DRILLS_PREFIX}heads/"
NO_REASON = Text("", "")


@dataclass(frozen=True)
class ReplicationTargets:
    """The off-site locations that a drill's journal is replicated to.

    `quorum` is the shared etcd cluster that receives all events, or None. `copies` are destinations that receive only
    the journal head (the last event's number and hash). A govcloud process loses the drill lock if it does not renew
    the lease within `ttl_s`.
    """

    quorum: EtcdClient | None = None
    copies: tuple[HeadDestination, ...] = ()
    ttl_s: int = LOCK_TTL_S
    stores: tuple[EtcdClient, ...] = ()

    @property
    def name(self) -> str:
        return self.quorum.name if self.quorum else ""

    @classmethod
    def from_clusters(
        cls, stores: Sequence[EtcdClient], destinations: Sequence[HeadDestination] = ()
    ) -> ReplicationTargets:
        """Return targets that send all events to the first etcd cluster, and only the last hash to the others."""
        copies = (*(EtcdHeadDestination(store) for store in stores[1:]), *destinations)
        return cls(stores[0] if stores else None, copies, stores=tuple(stores))

    def heads_only(self) -> ReplicationTargets:
        """Return a copy in which all locations get only the last event's hash, for runs never resumed elsewhere."""
        shared = (EtcdHeadDestination(self.quorum),) if self.quorum else ()
        return replace(self, quorum=None, copies=(*shared, *self.copies))

    def document(self) -> list[dict[str, Any]]:
        """Return the etcd clusters that hold the journal's last hash, as JSON, for `report verify` to query later."""
        return [store.document() for store in self.stores]


NO_REPLICATION = ReplicationTargets()


@dataclass(frozen=True)
class JournalSyncResult:
    """The result of synchronising a journal with the shared etcd. `shared` is None if no such etcd can be used."""

    shared: EtcdJournalStore | None
    joined: MergedEvents
    kept: int
    reach: JournalSyncStatus
    reason: Text = NO_REASON
    copies: tuple[HeadDestination, ...] = ()

    def document(self, targets: ReplicationTargets) -> dict[str, Any] | None:
        """Return the shared etcd's status as the journal records it, or None if there is no shared etcd."""
        if targets.quorum is None:
            return None
        return {**targets.quorum.document(), "reach": str(self.reach), "why": self.reason.en}

    def close(self) -> None:
        if self.shared:
            self.shared.close()


def sync_with_etcd(targets: ReplicationTargets, run: str, local_events: Sequence[Event]) -> JournalSyncResult:
    """Take the drill lock in the shared etcd and merge its events for the run with the local ones.

    If etcd is unreachable, the run continues locally and etcd catches up later. Raises Held.
    """
    local_only = MergedEvents(tuple(local_events), (), len(local_events))
    if targets.quorum is None:
        return JournalSyncResult(None, local_only, 0, JournalSyncStatus.IN_SYNC, copies=targets.copies)
    shared = EtcdJournalStore(targets.quorum, run, f"drill {run}", targets.ttl_s)
    try:
        shared.acquire_lock(targets.ttl_s + LOCK_GRACE_S if local_events else 0.0)
        joined = merge_events(local_events, fetch_events(targets.quorum, run))
        kept = _reconcile_etcd(shared, joined)
    except NoAnswer as error:
        return JournalSyncResult(shared, local_only, 0, JournalSyncStatus.UNREACHABLE, error.what, targets.copies)
    except InputInvalid as error:
        # A tampered journal in etcd must not prevent anyone from healing the faults.
        shared.close()
        return JournalSyncResult(None, local_only, 0, JournalSyncStatus.UNREACHABLE, error.what, targets.copies)
    except BaseException:
        shared.close()
        raise
    return JournalSyncResult(shared, joined, kept, JournalSyncStatus.IN_SYNC, copies=targets.copies)


def _reconcile_etcd(shared: EtcdJournalStore, joined: MergedEvents) -> int:
    """Make the events in etcd a prefix of the merged events, and return how many events etcd now has."""
    head = shared.read_head()
    if joined.events and not is_head_in_chain(head, joined.events):
        shared.truncate(joined.same)
        shared.write(joined.events[joined.same :])
        return len(joined.events)
    return head.seq + 1 if head else 0


def parse_run_id(head: EtcdKeyValue) -> str:
    """Return the run ID, which is the last part of an etcd key such as `/govcloud/drills/heads/<run>`."""
    return head.key.rpartition("/")[2]


def select_unfinished_runs(heads: Iterable[EtcdKeyValue]) -> tuple[str, ...]:
    """Return the IDs of the runs whose last event in etcd is not `run-ended`.

    `heads` are etcd's records of each run's last event. A record without a `kind` is skipped: it belongs to a run whose
    events are not stored in this cluster.
    """
    ended = f'"kind": "{EventKind.RUN_ENDED}"'
    return tuple(parse_run_id(entry) for entry in heads if '"kind": ' in entry.text and ended not in entry.text)


def fetch_runs(etcd: EtcdClient, folder: Path, name: str = "") -> tuple[str, ...]:
    """Download drill journals from the shared etcd so that they can be resumed here; return their run IDs.

    Fetches the named run, or all unfinished runs. Never overwrites a local journal. Raises NoAnswer.
    """
    fetched = []
    heads = etcd.get_prefix(HEADS_PREFIX)
    wanted = [run for run in map(parse_run_id, heads) if run == name] if name else select_unfinished_runs(heads)
    for run in wanted:
        if not (folder / run / JOURNAL).exists():
            events = fetch_events(etcd, run)
            if events:
                (folder / run).mkdir(mode=0o700, parents=True, exist_ok=True)
                write_text_atomically(folder / run / JOURNAL, encode_events(events).decode())
                fetched.append(run)
    return tuple(fetched)
