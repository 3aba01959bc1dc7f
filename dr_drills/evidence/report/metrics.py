"""Prometheus metrics for the latest drill of each scenario and the latest restore rehearsal of each database."""

from __future__ import annotations

import json
from collections.abc import Callable, Iterable, Iterator, Mapping
from datetime import datetime
from typing import Any

from dr_drills.evidence.report.bounds import find_longest_outage, summarize_outages
from dr_drills.evidence.report.history import read_drill_reports, read_rehearsal_reports
from govcloud.home import StateDirectory

Report = Mapping[str, Any]
MetricReaders = Mapping[str, Callable[[Report], float | None]]
COMMON_METRICS: MetricReaders = {
    "passed": lambda report: int(report.get("verdict") == "pass"),
    "timestamp_seconds": lambda report: datetime.fromisoformat(report["ended"]).timestamp(),
}
DRILL_METRICS: MetricReaders = {
    **COMMON_METRICS,
    "outage_seconds": lambda report: find_longest_outage(report).get("seconds"),
    "lost_rows": lambda report: (report.get("ledger") or {}).get("lost"),
}
REHEARSAL_METRICS: MetricReaders = {
    **COMMON_METRICS,
    "seconds": lambda report: max((copy["seconds"] for copy in report["copies"]), default=None),
}
APPLICATION_METRICS: MetricReaders = {
    "passed": lambda entry: int(entry["result"] == "pass"),
    "measured": lambda entry: int(not entry["not_measured"]),
    "rto_seconds": lambda entry: entry.get("limit_s"),
    "outage_seconds": lambda entry: (summarize_outages(entry.get("outage")) or {}).get("seconds"),
    "after_database_seconds": lambda entry: (entry.get("outage") or {}).get("after_database_s"),
    "lost_records": lambda entry: _read_lost(entry, "records"),
    "lost_files": lambda entry: _read_lost(entry, "files"),
}


def render_report_metrics(home: StateDirectory) -> str:
    # Use the label `database`, because Prometheus already adds `service` to every target.
    rehearsals = ({**report, "database": report["service"]} for report in read_rehearsal_reports(home))
    reports = [report for report in read_drill_reports(home) if "incident" not in report]
    drills = (*render_metric_lines("drill", "scenario", DRILL_METRICS, reports), *_render_application_lines(reports))
    return "".join((*drills, *render_metric_lines("restore_rehearsal", "database", REHEARSAL_METRICS, rehearsals)))


def render_metric_lines(prefix: str, label: str, metrics: MetricReaders, reports: Iterable[Report]) -> Iterator[str]:
    """Yield Prometheus lines for the latest finished run of each scenario or database (whichever `label` names).

    Values that a run did not measure are omitted.
    """
    last = _select_latest(reports, label)
    for name, read in metrics.items():
        yield f"# TYPE govcloud_{prefix}_{name} gauge\n"
        for key, report in last.items():
            if (value := read(report)) is not None:
                yield f"govcloud_{prefix}_{name}{{{label}={json.dumps(key, ensure_ascii=False)}}} {value}\n"


def _select_latest(reports: Iterable[Report], label: str) -> dict[str, Report]:
    ended = sorted((one for one in reports if one.get("ended") and one.get(label)), key=lambda one: str(one["ended"]))
    return {one[label]: one for one in ended}


def _render_application_lines(reports: Iterable[Report]) -> Iterator[str]:
    """Yield Prometheus lines for each application in the latest finished drill of each scenario."""
    entries = {
        f"scenario={json.dumps(scenario, ensure_ascii=False)},application={json.dumps(entry['name'])}": entry
        for scenario, report in _select_latest(reports, "scenario").items()
        for entry in report.get("applications") or ()
    }
    for name, read in APPLICATION_METRICS.items() if entries else ():
        yield f"# TYPE govcloud_drill_application_{name} gauge\n"
        for labels, entry in entries.items():
            if (value := read(entry)) is not None:
                yield f"govcloud_drill_application_{name}{{{labels}}} {value}\n"


def _read_lost(entry: Report, part: str) -> int | None:
    """Return an application's number of lost records or files; None if no loss was found but the check did not pass."""
    counts = entry.get(part)
    return int(counts["lost"]) if counts and (counts["lost"] or entry["verdicts"][part] == "pass") else None
