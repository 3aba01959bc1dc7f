"""Drills and rehearsed restores as metrics, and their way to the monitoring servers."""

from __future__ import annotations

import json
import subprocess
from types import SimpleNamespace

import pytest

from dr_drills.evidence.report import publish
from dr_drills.evidence.report.metrics import render_report_metrics
from govcloud.home import get_state_directory
from govcloud.parallel import NoAnswer
from govcloud.text import Text

REHEARSAL = {"restore": "rehearsal", "service": "db", "verdict": "pass", "ended": "1970-01-01T00:01:00Z"}
REPORTS = {
    "drills/a": {"scenario": "cut", "verdict": "unknown", "ended": "1970-01-02T00:00:00Z", "whole": {"seconds": 4.5}},
    "drills/b": {"scenario": "cut", "verdict": "pass", "ended": "1970-01-01T00:00:00Z", "ledger": {"lost": 0}},
    "drills/c": {"scenario": "cut", "verdict": "unknown", "ended": None},
    "restores/db-rehearsal-1": {**REHEARSAL, "copies": [{"seconds": 7.0}, {"seconds": 9.0}]},
    "restores/db-restore-2": {**REHEARSAL, "restore": "restore", "verdict": "fail", "ended": "1971-01-01T00:00:00Z"},
}


@pytest.fixture
def home(tmp_path):
    found = get_state_directory("town", {"GOVCLOUD_HOME": str(tmp_path)})
    for run, report in REPORTS.items():
        (found.folder / run).mkdir(parents=True)
        (found.folder / run / "report.json").write_text(json.dumps(report))
    return found


def test_last_run_that_ended_counts(home):
    """An unknown verdict is no pass, rows that were not counted are not zero, and a restore is no rehearsal."""
    assert [line.split() for line in render_report_metrics(home).splitlines() if not line.startswith("#")] == [
        ['govcloud_drill_passed{scenario="cut"}', "0"],
        ['govcloud_drill_timestamp_seconds{scenario="cut"}', "86400.0"],
        ['govcloud_drill_outage_seconds{scenario="cut"}', "4.5"],
        ['govcloud_restore_rehearsal_passed{database="db"}', "1"],
        ['govcloud_restore_rehearsal_timestamp_seconds{database="db"}', "60.0"],
        ['govcloud_restore_rehearsal_seconds{database="db"}', "9.0"],
    ]


def test_monitoring_server_that_is_away_holds_up_no_other(home, tmp_path, monkeypatch):
    """It is named; the other has the file, readable by its exporter."""
    file, said = tmp_path / "drills.prom", []
    monkeypatch.setattr(publish, "FILE", str(file))

    def run(host, words, seconds):
        if host == "away":
            raise NoAnswer(Text("dark", "无应答"))
        subprocess.run(words, timeout=seconds, check=True, umask=0o077)

    publish.publish_metrics(home, SimpleNamespace(run=run), ("away", "here"), said.append)

    assert (file.read_text(), file.stat().st_mode & 0o777) == (render_report_metrics(home), 0o644)
    assert [one.en for one in said] == ["away did not get the result: dark"]
