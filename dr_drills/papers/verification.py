"""Verifies a run's journal before its documents are printed, so that an unverified pass is never shown as a pass."""

from collections.abc import Callable, Iterable, Sequence
from dataclasses import dataclass
from enum import StrEnum
from functools import partial
from pathlib import Path

from dr_drills.evidence.journal.etcd_store import read_etcd_head
from dr_drills.evidence.journal.event import Event
from dr_drills.evidence.journal.head_archive import HeadArchive
from dr_drills.evidence.journal.replication import ReplicationTargets
from dr_drills.evidence.journal.verify import JournalFinding, JournalHead
from dr_drills.papers.paper import StyledText
from govcloud.errors import GovcloudError
from govcloud.text import Text
from health.verdicts import Verdict


class EvidenceState(StrEnum):
    """How far a run's evidence is verified. `unconfirmed` evidence shows no damage, but may have been rewritten."""

    VERIFIED = "verified"
    UNCONFIRMED = "unconfirmed"
    INVALID = "invalid"


RESULT_LABELS = {
    "pass": StyledText(Text("Passed", "通过"), "pass"),
    "fail": StyledText(Text("Failed", "未通过"), "fail"),
    "unknown": StyledText(Text("Undetermined", "无法判定"), "unknown"),
    "unconfirmed": StyledText(Text("Not verified", "待核验"), "unknown"),
    "invalid": StyledText(Text("Evidence invalid", "证据无效"), "fail"),
}
HeadReader = Callable[[str], Iterable[JournalHead | None]]


@dataclass(frozen=True)
class Verification:
    """The result of verifying a run's evidence. `confirmed_by` lists the off-site locations with its last hash."""

    state: EvidenceState
    problems: tuple[Text, ...] = ()
    confirmed_by: tuple[str, ...] = ()

    def qualify(self, verdict: str) -> str:
        """Return the key of RESULT_LABELS for a recorded verdict. Only verified evidence gives "pass"."""
        if self.state is EvidenceState.INVALID:
            return "invalid"
        if verdict == "pass":
            return "pass" if self.state is EvidenceState.VERIFIED else "unconfirmed"
        return "fail" if verdict == "fail" else "unknown"

    def label(self, verdict: str) -> StyledText:
        return RESULT_LABELS[self.qualify(verdict)]


class OffSiteHeads:
    """Reads the off-site copies of journal heads (last event hashes). A location that fails is not queried again."""

    def __init__(self, targets: ReplicationTargets, note: Callable[[Text], None]) -> None:
        self._note = note
        self._readers: dict[str, HeadReader] = {
            f"etcd {store.name}": partial(lambda etcd, run: [read_etcd_head(etcd, run)], store)
            for store in targets.stores
        }
        # The names are printed, and the query of a URL may hold a password.
        self._readers |= {
            one.name.partition("?")[0]: one.list_heads for one in targets.copies if isinstance(one, HeadArchive)
        }

    def fetch(self, run: str) -> dict[str, list[JournalHead]]:
        """Return the journal heads (last event hashes) stored for a run, by off-site location."""
        heads = {}
        for place, read in list(self._readers.items()):
            try:
                heads[place] = [head for head in read(run) if head]
            except (GovcloudError, OSError) as error:
                del self._readers[place]
                why = error.what if isinstance(error, GovcloudError) else Text(str(error), str(error))
                self._note(
                    Text(f"cannot read journal heads from {place}: {why.en}", f"无法从 {place} 读取日志链头：{why.zh}")
                )
        return heads


EvidenceCheck = Callable[[Path, Sequence[JournalHead]], Iterable[JournalFinding]]


def verify_evidence(folder: Path, events: Sequence[Event], heads: OffSiteHeads, check: EvidenceCheck) -> Verification:
    """Verify a run's journal against the event hashes (heads) stored off-site. `events` are its intact events.

    A head confirms only the events up to the one that it names, so at least one head must cover the run's final result.
    """
    by_place = heads.fetch(str(events[0].data["run"])) if events else {}
    findings = list(check(folder, [head for held in by_place.values() for head in held]))
    if failures := [finding for finding in findings if finding.verdict is Verdict.FAIL]:
        return Verification(EvidenceState.INVALID, tuple(map(_describe_finding, failures)))
    if findings:
        return Verification(EvidenceState.UNCONFIRMED, tuple(map(_describe_finding, findings)))
    last = max((event.seq for event in events if event.kind not in _REPLICATION_EVENTS), default=0)
    if places := tuple(place for place, held in by_place.items() if any(head.seq >= last for head in held)):
        return Verification(EvidenceState.VERIFIED, confirmed_by=places)
    return Verification(EvidenceState.UNCONFIRMED, (_HEADS_TOO_OLD,))


def _describe_finding(finding: JournalFinding) -> Text:
    return Text(f"{finding.message.en} ({finding.rule})", f"{finding.message.zh}（{finding.rule}）")


_REPLICATION_EVENTS = frozenset({"store-lost", "store-back"})
_HEADS_TOO_OLD = Text(
    "the journal hashes stored off-site do not cover the last events of the run",
    "异地留存的链头未覆盖到本次执行的末尾",
)
