"""The parts of a run in which the recovery from a real failure differs from a planned move."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from dr_drills.evidence.journal.event import EventKind
from dr_drills.evidence.report.assemble import compute_final_verdict
from dr_drills.evidence.report.files import read_run_attempts
from dr_drills.evidence.run_log import RunLog
from dr_drills.incidents.host_records import HostRecordReader


@dataclass(frozen=True)
class IncidentHooks:
    """Adds an incident's evidence and verdict to the journal in `folder`. `reader` is None without SSH access."""

    log: RunLog
    reader: HostRecordReader | None
    folder: Path

    @property
    def is_incident(self) -> bool:
        return "incident" in self.log.events[0].data

    @property
    def began_in_outage(self) -> bool:
        return self.is_incident and bool(self.log.events[0].data["incident"]["seen_down"])

    def record_commits(self) -> None:
        if self.reader:
            self.reader.record_commits(self.log)

    def record_saved_copies(self) -> None:
        if self.is_incident and self.reader:
            self.reader.record_saved_copies(self.log)

    def end_run(self, verdict: str, reasons: Sequence[Mapping[str, str]], errors: Sequence[Mapping[str, str]]) -> None:
        """Write the `run-ended` event. An incident gets its own verdict, and keeps the given one as `plan_verdict`."""
        more: dict[str, Any] = {}
        if self.is_incident:
            more = {"plan_verdict": verdict, "completed": not errors}
            verdict, reasons = compute_final_verdict(self.log.events, read_run_attempts(self.folder), as_incident=True)
            verdict = "unknown" if errors and verdict == "pass" else verdict
        self.log.write(EventKind.RUN_ENDED, "", verdict=verdict, reasons=[*errors, *reasons], **more)
