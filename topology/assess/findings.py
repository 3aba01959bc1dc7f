"""Reports how single failures affect each tier's RTO and RPO, as findings that point to lines of the topology."""

from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass
from functools import cached_property
from typing import NamedTuple

from govcloud.text import Text
from topology.assess.assessment import Assessment, SubjectOutcome
from topology.assess.comparison import ANY_OWN_SERVER, TopologyComparison, is_own_server
from topology.assess.components import ComponentKind, FailureComponent, list_host_names
from topology.assess.grading import Grade
from topology.assess.labels import abbreviate_titles, label_component, label_effect, label_hosts
from topology.assess.reasons import explain_outcome
from topology.diagnostics.findings import Finding, Severity
from topology.diagnostics.rules import Path, ValidationRule
from topology.language.positions import Places

OBJECTIVE_VIOLATED = ValidationRule(
    "A001", Text("Tier objectives are met after every single failure.", "任何单一故障下均能达到等级目标。")
)
OUTCOME_UNKNOWN = ValidationRule(
    "A002",
    Text("The effect of every single failure on tier objectives is known.", "任何单一故障对等级目标的影响均为已知。"),
    Severity.WARNING,
)
OPERATOR_NEEDED = ValidationRule(
    "A003",
    Text(
        "After a single failure, service continues without an operator's decision.",
        "发生单一故障后，无需人工决定即可继续服务。",
    ),
    Severity.NOTE,
)
NO_OBJECTIVE = ValidationRule(
    "A004",
    Text(
        "A single failure stops a service, but the service has no tier, so no RTO or RPO is violated.",
        "因单一故障而中断的服务未设等级，因此不违反任何目标。",
    ),
    Severity.NOTE,
)
INOPERABLE = ValidationRule(
    "A005", Text("Everything in the topology works when nothing has failed.", "没有任何故障时，拓扑中的一切均可工作。")
)
ASSESS_RULES: dict[str, ValidationRule] = {
    rule.id: rule for rule in (OBJECTIVE_VIOLATED, OUTCOME_UNKNOWN, OPERATOR_NEEDED, NO_OBJECTIVE, INOPERABLE)
}
_BY_GRADE = {
    Grade.PERSON: OPERATOR_NEEDED,
    Grade.UNKNOWN: OUTCOME_UNKNOWN,
    Grade.BROKEN: OBJECTIVE_VIOLATED,
    Grade.DOWN: OBJECTIVE_VIOLATED,
}
NOTHING_FAILED = Text("no failure at all", "没有任何故障")


class FailureFindings(NamedTuple):
    """A group of failures with the same effect: their display names, and the assessment findings that they cause."""

    failures: tuple[Text, ...]
    findings: tuple[Finding, ...]


def list_failure_findings(
    assessment: Assessment, places: Places, since: TopologyComparison | None = None
) -> Iterator[FailureFindings]:
    """Yield every single failure with its findings; with `since`, only findings for outcomes that became worse."""
    finder = _FindingBuilder(assessment, places, since)
    yield FailureFindings((NOTHING_FAILED,), (*finder.list_inoperable(), *finder.list_protection_regressions()))
    for key in assessment.shared_failures:
        outcomes = tuple(assessment.outcomes(key))
        if isinstance(key, int):
            parts, failure = assessment.effects[key].parts, label_effect(assessment.effects[key])
        else:
            parts, failure = (
                tuple(FailureComponent(ComponentKind.HOST, name) for name in list_host_names(key)),
                label_hosts(key, outcomes[0][0], assessment.titles),
            )
        findings = (
            finding
            for one in outcomes
            for finding in finder.findings([one], (ANY_OWN_SERVER,) if is_own_server(key, one[0]) else parts, failure)
        )
        yield FailureFindings(tuple(map(label_component, parts)), tuple(findings))
    for found in assessment.findings:
        for key, graded in found.singles.items():
            if not isinstance(key, int) and not key.service:
                failure = label_hosts(key, found.subject, assessment.titles)
                yield FailureFindings(
                    (failure,), tuple(finder.findings([(found.subject, graded)], (ANY_OWN_SERVER,), failure))
                )


@dataclass(frozen=True)
class _FindingBuilder:
    """Builds the findings of an assessment and locates them in the topology file."""

    assessment: Assessment
    places: Places
    since: TopologyComparison | None

    def findings(
        self, outcomes: Iterable[SubjectOutcome], parts: Sequence[FailureComponent], failure: Text
    ) -> Iterator[Finding]:
        """Yield the findings that a failure causes, one per service or group of identically placed applications."""
        for subject, graded in outcomes:
            names = [name for name in subject.members if self._should_report(name, parts)]
            # A comparison judges a lack of protection once per application, not again for each failure.
            grade = graded.grade_if_verified if self.since else graded.grade
            if names and subject.is_graded and grade is not Grade.KEPT:
                rule = _BY_GRADE[grade] if subject.tier else NO_OBJECTIVE
                yield self._finding(rule, (subject, graded), failure, names)

    def list_inoperable(self) -> Iterator[Finding]:
        """Yield findings for the services and applications that do not work even when nothing has failed."""
        for subject, graded in self.assessment.inoperable:
            names = [name for name in subject.members if self.since is None or name in self.since.newly_inoperable]
            if names and subject.is_graded:
                rule = INOPERABLE if subject.tier or self.since else NO_OBJECTIVE
                yield self._finding(rule, (subject, graded), NOTHING_FAILED, names)

    def list_protection_regressions(self) -> Iterator[Finding]:
        """Yield a finding for each application that the topology change leaves insufficiently protected."""
        for change in self.since.protection_changes if self.since else ():
            if change.grade is not Grade.KEPT:
                after, title = change.after, change.after.application.title
                message = Text(f"{title.en}: {after.reason.en}", f"{title.zh}：{after.reason.zh}")
                yield self.places.make_key_finding(_BY_GRADE[change.grade], after.application.path, message)

    def _finding(self, rule: ValidationRule, outcome: SubjectOutcome, failure: Text, names: Sequence[str]) -> Finding:
        subject, graded = outcome
        reason = explain_outcome(subject, graded, self.assessment.cloud.tiers[subject.tier] if subject.tier else None)
        if title := self.assessment.titles.get(names[0]):
            reason = Text(f"{title.en}: {reason.en}", f"{title.zh}：{reason.zh}")
        message = Text(f"{failure.en}: {reason.en}", f"{failure.zh}：{reason.zh}")
        if len(names) > 1:
            also = abbreviate_titles(names[1:], self.assessment.titles)
            message = Text(f"{message.en} (also {also.en})", f"{message.zh}（{also.zh} 同此）")
        path = self._owners[names[0]]
        return self.places.make_key_finding(rule, path, message)

    def _should_report(self, name: str, parts: Sequence[FailureComponent]) -> bool:
        return self._worse is None or any((part, name) in self._worse for part in parts)

    @cached_property
    def _worse(self) -> frozenset[tuple[FailureComponent, str]] | None:
        if self.since is None:
            return None
        return frozenset((one.part, name) for one in self.since.worse for name in one.names)

    @cached_property
    def _owners(self) -> dict[str, Path]:
        """The topology path of each service and application, by name."""
        cloud = self.assessment.cloud
        applications: dict[str, Path] = {
            f"{name}-{application}": ("departments", name, "applications", application)
            for name, department in cloud.departments.items()
            for application in department.applications
        }
        return applications | {name: ("services", name) for name in cloud.declared_services}
