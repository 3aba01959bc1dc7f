"""The last drill of each scenario in Prometheus' text format."""

from __future__ import annotations

import json
from collections.abc import Callable, Iterable, Iterator
from datetime import datetime

from topology.assess.evidence import Drilled

METRICS: dict[str, Callable[[Drilled], float | None]] = {
    "passed": lambda drill: int(drill.verdict == "pass"),
    "outage_seconds": lambda drill: drill.outage_s,
    "lost_rows": lambda drill: drill.lost,
    "day_timestamp_seconds": lambda drill: datetime.fromisoformat(f"{drill.day}T00:00Z").timestamp(),
}


def metric_lines(drills: Iterable[Drilled]) -> Iterator[str]:
    """`drills` come oldest first. What a drill did not measure has no line."""
    last = {drill.scenario: drill for drill in drills}
    for name, read in METRICS.items():
        yield f"# TYPE govcloud_drill_{name} gauge\n"
        for scenario, drill in last.items():
            if (value := read(drill)) is not None:
                yield f"govcloud_drill_{name}{{scenario={json.dumps(scenario, ensure_ascii=False)}}} {value}\n"
