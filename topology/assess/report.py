"""The result of `govcloud assess`: the assessment, the levels reached under the standards, and drill evidence."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass
from functools import cached_property
from typing import Any

from govcloud.errors import AnswerNo, GovcloudError, OutcomeUnknown
from govcloud.text import Text
from topology.assess import blind
from topology.assess.assessment import Assessment
from topology.assess.document import document
from topology.assess.evidence import Drilled, last_passed
from topology.assess.judge import Grade
from topology.standards import gbt22239
from topology.standards import recovery_levels as gbt20988
from topology.standards.levels import Graded, Lost, Standing, graded, items
from topology.standards.source import Source

GONE = {Lost.SITE: "site", Lost.CITY: "active-sites"}
"""For each scope of loss, the component that a drill must fail to count as evidence."""


@dataclass(frozen=True)
class Report:
    """The assessment report. `digest` identifies the topology files; `drills` are the cloud's completed drills."""

    assessment: Assessment
    digest: str = ""
    drills: tuple[Drilled, ...] = ()

    @cached_property
    def levels(self) -> tuple[Graded, ...]:
        return graded(self.assessment)

    @cached_property
    def items(self) -> tuple[tuple[Lost, Standing], ...]:
        return items(self.assessment)

    @property
    def not_assessed(self) -> tuple[Text, ...]:
        return tuple(blind.not_assessed(found.subject for found in self.assessment.findings))

    def drilled(self, lost: Lost) -> Drilled | None:
        """Return the latest passed drill that covers this scope of loss."""
        return last_passed(self.drills, GONE[lost])

    @property
    def unwell(self) -> bool:
        """Whether a service or application with a tier does not work even without a failure."""
        return any(subject.judged and subject.tier for subject, _ in self.assessment.unwell)

    @property
    def exit_code(self) -> int:
        """0 if all objectives are met after every single failure, 1 if one is violated, 6 if that is unknown."""
        if self.assessment.broken or self.unwell:
            return AnswerNo.exit_code
        return OutcomeUnknown.exit_code if self.assessment.singles[Grade.UNKNOWN] else 0

    @property
    def messages(self) -> Sequence[GovcloudError]:
        if self.unwell:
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
            return (OutcomeUnknown(what, code="failure-outcome-unknown"),)
        return ()

    def document(self) -> dict[str, Any]:
        """Return the report as JSON values."""
        return {
            "ok": self.exit_code == 0,
            "exit_code": self.exit_code,
            **document(self.assessment),
            "topology_sha256": self.digest,
            "not_assessed": [text._asdict() for text in self.not_assessed],
            "standards": {gbt20988.STANDARD: self._levels(), gbt22239.STANDARD: self._items()},
            "drills": [one.document() for one in self.drills],
        }

    def _levels(self) -> dict[str, Any]:
        rows = []
        for one in self.levels:
            shown = self.drilled(one.lost)
            told = {"missing": _standings(one.missing), "unknown": _standings(one.unknown)}
            drilled = shown.document() if shown else None
            rows.append({**one._asdict(), "lost": str(one.lost), **told, "drilled": drilled})
        return {
            "edition": gbt20988.EDITION,
            "in_force": {"edition": gbt20988.IN_FORCE, "source": _source(gbt20988.CONTENTS)},
            "levels": {
                str(number): {**level._asdict(), "name": level.name._asdict(), "source": _source(level.source)}
                for number, level in gbt20988.LEVELS.items()
            },
            "tiers": rows,
        }

    def _items(self) -> dict[str, Any]:
        rows = [{"lost": str(lost), **_standing(one)} for lost, one in self.items]
        return {"edition": gbt22239.EDITION, "items": rows}


def _standings(standings: Sequence[Standing]) -> list[dict[str, Any]]:
    return [_standing(one) for one in standings]


def _standing(one: Standing) -> dict[str, Any]:
    row = one.requirement
    told = {"id": row.id, "level": row.level, "text": row.text._asdict(), "edition": row.edition}
    return {**told, "source": _source(row.source), "met": str(one.met), "by": list(one.by)}


def _source(source: Source) -> dict[str, Any]:
    return {"name": source.name._asdict(), "at": source.at, "official": source.official}
