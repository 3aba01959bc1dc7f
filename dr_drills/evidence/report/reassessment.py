"""Finds where today's rules judge a run differently from its stored report. This says nothing about integrity."""

import json
from collections.abc import Iterator, Mapping
from pathlib import Path
from typing import Any, NamedTuple

from dr_drills.evidence.journal.file import read_events
from dr_drills.evidence.journal.heads import build_head
from dr_drills.evidence.report.bounds import find_longest_outage, summarize_outages
from dr_drills.evidence.report.files import REPORT_JSON, derive_report
from govcloud.text import NOTHING, Text

_LONGEST = Text("the headline figure is now the longest outage", "现以最长的一次中断为主要数字")


class Reassessment(NamedTuple):
    """A verdict, or an outage in seconds, as stored and under today's rules. None means that there is no value."""

    subject: str
    stored: str | float | None
    current: str | float | None
    reason: Text

    def document(self) -> dict[str, Any]:
        return {**self._asdict(), "reason": self.reason._asdict()}


def list_reassessments(folder: Path) -> tuple[Reassessment, ...]:
    """Return the differences for a run whose journal and report have been verified against each other."""
    if not (folder / REPORT_JSON).is_file():
        return ()
    stored = json.loads((folder / REPORT_JSON).read_text(encoding="utf-8"))
    current = derive_report(folder, head=build_head(read_events(folder)))
    return tuple(one for one in _pair_results(stored, current) if one.stored != one.current)


def _pair_results(stored: Mapping[str, Any], current: Mapping[str, Any]) -> Iterator[Reassessment]:
    yield Reassessment("verdict", stored["verdict"], current["verdict"], NOTHING)
    verdicts = {row["rule"]: row["verdict"] for row in stored["reasons"]}
    for row in current["reasons"]:
        yield Reassessment(row["rule"], verdicts.get(row["rule"]), row["verdict"], Text(row["en"], row["zh"]))
    if "longest_outage" in stored:
        return
    if whole := current.get("whole"):
        yield Reassessment("outage", whole["seconds"], find_longest_outage(current)["seconds"], _LONGEST)
    for entry in current.get("applications", ()):
        if longest := summarize_outages(entry.get("outage")):
            yield Reassessment(f"outage {entry['name']}", entry["outage"]["seconds"], longest["seconds"], _LONGEST)
