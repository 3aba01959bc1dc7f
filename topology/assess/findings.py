"""Reports the effect of single failures on tier objectives as findings at their lines in the topology file."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass
from functools import cached_property
from typing import NamedTuple

from govcloud.text import Text
from topology.assess.assessment import Assessment, Outcome
from topology.assess.judge import Grade
from topology.assess.labels import of_effect, of_hosts, of_part, several
from topology.assess.parts import Part, PartKind
from topology.assess.reasons import why
from topology.assess.since import OWN, Since
from topology.diagnostics.findings import Finding, Severity
from topology.diagnostics.rules import Path, Rule
from topology.language.positions import Places

BROKEN = Rule("A001", Text("Tier objectives are met after every single failure.", "任何单一故障下均能达到等级目标。"))
UNKNOWN = Rule(
    "A002",
    Text("The effect of every single failure on tier objectives is known.", "任何单一故障对等级目标的影响均为已知。"),
    Severity.WARNING,
)
PERSON = Rule(
    "A003", Text("Service continues without an operator's decision.", "无需人工决定即可继续服务。"), Severity.NOTE
)
UNPROMISED = Rule(
    "A004",
    Text(
        "A service that a single failure stops has no tier, so no objective is violated.",
        "因单一故障而中断的服务未设等级，因此不违反任何目标。",
    ),
    Severity.NOTE,
)
IDLE = Rule(
    "A005", Text("Everything in the topology works when nothing has failed.", "没有任何故障时，拓扑中的一切均可工作。")
)
ASSESS_RULES: dict[str, Rule] = {rule.id: rule for rule in (BROKEN, UNKNOWN, PERSON, UNPROMISED, IDLE)}
_BY_GRADE = {Grade.PERSON: PERSON, Grade.UNKNOWN: UNKNOWN, Grade.BROKEN: BROKEN, Grade.DOWN: BROKEN}
NOTHING_FAILED = Text("no failure at all", "没有任何故障")


class Struck(NamedTuple):
    """The names of failures that have the same effect, and the findings that they cause."""

    failures: tuple[Text, ...]
    findings: tuple[Finding, ...]


def struck(assessment: Assessment, places: Places, since: Since | None = None) -> Iterator[Struck]:
    """Yield every single failure with its findings; with `since`, only findings for outcomes that became worse."""
    finder = _Finder(assessment, places, since)
    yield Struck((NOTHING_FAILED,), tuple(finder.idle()))
    for key in assessment.shared:
        outcomes = tuple(assessment.outcomes(key))
        if isinstance(key, int):
            parts, failure = assessment.effects[key].parts, of_effect(assessment.effects[key])
        else:
            parts, failure = tuple(Part(PartKind.HOST, name) for name in key.names), of_hosts(key, outcomes[0][0])
        yield Struck(tuple(map(of_part, parts)), tuple(finder.findings(outcomes, parts, failure)))
    for found in assessment.findings:
        for key, judged in found.singles.items():
            if not isinstance(key, int) and not key.service:
                failure = of_hosts(key, found.subject)
                yield Struck((failure,), tuple(finder.findings([(found.subject, judged)], (OWN,), failure)))


@dataclass(frozen=True)
class _Finder:
    """Builds the findings of an assessment and locates them in the topology file."""

    assessment: Assessment
    places: Places
    since: Since | None

    def findings(self, outcomes: Iterable[Outcome], parts: Sequence[Part], failure: Text) -> Iterator[Finding]:
        """Yield the findings that a failure causes, one for each group of identically placed subjects."""
        for subject, judged in outcomes:
            names = [name for name in subject.members if self._counts(name, parts)]
            if names and subject.judged and judged.grade is not Grade.KEPT:
                rule = _BY_GRADE[judged.grade] if subject.tier else UNPROMISED
                yield self._finding(rule, (subject, judged), failure, names)

    def idle(self) -> Iterator[Finding]:
        """Yield findings for subjects that do not work even without a failure."""
        for subject, judged in self.assessment.unwell:
            names = [name for name in subject.members if self.since is None or name in self.since.unwell]
            if names and subject.judged:
                rule = IDLE if subject.tier or self.since else UNPROMISED
                yield self._finding(rule, (subject, judged), NOTHING_FAILED, names)

    def _finding(self, rule: Rule, outcome: Outcome, failure: Text, names: Sequence[str]) -> Finding:
        subject, judged = outcome
        reason = why(subject, judged, self.assessment.cloud.tiers[subject.tier] if subject.tier else None)
        said = Text(f"{failure.en}: {reason.en}", f"{failure.zh}：{reason.zh}")
        if len(names) > 1:
            also = several(names[1:])
            said = Text(f"{said.en} (also {also.en})", f"{said.zh}（{also.zh} 同此）")
        path = self._owners[names[0]]
        return rule.found(self.places.key(path), path, said)

    def _counts(self, name: str, parts: Sequence[Part]) -> bool:
        return self._worse is None or any((part, name) in self._worse for part in parts)

    @cached_property
    def _worse(self) -> frozenset[tuple[Part, str]] | None:
        if self.since is None:
            return None
        return frozenset((one.part, name) for one in self.since.worse for name in one.names)

    @cached_property
    def _owners(self) -> dict[str, Path]:
        """The topology path of each service and application, by name."""
        cloud = self.assessment.cloud
        applications: dict[str, Path] = {
            f"{name}-{own}": ("departments", name, "applications", own)
            for name, department in cloud.departments.items()
            for own in department.applications
        }
        return applications | {name: ("services", name) for name in cloud.services}
