"""Validates topologies: first their errors and, if there are none, a design review."""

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
from topology.review.acceptance import Acceptance, accept
from topology.review.run import Reviewed, Unseen, review

_FIRST = Unseen(Text("the design, until the errors are fixed", "设计评审：请先更正错误"), frozenset())


@dataclass(frozen=True)
class Checked:
    """The result of validation. `topologies` holds (display path, findings) pairs in the order given.

    `accepted` are the findings that the topologies suppress; `unseen` describes what was not checked. With `strict`,
    warnings also fail validation.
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
        """The severities that fail validation: errors, and with `strict` also warnings."""
        return frozenset({Severity.ERROR, Severity.WARNING} if self.strict else {Severity.ERROR})

    @property
    def failed(self) -> bool:
        return any(finding.severity in self.no for finding in self.findings)


def validate(paths: Iterable[Path], *, strict: bool = False, today: date | None = None) -> Checked:
    """Validate the topology files or folders at `paths`. A path that is given twice is checked once.

    Raises:
        InputInvalid: a path cannot be read at all.
    """
    topologies, accepted, unseen, remarks = [], list[Acceptance](), dict[Text, None](), list[Text]()
    for path in dict.fromkeys(paths):
        reviewed, taken = _check(path, today or date.today())  # noqa: DTZ011 - the user's local date is intended
        topologies.append((printable(path), (*_linked(path), *reviewed.findings)))
        accepted += taken
        unseen |= dict.fromkeys(one.what for one in reviewed.unseen)
        remarks += reviewed.remarks
    return Checked(tuple(topologies), tuple(accepted), tuple(unseen), tuple(remarks), strict)


def _check(path: Path, today: date) -> tuple[Reviewed, tuple[Acceptance, ...]]:
    """Return the errors of a topology or its address ledger; if both are valid, return its design review."""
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
        message = Text("symbolic links to folders are not followed", "指向文件夹的符号链接不会被读取")
        fix = Text(
            "replace the link with the folder, or validate the folder directly",
            "请将文件夹本身放在此处，或直接指定该文件夹",
        )
        yield LINKED.found(Place(printable(folder)), (), message, fix)
