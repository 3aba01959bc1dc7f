"""Validates topologies: checks each for errors and, if there are none, reviews its design for risks."""

from collections.abc import Iterable, Iterator
from dataclasses import dataclass, replace
from datetime import date
from pathlib import Path

from govcloud.allowed_signers import LINE_FORM, find_bad_lines, locate_approvers_file
from govcloud.errors import AnswerNo, OutcomeUnknown, OutsideFailed, TopologyInvalid
from govcloud.text import Text
from topology.addressing.ledger import load_address_plan
from topology.assess.protection_summary import summarize_protection
from topology.changes.rules import CHANGE_RULE_IDS, NOT_COMPARED_IDS
from topology.derived.protection import Protection, label_applications
from topology.diagnostics.findings import Finding, Place, Severity
from topology.diagnostics.secrets import hide_secrets
from topology.language.read_once import read_optional_file
from topology.language.source import find_symlinked_folders, printable_path
from topology.language.text_rules import BAD_APPROVER, SYMLINKED_FOLDER
from topology.load import read
from topology.review.acceptance import Acceptance, apply_acceptances
from topology.review.estate import review_estate
from topology.review.run import ReviewResult, SkippedCheck, review_topology

_REVIEW_SKIPPED = SkippedCheck(
    Text("the design review, which runs only after the errors are fixed", "设计评审：请先更正错误"), frozenset()
)


@dataclass(frozen=True)
class Checked:
    """The result of validation. `topologies` holds (display path, findings) pairs in the order given.

    `accepted` are the findings that the topologies suppress; `unseen` describes what was not checked. With `strict`,
    warnings also fail validation. `protection` holds (display path, protection) for every application.
    With a base revision, `acknowledged` holds those of `accepted` that the change itself accepts.
    """

    topologies: tuple[tuple[str, tuple[Finding, ...]], ...]
    accepted: tuple[Acceptance, ...] = ()
    unseen: tuple[Text, ...] = ()
    remarks: tuple[Text, ...] = ()
    strict: bool = False
    protection: tuple[tuple[str, Protection], ...] = ()
    acknowledged: tuple[Acceptance, ...] = ()

    @property
    def findings(self) -> list[Finding]:
        return [finding for _, findings in self.topologies for finding in findings]

    @property
    def no(self) -> frozenset[Severity]:
        """The severities that fail validation: errors, and with `strict` also warnings."""
        return frozenset({Severity.ERROR, Severity.WARNING} if self.strict else {Severity.ERROR})

    @property
    def exit_code(self) -> int:
        """The exit code: 1 if a finding fails validation, 6 if a change could not be compared, otherwise 0."""
        if any(finding.severity in self.no and finding.id not in NOT_COMPARED_IDS for finding in self.findings):
            return AnswerNo.exit_code
        return OutcomeUnknown.exit_code if any(finding.id in NOT_COMPARED_IDS for finding in self.findings) else 0

    @property
    def failed(self) -> bool:
        return self.exit_code != 0


def validate(paths: Iterable[Path], *, strict: bool = False, today: date | None = None) -> Checked:
    """Validate the topology files or folders at `paths`. A path that is given twice is checked once.

    Raises:
        InputInvalid: a path cannot be read at all.
    """
    topologies, accepted, unseen, remarks = [], list[Acceptance](), dict[Text, None](), list[Text]()
    protection = list[tuple[str, Protection]]()
    for path in dict.fromkeys(paths):
        reviewed, acceptances = _validate_one(path, today or date.today())  # noqa: DTZ011 - the user's local date is intended
        findings = [*_find_symlinked_folders(path), *reviewed.findings]
        try:
            findings += _find_bad_approvers(path)
        except OutsideFailed as error:
            unseen[Text(f"the approvers file ({error.what.en})", f"批准人文件（{error.what.zh}）")] = None
        topologies.append((printable_path(path), tuple(findings)))
        accepted += acceptances
        unseen |= dict.fromkeys(one.what for one in reviewed.unseen)
        remarks += (*reviewed.remarks, *_describe_protection(path, reviewed.protection))
        protection += ((printable_path(path), one) for one in reviewed.protection)
    return Checked(tuple(topologies), tuple(accepted), tuple(unseen), tuple(remarks), strict, tuple(protection))


def _describe_protection(path: Path, protection: tuple[Protection, ...]) -> Iterator[Text]:
    """Yield summary lines for the applications without verified DR protection. They never fail validation."""
    name = printable_path(path)
    for line in summarize_protection(protection, label_applications([one.application for one in protection])):
        en, zh = (hide_secrets(part, is_prose=True) for part in line)
        yield Text(f"{name}: {en}", f"{name}：{zh}")


def _validate_one(path: Path, today: date) -> tuple[ReviewResult, tuple[Acceptance, ...]]:
    """Return the errors of a topology or its address ledger; if both are valid, return its design review."""
    reading = read(path, with_programs=True)
    if reading.cloud is None:
        return ReviewResult(reading.findings, (_REVIEW_SKIPPED,)), ()
    try:
        addresses = load_address_plan(reading.cloud, path)
    except TopologyInvalid as invalid:
        return ReviewResult(invalid.findings, (_REVIEW_SKIPPED,)), ()
    folder = path if path.is_dir() else path.parent
    reviewed = review_topology(reading.cloud, folder, reading.places, addresses=addresses)
    estate = review_estate(reading.cloud, path, reading.places)
    reviewed = replace(reviewed, unseen=reviewed.unseen + estate.unseen, remarks=reviewed.remarks + estate.remarks)
    # The rules about a change need a base revision, so their acknowledgements are never unused here.
    unseen = CHANGE_RULE_IDS.union(*(one.rules for one in reviewed.unseen))
    findings, accepted = apply_acceptances(
        (*reading.findings, *reviewed.findings, *estate.findings), reading.cloud.accepted, reading.places, today, unseen
    )
    in_order = tuple(sorted(findings, key=lambda finding: (finding.place, finding.id, finding.path)))
    return replace(reviewed, findings=in_order), accepted


def _find_bad_approvers(path: Path) -> Iterator[Finding]:
    file = locate_approvers_file(path)
    for number, why in find_bad_lines(read_optional_file(file) or b""):
        yield BAD_APPROVER.make_finding(Place(printable_path(file), number, 1), (), why, LINE_FORM)


def _find_symlinked_folders(path: Path) -> Iterator[Finding]:
    for folder in find_symlinked_folders(path):
        message = Text("symbolic links to folders are not followed", "指向文件夹的符号链接不会被读取")
        fix = Text(
            "replace the link with the folder, or validate the folder directly",
            "请将文件夹本身放在此处，或直接指定该文件夹",
        )
        yield SYMLINKED_FOLDER.make_finding(Place(printable_path(folder)), (), message, fix)
