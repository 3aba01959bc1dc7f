"""What single failures do to promises, as findings at the lines of the topology."""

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

BROKEN = Rule("A001", Text("What a tier promises outlives every single failure.", "等级的承诺能承受任何单一故障。"))
UNKNOWN = Rule(
    "A002",
    Text("What every single failure does to a promise is known.", "任何单一故障对承诺的后果均为已知。"),
    Severity.WARNING,
)
PERSON = Rule(
    "A003", Text("Nobody has to decide anything for service to go on.", "无需人工决定即可继续服务。"), Severity.NOTE
)
UNPROMISED = Rule(
    "A004",
    Text("What ends with a single failure has no tier: nothing was promised.", "随单一故障中断者没有等级：并无承诺。"),
    Severity.NOTE,
)
IDLE = Rule(
    "A005", Text("What the topology has works while nothing has failed.", "没有任何故障时，拓扑中的一切均可工作。")
)
ASSESS_RULES: dict[str, Rule] = {rule.id: rule for rule in (BROKEN, UNKNOWN, PERSON, UNPROMISED, IDLE)}
_BY_GRADE = {Grade.PERSON: PERSON, Grade.UNKNOWN: UNKNOWN, Grade.BROKEN: BROKEN, Grade.DOWN: BROKEN}
NOTHING_FAILED = Text("no failure at all", "没有任何故障")


class Struck(NamedTuple):
    """Failures that do the same, each by its name, and what speaks against them."""

    failures: tuple[Text, ...]
    findings: tuple[Finding, ...]


def struck(assessment: Assessment, places: Places, since: Since | None = None) -> Iterator[Struck]:
    """Yield every single failure with its findings; with `since`, those of what fares worse now alone."""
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
    assessment: Assessment
    places: Places
    since: Since | None

    def findings(self, outcomes: Iterable[Outcome], parts: Sequence[Part], failure: Text) -> Iterator[Finding]:
        """Yield what a failure does to promises, a finding for all that are placed alike."""
        for subject, judged in outcomes:
            names = [name for name in subject.members if self._counts(name, parts)]
            if names and subject.judged and judged.grade is not Grade.KEPT:
                rule = _BY_GRADE[judged.grade] if subject.tier else UNPROMISED
                yield self._finding(rule, (subject, judged), failure, names)

    def idle(self) -> Iterator[Finding]:
        """Yield what does not work even now."""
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
        """Where in the topology each service and each application stands."""
        cloud = self.assessment.cloud
        applications: dict[str, Path] = {
            f"{name}-{own}": ("departments", name, "applications", own)
            for name, department in cloud.departments.items()
            for own in department.applications
        }
        return applications | {name: ("services", name) for name in cloud.services}
