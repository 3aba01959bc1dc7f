"""What the record and the summary say about one run, whichever kind of run it was."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass
from datetime import datetime
from enum import StrEnum

from dr_drills.papers.paper import CellPart, PaperBlock, PaperCell
from govcloud.text import Text


class RunKind(StrEnum):
    """A `recovery` is a real operation, such as `govcloud recover` or `govcloud switchover`, and not a drill."""

    DRILL = "drill"
    RECOVERY = "recovery"
    TEST_FAILOVER = "test-failover"


class RecordStage(StrEnum):
    """The four stages of a drill record in annex A of GB/T 38645-2020."""

    PREPARE = "prepare"
    EXECUTE = "execute"
    END = "end"
    RESTORE = "restore"


ENVIRONMENTS = {
    "production": Text("Production", "生产环境"),
    "lab": Text("Lab", "实验环境"),
    "unknown": Text("Not recorded", "未记录"),
}


@dataclass(frozen=True)
class LogEntry:
    """One line of a record. `is_unexpected` marks what did not go as planned."""

    stage: RecordStage
    at: datetime
    what: PaperCell
    outcome: CellPart = ""
    is_unexpected: bool = False


@dataclass(frozen=True)
class RunAccount:
    """The facts of one run, taken from its journal.

    `verdict` is the recorded one, which only `Verification.qualify` may turn into a pass. `environment` is a key of
    ENVIRONMENTS. `problems` are the reasons why the run did not pass. `references` are facts for the evaluators, by
    item of the evaluation form.
    """

    kind: RunKind
    title: Text
    purpose: Text
    scenario: list[CellPart]
    environment: str
    began: datetime
    ended: datetime | None
    sites: list[Text]
    departments: list[Text]
    operator: str
    verdict: str
    log: list[LogEntry]
    results: list[PaperBlock]
    criteria: list[tuple[Text, Text, str]]
    """Each requirement, with what was found and its recorded verdict."""
    problems: list[Text]
    not_tested: list[Text]
    references: Mapping[str, Text]
