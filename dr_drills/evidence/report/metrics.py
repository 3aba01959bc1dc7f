"""Prometheus metrics for the latest drill of each scenario and the latest restore rehearsal of each database."""

from __future__ import annotations

import json
from collections.abc import Callable, Iterable, Iterator, Mapping
from datetime import datetime
from typing import Any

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
    "outage_seconds": lambda report: (report.get("whole") or {}).get("seconds"),
    "lost_rows": lambda report: (report.get("ledger") or {}).get("lost"),
}
REHEARSAL_METRICS: MetricReaders = {
    **COMMON_METRICS,
    "seconds": lambda report: max((copy["seconds"] for copy in report["copies"]), default=None),
}


def render_report_metrics(home: StateDirectory) -> str:
    # Use the label `database`, because Prometheus already adds `service` to every target.
    rehearsals = ({**report, "database": report["service"]} for report in read_rehearsal_reports(home))
    drills = render_metric_lines("drill", "scenario", DRILL_METRICS, read_drill_reports(home))
    return "".join((*drills, *render_metric_lines("restore_rehearsal", "database", REHEARSAL_METRICS, rehearsals)))


def render_metric_lines(prefix: str, label: str, metrics: MetricReaders, reports: Iterable[Report]) -> Iterator[str]:
    """Yield Prometheus lines for the latest finished run of each scenario or database (whichever `label` names).

    Values that a run did not measure are omitted.
    """
    ended = sorted((one for one in reports if one.get("ended") and one.get(label)), key=lambda one: str(one["ended"]))
    last = {one[label]: one for one in ended}
    for name, read in metrics.items():
        yield f"# TYPE govcloud_{prefix}_{name} gauge\n"
        for key, report in last.items():
            if (value := read(report)) is not None:
                yield f"govcloud_{prefix}_{name}{{{label}={json.dumps(key, ensure_ascii=False)}}} {value}\n"
