"""The data printed in the record and summary documents of a drill, recovery or test failover."""

from collections.abc import Mapping
from dataclasses import dataclass
from datetime import datetime
from enum import StrEnum

from dr_drills.papers.paper import CellPart, PaperBlock, PaperCell
from govcloud.text import Text


class RunKind(StrEnum):
    """The kind of a run. `recovery` is a real operation, such as `govcloud recover` or `govcloud switchover`."""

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
    """One line in the chronological log of a printed drill record. `is_unexpected` marks a deviation from the plan."""

    stage: RecordStage
    at: datetime
    what: PaperCell
    outcome: CellPart = ""
    is_unexpected: bool = False


@dataclass(frozen=True)
class RunAccount:
    """The content of the printed record and summary of one run, taken from its journal.

    `verdict` is the verdict in the journal; pass it through `Verification.qualify` before showing it. `environment` is
    a key of ENVIRONMENTS. `problems` are the reasons why the run did not pass. `references` are facts for the
    evaluators, by item of the evaluation form.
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
    """(requirement, finding, recorded verdict) for each rule that the run was checked against."""
    problems: list[Text]
    not_tested: list[Text]
    references: Mapping[str, Text]
    is_incident: bool = False
