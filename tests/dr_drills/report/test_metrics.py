"""Drills as metrics."""

from __future__ import annotations

from dr_drills.report.metrics import metric_lines
from topology.assess.evidence import Drilled


def test_last_drill_of_a_scenario_counts():
    """An unknown verdict is no pass, and rows that were not counted are not zero."""
    drills = [
        Drilled("1", "cut", "pass", "1970-01-01", 3.0, 0, ""),
        Drilled("2", "cut", "unknown", "1970-01-02", 4.5, None, ""),
    ]

    assert [line.split() for line in metric_lines(drills) if not line.startswith("#")] == [
        ['govcloud_drill_passed{scenario="cut"}', "0"],
        ['govcloud_drill_outage_seconds{scenario="cut"}', "4.5"],
        ['govcloud_drill_day_timestamp_seconds{scenario="cut"}', "86400.0"],
    ]
