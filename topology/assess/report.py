"""What `govcloud assess` answers: the assessment, the levels that it stands for, what drills have shown."""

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
"""What a drill takes away that shows how a loss is survived."""


@dataclass(frozen=True)
class Report:
    """`digest` is that of the topology's files, `drills` are those of this cloud that came to their end."""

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
        """Return the last drill that showed how a loss is survived."""
        return last_passed(self.drills, GONE[lost])

    @property
    def unwell(self) -> bool:
        """Tell whether something promised does not work even now."""
        return any(subject.judged and subject.tier for subject, _ in self.assessment.unwell)

    @property
    def exit_code(self) -> int:
        """0 when every promise outlives every single failure, 1 when one does not, 6 when that is not known."""
        if self.assessment.broken or self.unwell:
            return AnswerNo.exit_code
        return OutcomeUnknown.exit_code if self.assessment.singles[Grade.UNKNOWN] else 0

    @property
    def messages(self) -> Sequence[GovcloudError]:
        if self.unwell:
            what = Text("something promised does not work even now", "有所承诺的服务在没有故障时也无法工作")
            return (AnswerNo(what),)
        if self.exit_code == AnswerNo.exit_code:
            return (AnswerNo(Text("a single failure breaks what a tier promises", "单一故障即违背等级承诺")),)
        if self.exit_code:
            return (OutcomeUnknown(Text("what a single failure does is not known", "单一故障的后果未知")),)
        return ()

    def document(self) -> dict[str, Any]:
        """Return it as JSON values."""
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
