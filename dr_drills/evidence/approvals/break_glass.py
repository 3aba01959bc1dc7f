"""Emergency (break-glass) resume of a drill when etcd has lost quorum, using the journal on a single etcd member.

Two people must authorise this with their signatures.
"""

from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path
from typing import Protocol

from dr_drills.evidence.approvals.plan_file import PLANS_FOLDER, hash_plan, save_plan_file
from dr_drills.evidence.journal.clock import JournalClock
from dr_drills.evidence.journal.etcd_client import EtcdClient
from dr_drills.evidence.journal.etcd_store import (
    DRILL_LOCK_KEY,
    build_events_prefix,
    join_event_lines,
    parse_intact_events,
)
from dr_drills.evidence.journal.event import JSON, Event, EventKind
from dr_drills.evidence.journal.event_replicator import JournalSyncStatus
from dr_drills.evidence.journal.file import Journal, read_for_resume, write_merged_journal
from dr_drills.evidence.journal.local import JOURNAL, LocalJournalStore
from dr_drills.evidence.journal.merge import MergedEvents, merge_events
from dr_drills.evidence.journal.replication import HEADS_PREFIX, JournalSyncResult, select_unfinished_runs
from govcloud.errors import GateRefused
from govcloud.parallel import NoAnswer
from govcloud.text import Text
from playbooks.host.etcd_api import EtcdKeyValue

REQUIRED_SIGNATURES = 2


class VerifiedSignature(Protocol):
    """A verified signature: the signer, the signing key and the signed digest in hexadecimal."""

    @property
    def who(self) -> str: ...
    @property
    def key(self) -> str: ...
    @property
    def digest(self) -> str: ...


@dataclass(frozen=True)
class MemberJournal:
    """A drill's journal events as one etcd member has them; `revision` is that member's latest revision."""

    address: str
    revision: int
    events: tuple[Event, ...]


def read_newest_member_journal(etcd: EtcdClient, run: str) -> MemberJournal:
    """Read a drill's journal from the most up-to-date reachable etcd member, even without quorum. Raises NoAnswer."""
    journals = [
        MemberJournal(
            address, revision, parse_intact_events(join_event_lines(entries), f"{address}:{build_events_prefix(run)}")
        )
        for address, revision, entries in _read_each_member(etcd, build_events_prefix(run))
    ]
    if not journals:
        what = Text(f"no member of etcd cluster {etcd.name} is reachable", f"etcd 集群 {etcd.name} 的所有成员均不可达")
        raise NoAnswer(what, code="journal-etcd-unavailable")
    return max(journals, key=lambda journal: journal.revision)


def list_unfinished_runs_without_quorum(etcd: EtcdClient) -> tuple[str, ...]:
    """Return the IDs of the unfinished drill runs that any reachable etcd member knows; empty if none is reachable."""
    return tuple(
        dict.fromkeys(
            run for _, _, heads in _read_each_member(etcd, HEADS_PREFIX) for run in select_unfinished_runs(heads)
        )
    )


def _read_each_member(etcd: EtcdClient, prefix: str) -> Iterator[tuple[str, int, tuple[EtcdKeyValue, ...]]]:
    """Yield each reachable member's address, revision and local key-value pairs under a prefix."""
    for address in etcd.addresses:
        with suppress(NoAnswer):
            yield address, *etcd.get_prefix_from_member(address, prefix)


def compute_break_glass_digest(run: str, last: Event | None) -> str:
    """Return the digest that two people must sign to let a drill continue after event `last` without etcd quorum."""
    return hash_plan(_build_plan(run, last))


def _build_plan(run: str, last: Event | None) -> dict[str, str]:
    return {"break-glass": run, "after": last.digest if last else ""}


def resume_without_quorum(
    folder: Path,
    etcd: EtcdClient,
    signed: Sequence[VerifiedSignature],
    facts: Mapping[str, JSON],
    clock: JournalClock | None = None,
) -> Journal:
    """Open a local journal from the newest events that an etcd member has, or from the local file if that is longer.

    The journal is local only: nothing is replicated to etcd until the run is resumed with quorum restored.

    Raises:
        GateRefused: etcd has quorum, the run is unknown, or fewer than two people signed `compute_break_glass_digest`.
        NoAnswer: no etcd member is reachable.
        InputInvalid: the stored journal is corrupt or was modified.
    """
    run = folder.name
    _require_quorum_lost(etcd)
    seen = read_newest_member_journal(etcd, run)
    folder.mkdir(mode=0o700, parents=True, exist_ok=True)
    store = LocalJournalStore(folder, f"drill {run}")
    try:
        local_events, torn = read_for_resume(folder) if (folder / JOURNAL).is_file() else ((), b"")
        joined = merge_events(local_events, seen.events)
        names = _require_two_signers(folder, joined, signed, etcd.name)
        aside = write_merged_journal(store, joined, local_events, torn=bool(torn))
    except BaseException:
        store.close()
        raise
    journal = Journal(store, JournalSyncResult(None, joined, 0, JournalSyncStatus.UNREACHABLE), clock or JournalClock())
    details = {"store": etcd.name, "member": seen.address, "revision": seen.revision, "seen": len(seen.events)}
    journal.append(
        EventKind.BREAK_GLASS, "", **details, signed=list(names), digest=compute_break_glass_digest(run, joined.last)
    )
    journal.record_resume(joined.aside, torn, {**aside, **facts})
    return journal


def _require_quorum_lost(etcd: EtcdClient) -> None:
    try:
        etcd.get_key(DRILL_LOCK_KEY)
    except NoAnswer:
        return
    raise GateRefused(
        Text("etcd has quorum, so --break-glass is not needed", "etcd 仍有多数派，无需应急接管"),
        code="break-glass-unnecessary",
        where=etcd.name,
        fix=Text("run `govcloud drill resume` without --break-glass", "请用 govcloud drill resume，不带 --break-glass"),
    )


def _require_two_signers(
    folder: Path, joined: MergedEvents, signed: Sequence[VerifiedSignature], where: str
) -> tuple[str, ...]:
    """Return the signers of a run, whose `folder` is in the state directory's folder of runs."""
    run = folder.name
    if joined.last is None:
        what = Text(
            f"run {run} was not found locally or on any reachable etcd member",
            f"本地和可达的 etcd 成员上均没有演练 {run} 的记录",
        )
        raise GateRefused(what, code="break-glass-run-unknown", where=where)
    digest = compute_break_glass_digest(run, joined.last)
    valid = [signature for signature in signed if signature.digest == digest and signature.who]
    names = tuple(dict.fromkeys(signature.who for signature in valid))
    if min(len(names), len({signature.key for signature in valid})) < REQUIRED_SIGNATURES:
        have = ", ".join(names) or "-"
        file = save_plan_file(folder.parent.parent / PLANS_FOLDER, _build_plan(run, joined.last))
        raise GateRefused(
            Text(
                f"two people must sign to continue without etcd quorum; signed so far: {have}",
                f"etcd 失去多数派时须两人签署才能继续；已签署：{have}",
            ),
            code="break-glass-signatures-missing",
            where=f"{run} {joined.last.seq}",
            fix=Text(
                f"fence the active sites, then have two approvers each sign the plan {digest}, whose file is {file}",
                f"确认生产中心已隔离后，由两位批准人各自签署方案 {digest}，方案文件为 {file}",
            ),
        )
    return names
