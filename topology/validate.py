"""Validation of several topologies at once: their errors, and once there are none, a review."""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from dataclasses import dataclass, replace
from datetime import date
from pathlib import Path

from govcloud.errors import TopologyInvalid
from govcloud.text import Text
from topology.addressing.ledger import plan_for
from topology.diagnostics.findings import Finding, Place, Severity
from topology.language.source import linked_folders, printable
from topology.language.text_rules import LINKED
from topology.load import read
from topology.review import Reviewed, Unseen, review
from topology.review.acceptance import Acceptance, accept

_FIRST = Unseen(Text("anything but errors: they come first", "错误以外的内容：请先更正错误"), frozenset())


@dataclass(frozen=True)
class Checked:
    """The findings of each topology, in the order they were named; the key is its path as messages show it.

    `accepted` are findings that the topologies themselves accept, `unseen` what was not looked at. With `strict` a
    warning fails too.
    """

    topologies: tuple[tuple[str, tuple[Finding, ...]], ...]
    accepted: tuple[Acceptance, ...] = ()
    unseen: tuple[Text, ...] = ()
    remarks: tuple[Text, ...] = ()
    strict: bool = False

    @property
    def findings(self) -> list[Finding]:
        return [finding for _, findings in self.topologies for finding in findings]

    @property
    def no(self) -> frozenset[Severity]:
        """What fails: errors, and warnings where these count."""
        return frozenset({Severity.ERROR, Severity.WARNING} if self.strict else {Severity.ERROR})

    @property
    def failed(self) -> bool:
        return any(finding.severity in self.no for finding in self.findings)


def validate(paths: Iterable[Path], *, strict: bool = False, today: date | None = None) -> Checked:
    """Return the findings of the topologies at `paths`; each path is a file or folder and counts once.

    Raises:
        InputInvalid: a path cannot be read at all.
    """
    topologies, accepted, unseen, remarks = [], list[Acceptance](), dict[Text, None](), list[Text]()
    for path in dict.fromkeys(paths):
        reviewed, taken = _check(path, today or date.today())  # noqa: DTZ011 - the day where its reader is
        topologies.append((printable(path), (*_linked(path), *reviewed.findings)))
        accepted += taken
        unseen |= dict.fromkeys(one.what for one in reviewed.unseen)
        remarks += reviewed.remarks
    return Checked(tuple(topologies), tuple(accepted), tuple(unseen), tuple(remarks), strict)


def _check(path: Path, today: date) -> tuple[Reviewed, tuple[Acceptance, ...]]:
    """Return what is wrong with a topology and the ledger of its addresses, and once both are sound, its review."""
    reading = read(path)
    if reading.cloud is None:
        return Reviewed(reading.findings, (_FIRST,)), ()
    try:
        plan_for(reading.cloud, path)
    except TopologyInvalid as invalid:
        return Reviewed(invalid.findings, (_FIRST,)), ()
    folder = path if path.is_dir() else path.parent
    reviewed = review(reading.cloud, folder, reading.places)
    unseen = frozenset(rule for one in reviewed.unseen for rule in one.rules)
    findings, accepted = accept(reviewed.findings, reading.cloud.accepted, reading.places, today, unseen)
    in_order = tuple(sorted(findings, key=lambda finding: (finding.place, finding.id, finding.path)))
    return replace(reviewed, findings=in_order), accepted


def _linked(path: Path) -> Iterator[Finding]:
    for folder in linked_folders(path):
        message = Text("this is a link to a folder, and is not read", "这是指向文件夹的链接，不会被读取")
        fix = Text("put the folder itself here, or name it instead", "请将文件夹本身放在此处，或直接指定该文件夹")
        yield LINKED.found(Place(printable(folder)), (), message, fix)
