"""Collects what the import of a compose file mapped, what it warns about, what it must ask, and what it refuses."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from typing import NamedTuple

from govcloud.errors import TopologyInvalid
from govcloud.text import NOTHING, Text
from topology.diagnostics.findings import Finding, Place, Severity
from topology.diagnostics.rules import Path, ValidationRule

COMPOSE = "compose"
"""The ID of all findings in a compose file."""


class ComposeRefused(TopologyInvalid):
    """A compose file cannot be imported. `findings` has every reason, in the order of the lines."""

    code = "compose-refused"
    json_kind = "TopologyInvalid"

    def __init__(self, findings: Sequence[Finding]) -> None:
        super().__init__(sorted(findings, key=lambda finding: finding.place))
        self.what = Text(
            f"the compose file has {len(findings)} problem(s); nothing was changed",
            f"compose 文件有 {len(findings)} 处问题；未做任何更改",
        )
        self.args = (self.what.en,)


class Question(NamedTuple):
    """A decision of the operator. It can also be given as `OPTION SUBJECT=CHOICE`, or `OPTION CHOICE`."""

    option: str
    subject: str
    text: Text
    choices: tuple[str, ...]


Answers = Mapping[tuple[str, str], str]
"""The operator's choices, by option and subject."""


@dataclass
class ImportReport:
    """The outcome of one pass over a compose file. `mapped` pairs a part of that file with what it became."""

    answers: Answers
    mapped: dict[tuple[str, Text], None] = field(default_factory=dict)
    findings: dict[tuple[Place, Text], Finding] = field(default_factory=dict)
    open_questions: dict[Question, Origin] = field(default_factory=dict)
    asked: set[tuple[str, str]] = field(default_factory=set)

    def list_findings(self, severity: Severity) -> list[Finding]:
        return sorted((one for one in self.findings.values() if one.severity is severity), key=lambda one: one.place)


@dataclass(frozen=True)
class Origin:
    """A key of a compose file, or a line of one of its other files. No message about it may quote a secret."""

    report: ImportReport = field(repr=False, compare=False)
    path: Path
    place: Place

    def refuse(self, what: Text, fix: Text) -> None:
        self._add(Severity.ERROR, what, fix)

    def warn(self, what: Text, fix: Text = NOTHING) -> None:
        self._add(Severity.WARNING, what, fix)

    def ask(self, question: Question) -> str | None:
        """Return the operator's choice, or None while there is no valid one."""
        self.report.asked.add((question.option, question.subject))
        answer = self.report.answers.get((question.option, question.subject))
        if answer in question.choices:
            return answer
        if question[:2] not in (other[:2] for other in self.report.open_questions):
            self.report.open_questions[question] = self
        return None

    def record(self, source: str, target: Text | str) -> None:
        """Note for the operator that a part of the compose file became `target`."""
        self.report.mapped[source, Text(target, target) if isinstance(target, str) else target] = None

    def _add(self, severity: Severity, what: Text, fix: Text) -> None:
        # Services that share a YAML anchor have the same problem on the same line.
        finding = ValidationRule(COMPOSE, NOTHING, severity).make_finding(self.place, self.path, what, fix)
        self.report.findings.setdefault((self.place, what), finding)
