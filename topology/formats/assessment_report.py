"""The result of `govcloud assess`: the assessment, the levels reached under the standards, and drill evidence."""

from collections.abc import Sequence
from dataclasses import dataclass
from functools import cached_property
from typing import Any

from govcloud.errors import AnswerNo, GovcloudError, OutcomeUnknown
from govcloud.text import Text
from topology.assess import limitations
from topology.assess.assessment import Assessment
from topology.assess.document import serialize_assessment
from topology.assess.evidence import DrillEvidence, find_last_passed_drill
from topology.assess.grading import Grade
from topology.diagnostics.findings import Finding, Severity
from topology.model import recovery_levels
from topology.model.recovery_levels import StandardSource
from topology.standards import gbt22239
from topology.standards.levels import LossScope, RequirementResult, TierLevel, evaluate_gbt22239, grade_tiers

DRILL_TARGET_BY_LOSS = {LossScope.SITE: "site", LossScope.CITY: "active-sites"}
"""What a drill must take down to count as evidence for surviving the loss of one site, or of all active sites."""


@dataclass(frozen=True)
class AssessmentReport:
    """The result of `govcloud assess`: failure analysis, compliance levels and drill evidence.

    `digest` identifies the topology files; `drills` are the cloud's completed drills. `estate_findings` compare the
    topology with what `govcloud discover` found, and `undiscovered` says what could not be compared.
    """

    assessment: Assessment
    digest: str = ""
    drills: tuple[DrillEvidence, ...] = ()
    estate_findings: tuple[Finding, ...] = ()
    undiscovered: tuple[Text, ...] = ()

    @cached_property
    def levels(self) -> tuple[TierLevel, ...]:
        return grade_tiers(self.assessment)

    @cached_property
    def items(self) -> tuple[tuple[LossScope, RequirementResult], ...]:
        return evaluate_gbt22239(self.assessment)

    @property
    def not_assessed(self) -> tuple[Text, ...]:
        subjects = (found.subject for found in self.assessment.findings)
        external = limitations.list_external_systems(self.assessment.cloud)
        return (*limitations.list_not_assessed(subjects), *external, *self.undiscovered)

    def find_drill(self, lost: LossScope) -> DrillEvidence | None:
        """Return the latest passed drill that simulated the loss of one active site or of all, as `lost` selects."""
        return find_last_passed_drill(self.drills, DRILL_TARGET_BY_LOSS[lost])

    @property
    def has_inoperable(self) -> bool:
        """Whether a service or application with a tier does not work even without a failure."""
        return any(subject.is_graded and subject.tier for subject, _ in self.assessment.inoperable)

    @property
    def lacks_protection(self) -> bool:
        """Whether any application lacks verified DR protection: it is unprotected, unverified or self-replicated."""
        return not all(one.is_pass for one in self.assessment.protection)

    @property
    def exit_code(self) -> int:
        """The exit code: 0 if every RTO and RPO is met after any single failure, 1 if not, 6 if that is unknown."""
        if self.assessment.violations or self.has_inoperable:
            return AnswerNo.exit_code
        # The prediction assumes that the topology is true and complete, which such a warning puts in doubt.
        is_doubted = any(one.severity is not Severity.NOTE for one in self.estate_findings)
        is_unknown = self.assessment.singles[Grade.UNKNOWN] or self.lacks_protection or is_doubted
        return OutcomeUnknown.exit_code if is_unknown else 0

    @property
    def messages(self) -> Sequence[GovcloudError]:
        if self.has_inoperable:
            what = Text(
                "a service or application with a tier does not work even without a failure",
                "设有等级的服务或应用在没有故障时也无法工作",
            )
            return (AnswerNo(what, code="service-inoperable"),)
        if self.exit_code == AnswerNo.exit_code:
            what = Text("a single failure would violate a tier's RTO or RPO", "单一故障即会违反等级的 RTO 或 RPO 目标")
            return (AnswerNo(what, code="single-failure-violates-tier"),)
        if self.exit_code:
            what = Text("the outcome of at least one single failure is unknown", "至少一种单一故障的后果未知")
            if self.lacks_protection:
                what = Text(
                    f"{what.en}, and not every application is protected", f"{what.zh}，且并非所有应用都已受保护"
                )
            return (OutcomeUnknown(what, code="failure-outcome-unknown"),)
        return ()

    def document(self) -> dict[str, Any]:
        """Return the report as JSON values."""
        return {
            "ok": self.exit_code == 0,
            "exit_code": self.exit_code,
            **serialize_assessment(self.assessment),
            "topology_sha256": self.digest,
            "not_assessed": [text._asdict() for text in self.not_assessed],
            "estate_findings": [one.document() for one in self.estate_findings],
            "standards": {recovery_levels.STANDARD: self._levels(), gbt22239.STANDARD: self._items()},
            "drills": [one.document() for one in self.drills],
        }

    def _levels(self) -> dict[str, Any]:
        rows = []
        for one in self.levels:
            shown = self.find_drill(one.lost)
            fields = {"missing": _serialize_results(one.missing), "unknown": _serialize_results(one.unknown)}
            names = {"unconfirmed_by": list(one.unconfirmed_by)}
            drilled = shown.document() if shown else None
            rows.append({**one._asdict(), "lost": str(one.lost), **fields, **names, "drilled": drilled})
        return {
            "edition": recovery_levels.EDITION,
            "in_force": {
                "edition": recovery_levels.CURRENT_EDITION,
                "source": _serialize_source(recovery_levels.CURRENT_EDITION_SOURCE),
            },
            "levels": {
                str(number): {
                    **level._asdict(),
                    "name": level.name._asdict(),
                    "source": _serialize_source(level.source),
                }
                for number, level in recovery_levels.LEVELS.items()
            },
            "tiers": rows,
        }

    def _items(self) -> dict[str, Any]:
        rows = [{"lost": str(lost), **_serialize_result(one)} for lost, one in self.items]
        return {"edition": gbt22239.EDITION, "items": rows}


def _serialize_results(standings: Sequence[RequirementResult]) -> list[dict[str, Any]]:
    return [_serialize_result(one) for one in standings]


def _serialize_result(one: RequirementResult) -> dict[str, Any]:
    requirement = one.requirement
    fields = {
        "id": requirement.id,
        "level": requirement.level,
        "text": requirement.text._asdict(),
        "edition": requirement.edition,
    }
    return {**fields, "source": _serialize_source(requirement.source), "met": str(one.met), "by": list(one.by)}


def _serialize_source(source: StandardSource) -> dict[str, Any]:
    return {"name": source.name._asdict(), "at": source.at, "official": source.official}
