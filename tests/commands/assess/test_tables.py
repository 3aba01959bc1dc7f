"""Tests of `govcloud assess`: summary, tables, JSON document and exit codes."""

import json
from pathlib import Path
from typing import Any

import pytest

import cli
from commands.registration import run_cli
from tests.topology.protection_town import MANAGED, write_cloud
from tests.topology.town import write_town

QUANZHOU = Path(__file__).parents[3] / "topology" / "quanzhou.yaml"
DRILL = {
    "run": "site-network-loss-20261122T020000Z",
    "scenario": "site-network-loss",
    "verdict": "pass",
    "ended": "2026-11-22T02:03:00+00:00",
    "whole": {"seconds": 22.5},
    "ledger": {"lost": 0},
    "topology_sha256": "1" * 64,
    "steps": [{"rule": "await-lease", "answer": "yes", "measured_s": 21.5}],
}


@pytest.fixture(autouse=True)
def home(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    monkeypatch.setenv("GOVCLOUD_HOME", str(tmp_path / "home"))
    monkeypatch.setenv("LC_ALL", "C.UTF-8")
    return tmp_path / "home"


def run_assess(capsys: pytest.CaptureFixture[str], *argv: str) -> tuple[int, dict[str, Any]]:
    code = run_cli(cli.app, ["assess", *argv, "--json"])
    document: dict[str, Any] = json.loads(capsys.readouterr().out)
    return code, document


def test_assess_of_the_example_starts_with_a_summary(capsys: pytest.CaptureFixture[str]) -> None:
    """The summary says which failures are not survived and why; the exit code reports a missed objective."""
    assert run_cli(cli.app, ["assess", str(QUANZHOU)]) == 1
    output = capsys.readouterr()

    assert output.out.splitlines()[0].startswith("quanzhou survives 38 of 159 single failures automatically")
    assert "GB/T 20988-2007" in output.out
    assert "not assessed: " in output.out
    assert "RTO or RPO" in output.err


def test_assess_in_chinese_has_no_english_sentence(capsys: pytest.CaptureFixture[str]) -> None:
    """Apart from names, every line is Chinese."""
    run_cli(cli.app, ["assess", str(QUANZHOU), "--lang", "zh"])
    lines = capsys.readouterr().out.splitlines()

    assert lines
    assert [line for line in lines if line.isascii()] == []


def test_assess_json_is_complete_and_consistent(capsys: pytest.CaptureFixture[str]) -> None:
    """The counts add up, every failure has its parts, and every outcome refers to a described subject."""
    code, document = run_assess(capsys, str(QUANZHOU))
    grades = ("kept", "person", "unknown", "broken", "down")

    assert (code, document["ok"], document["exit_code"]) == (1, False, 1)
    assert all(
        sum(document[kind][grade] for grade in grades) == document[kind]["total"] for kind in ("singles", "doubles")
    )
    subjects = {one["name"] for one in document["subjects"]}
    outcomes = [one for row in document["failures"] for one in row["outcomes"]] + document["pairs"]
    assert {one["subject"] for one in outcomes} <= subjects
    assert {term["id"] for one in outcomes for term in one["terms"]} <= set(document["terms"])


def test_assess_uses_drill_reports_as_evidence(home: Path, capsys: pytest.CaptureFixture[str]) -> None:
    """Measured times from this cloud's drills replace the estimates; a damaged report is ignored."""
    for name, text in (("good", json.dumps(DRILL)), ("torn", '{"run": ')):
        folder = home / "stacks" / "quanzhou" / "drills" / name
        folder.mkdir(parents=True)
        (folder / "report.json").write_text(text, encoding="utf-8")

    _, document = run_assess(capsys, str(QUANZHOU))
    tiers = document["standards"]["GB/T 20988"]["tiers"]

    assert [one["run"] for one in document["drills"]] == [DRILL["run"]]
    assert {row["lost"]: (row["drilled"] or {}).get("day") for row in tiers} == {"site": "2026-11-22", "city": None}
    assert 21.5 in {one["seconds"] for row in document["failures"] for one in row["outcomes"]}


def test_assess_with_all_objectives_met_exits_0(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    """A protected application with a DR server survives the loss of the city after a manual decision."""
    code, document = run_assess(capsys, str(write_cloud(tmp_path, permits=MANAGED)))

    assert (code, document["singles"]["person"], document["singles"]["down"]) == (0, 1, 0)


def test_assess_of_invalid_topology_lists_its_errors(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    """An invalid topology is not assessed."""
    broken = write_town(tmp_path, ("role: active", "role: actif"))

    assert run_cli(cli.app, ["assess", str(broken)]) == 3
    assert "sites.east.role" in capsys.readouterr().err
