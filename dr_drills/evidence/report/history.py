"""Reads past drill and restore reports, to predict step durations and to show drill results in `govcloud assess`."""

import json
from collections.abc import Collection, Iterable, Iterator, Mapping
from pathlib import Path
from statistics import median
from typing import Any, NamedTuple

from dr_drills.evidence.journal.event import JSON
from dr_drills.evidence.report.bounds import find_longest_outage
from govcloud.home import StateDirectory
from topology.assess.evidence import DrillEvidence
from topology.assess.outage_phases import MeasuredDuration


class StepDurationPrediction(NamedTuple):
    """The median and the longest duration of a step, in seconds, over `n` successful executions."""

    seconds: float
    n: int
    longest_s: float


def predict_step_durations(documents: Iterable[Mapping[str, JSON]]) -> dict[str, StepDurationPrediction]:
    """Predict the duration of each kind of step (by rule id) from its successful executions in past drills.

    A successful step counts even if its drill failed later.
    """
    durations: dict[str, list[float]] = {}
    for document in documents:
        for step in document.get("steps") or ():
            if step.get("answer") == "yes" and step.get("measured_s") is not None:
                durations.setdefault(str(step["rule"]), []).append(float(step["measured_s"]))
    return {
        rule: StepDurationPrediction(median(all_), len(all_), max(all_)) for rule, all_ in sorted(durations.items())
    }


DRILLS_FOLDER, RESTORES_FOLDER, SERVER_RUNS_FOLDER = "drills", "restores", "server-failovers"
REPORT_FILE = "report.json"


def read_drill_reports(home: StateDirectory) -> tuple[Mapping[str, JSON], ...]:
    """Return the saved drill reports sorted by run name, skipping unreadable ones."""
    return tuple(_read_reports(sorted((home.folder / DRILLS_FOLDER).glob(f"*/{REPORT_FILE}"))))


def read_rehearsal_reports(home: StateDirectory) -> tuple[Mapping[str, JSON], ...]:
    """Return the saved restore rehearsal reports sorted by run name, skipping unreadable ones."""
    reports = _read_reports(sorted((home.folder / RESTORES_FOLDER).glob(f"*-rehearsal-*/{REPORT_FILE}")))
    return tuple(report for report in reports if report.get("restore") == "rehearsal")


def _read_reports(paths: Iterable[Path]) -> Iterator[Mapping[str, Any]]:
    for path in paths:
        try:
            document = json.loads(path.read_text(encoding="utf-8"))
        except OSError, ValueError:
            continue
        if isinstance(document, dict):
            yield document


def collect_step_durations(documents: Iterable[Mapping[str, JSON]]) -> dict[str, MeasuredDuration]:
    """Return the median duration of past steps, by rule id."""
    return {
        rule: MeasuredDuration(predictions.seconds, predictions.n)
        for rule, predictions in predict_step_durations(documents).items()
    }


def summarize_finished_drills(
    documents: Iterable[Mapping[str, JSON]], spared: Collection[str] = ()
) -> tuple[DrillEvidence, ...]:
    """Return the result of each finished drill. `spared` names the runs that took no primary away."""
    return tuple(
        DrillEvidence(
            str(report["run"]),
            str(report["scenario"]),
            str(report.get("verdict")),
            str(report["ended"])[:10],
            find_longest_outage(report).get("seconds"),
            (report.get("ledger") or {}).get("lost"),
            str(report.get("topology_sha256") or ""),
            report["run"] not in spared,
        )
        for report in documents
        if report.get("run") and report.get("scenario") and report.get("ended") and "incident" not in report
    )
