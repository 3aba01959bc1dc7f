"""Tests of the options and the report of `govcloud drill test-failover`."""

import json
from datetime import UTC, datetime
from pathlib import Path

import pytest

from cli import app
from commands.drill.isolated_failover import IsolatedFailoverReport, render_tables
from commands.registration import run_cli
from dr_drills.evidence.isolated_failovers import IsolatedApplicationResult, IsolatedFailoverResult


@pytest.mark.parametrize("deadline", ["", "4", "30s", "15d", "-1h", "tomorrow"])
def test_deadline_outside_its_range_is_wrong_usage(deadline: str, capsys) -> None:
    """It is refused before the topology is read."""
    assert run_cli(app, ["drill", "test-failover", "nowhere.yaml", "--json", f"--deadline={deadline}"]) == 2
    assert json.loads(capsys.readouterr().out)["error"]["code"] == "test-failover-deadline-invalid"


@pytest.mark.parametrize(("verdict", "exit_code"), [("pass", 0), ("fail", 1), ("unknown", 6)])
def test_report_has_both_languages_and_the_exit_code_of_its_verdict(verdict, exit_code: int) -> None:
    """Only a pass exits with 0."""
    now = datetime.now(UTC)
    measured = IsolatedApplicationResult(name="health-portal", verdict=verdict, time_to_service_s=125, data_age_s=1.5)
    facts = {"run": "run", "cloud": "town", "site": "away", "source": "backup", "operator": "li"}
    result = IsolatedFailoverResult(began=now, deadline=now, verdict=verdict, applications=[measured], **facts)
    report = IsolatedFailoverReport(result, (), Path("folder"), None)
    assert (report.exit_code, report.document()["ok"]) == (exit_code, verdict == "pass")
    text = render_tables(report)
    assert (text.count("2m05s"), text.count("1.5s"), "应用" in text) == (2, 2, True)
