"""Tests the metrics of drills and restore rehearsals, and their upload to the monitoring servers."""

import json
import subprocess
from types import SimpleNamespace

import pytest

from dr_drills.drills import publish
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
def state_directory(tmp_path):
    directory = get_state_directory("town", {"GOVCLOUD_HOME": str(tmp_path)})
    for run, report in REPORTS.items():
        (directory.folder / run).mkdir(parents=True)
        (directory.folder / run / "report.json").write_text(json.dumps(report))
    return directory


def test_metrics_describe_the_last_finished_run(state_directory):
    """An unknown verdict is not a pass, uncounted rows are not zero, and real restores are ignored."""
    assert [
        line.split() for line in render_report_metrics(state_directory).splitlines() if not line.startswith("#")
    ] == [
        ['govcloud_drill_passed{scenario="cut"}', "0"],
        ['govcloud_drill_timestamp_seconds{scenario="cut"}', "86400.0"],
        ['govcloud_drill_outage_seconds{scenario="cut"}', "4.5"],
        ['govcloud_restore_rehearsal_passed{database="db"}', "1"],
        ['govcloud_restore_rehearsal_timestamp_seconds{database="db"}', "60.0"],
        ['govcloud_restore_rehearsal_seconds{database="db"}', "9.0"],
    ]


def test_unreachable_monitoring_server_does_not_block_the_others(state_directory, tmp_path, monkeypatch):
    """It is reported, and the other server gets a file that its exporter can read."""
    file, notes = tmp_path / "drills.prom", []
    monkeypatch.setattr(publish, "FILE", str(file))

    def run(host, argv, seconds):
        if host == "away":
            raise NoAnswer(Text("no route", "无应答"))
        subprocess.run(argv, timeout=seconds, check=True, umask=0o077)

    publish.publish_metrics(state_directory, SimpleNamespace(run=run), ("away", "here"), notes.append)

    assert (file.read_text(), file.stat().st_mode & 0o777) == (render_report_metrics(state_directory), 0o644)
    assert ["away: no route" in note.en for note in notes] == [True]
