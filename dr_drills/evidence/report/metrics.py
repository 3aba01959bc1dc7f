"""Prometheus metrics for the latest drill of each scenario and the latest restore rehearsal of each database."""

from __future__ import annotations

import json
from collections.abc import Callable, Iterable, Iterator, Mapping
from datetime import datetime
from typing import Any

from dr_drills.evidence.report.kept import kept_rehearsals, kept_reports
from govcloud.home import Home

Report = Mapping[str, Any]
Metrics = Mapping[str, Callable[[Report], float | None]]
ANY_RUN: Metrics = {
    "passed": lambda report: int(report.get("verdict") == "pass"),
    "timestamp_seconds": lambda report: datetime.fromisoformat(report["ended"]).timestamp(),
}
DRILLS: Metrics = {
    **ANY_RUN,
    "outage_seconds": lambda report: (report.get("whole") or {}).get("seconds"),
    "lost_rows": lambda report: (report.get("ledger") or {}).get("lost"),
}
REHEARSALS: Metrics = {
    **ANY_RUN,
    "seconds": lambda report: max((copy["seconds"] for copy in report["copies"]), default=None),
}


def metrics_of(home: Home) -> str:
    # Use the label `database`, because Prometheus already adds `service` to every target.
    rehearsals = ({**report, "database": report["service"]} for report in kept_rehearsals(home))
    drills = metric_lines("drill", "scenario", DRILLS, kept_reports(home))
    return "".join((*drills, *metric_lines("restore_rehearsal", "database", REHEARSALS, rehearsals)))


def metric_lines(prefix: str, label: str, metrics: Metrics, reports: Iterable[Report]) -> Iterator[str]:
    """Yield metric lines for the latest finished run of each label value, omitting values it did not measure."""
    ended = sorted((one for one in reports if one.get("ended") and one.get(label)), key=lambda one: str(one["ended"]))
    last = {one[label]: one for one in ended}
    for name, read in metrics.items():
        yield f"# TYPE govcloud_{prefix}_{name} gauge\n"
        for key, report in last.items():
            if (value := read(report)) is not None:
                yield f"govcloud_{prefix}_{name}{{{label}={json.dumps(key, ensure_ascii=False)}}} {value}\n"
