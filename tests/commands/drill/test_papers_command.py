"""Tests of `govcloud drill papers`."""

import json
from pathlib import Path

import pytest

import cli
from commands.registration import run_cli
from tests.dr_drills.evidence.report.runs import measured
from tests.dr_drills.papers.town import RUN, Town, build_drill, create_town


@pytest.fixture
def town(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Town:
    monkeypatch.chdir(tmp_path)
    return create_town(tmp_path, monkeypatch)


def run_papers(capsys: pytest.CaptureFixture[str], *arguments: str) -> tuple[int, dict]:
    code = run_cli(cli.app, ["drill", "papers", "city.yaml", "--json", *arguments])
    return code, json.loads(capsys.readouterr().out)


def test_year_lists_exactly_the_files_that_it_wrote(town: Town, capsys: pytest.CaptureFixture[str]) -> None:
    """A failed drill with intact evidence is no failure of this command."""
    town.add_drill(build_drill({"ledger": {**measured()["ledger"], "lost": 3}}))

    code, document = run_papers(capsys, "--year", "2026")

    (run,) = document["runs"]
    named = {file for files in (document["plan"]["files"], *run["files"].values()) for file in files.values()}
    assert (code, run["result"], run["evidence"], len(named)) == (0, "fail", "verified", 6)
    assert named == {str(file) for file in Path("papers").rglob("*") if file.is_file()}


def test_plan_only_writes_no_record_and_prints_its_path(town: Town, capsys: pytest.CaptureFixture[str]) -> None:
    """The path is that of the user's language."""
    town.add_drill()

    assert run_cli(cli.app, ["drill", "papers", "city.yaml", "--year", "2026", "--plan-only", "--lang", "zh"]) == 0
    assert "papers/plan-2026.zh.html" in capsys.readouterr().out
    assert sorted(file.name for file in Path("papers").iterdir()) == ["plan-2026.en.html", "plan-2026.zh.html"]


def test_exit_code_follows_the_state_of_the_evidence(town: Town, capsys: pytest.CaptureFixture[str]) -> None:
    """The codes are those of `report verify`. An archive that is not mounted confirms nothing."""
    folder = town.add_drill()
    (town.root / "archive").rename(town.root / "unmounted")
    assert run_papers(capsys, "--run", "latest")[0] == 5

    (folder / "attempts.jsonl").write_text("")
    assert run_papers(capsys, "--run", RUN)[0] == 1


@pytest.mark.parametrize(
    ("arguments", "code"),
    [
        (["--run", "../drills"], "run-not-found"),
        (["--run", "latest"], "run-not-found"),
        (["--run", RUN, "--year", "2026"], "command-line-invalid"),
        (["--year", "26"], "command-line-invalid"),
    ],
)
def test_wrong_selection_writes_nothing_and_exits_2(
    town: Town, capsys: pytest.CaptureFixture[str], arguments: list[str], code: str
) -> None:
    """The state directory has no runs."""
    exit_code, document = run_papers(capsys, *arguments)

    assert (exit_code, document["error"]["code"], Path("papers").exists()) == (2, code, False)
