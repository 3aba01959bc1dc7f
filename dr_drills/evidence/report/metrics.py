"""Prometheus metrics for the latest drill of each scenario and the latest restore rehearsal of each database."""

from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from datetime import datetime
from typing import Any

from dr_drills.evidence.report.bounds import find_longest_outage, summarize_outages
from dr_drills.evidence.report.history import read_drill_reports, read_rehearsal_reports
from govcloud.home import StateDirectory
from playbooks.host.metrics import format_header, format_sample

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
    drills, databases = _select_latest(reports, "scenario"), _select_latest(rehearsals, "database")
    applications = [
        ({"scenario": scenario, "application": entry["name"]}, entry)
        for scenario, report in drills.items()
        for entry in report.get("applications") or ()
    ]
    lines = (
        *_list_lines("drill", DRILL_METRICS, [({"scenario": name}, one) for name, one in drills.items()]),
        *(_list_lines("drill_application", APPLICATION_METRICS, applications) if applications else ()),
        *_list_lines(
            "restore_rehearsal", REHEARSAL_METRICS, [({"database": name}, one) for name, one in databases.items()]
        ),
    )
    return "".join(lines)


def _list_lines(
    prefix: str, metrics: MetricReaders, labelled: Sequence[tuple[dict[str, str], Report]]
) -> Iterator[str]:
    """Yield each metric for each report with its labels. Values that a run did not measure are omitted."""
    for name, read in metrics.items():
        yield format_header(f"govcloud_{prefix}_{name}")
        for labels, report in labelled:
            if (value := read(report)) is not None:
                yield format_sample(f"govcloud_{prefix}_{name}", value, **labels)


def _select_latest(reports: Iterable[Report], label: str) -> dict[str, Report]:
    """Return the latest finished run of each scenario or database, whichever `label` names."""
    ended = sorted((one for one in reports if one.get("ended") and one.get(label)), key=lambda one: str(one["ended"]))
    return {one[label]: one for one in ended}


def _read_lost(entry: Report, part: str) -> int | None:
    """Return an application's number of lost records or files; None if no loss was found but the check did not pass."""
    counts = entry.get(part)
    return int(counts["lost"]) if counts and (counts["lost"] or entry["verdicts"][part] == "pass") else None
