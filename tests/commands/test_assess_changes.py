"""`--base REV` of `assess` and `validate`: what a change changes, in words, as JSON and as an exit code."""

from __future__ import annotations

import json
from pathlib import Path

import pytest

import cli
from commands.registration import run_cli
from tests.topology.language.test_revision import git
from tests.topology.town import town

PORTAL = "portal: {template: small, tier: standard, count: 2}"
SAFE = PORTAL.replace("}", ", dr_count: 1}")
NEAR = ("latency_ms: 0.5", "latency_ms: 0.01")
"""Two cities with less than 20 km of fibre between them: a warning."""


@pytest.fixture
def path(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """Return a committed topology that keeps its promises."""
    monkeypatch.setenv("GOVCLOUD_HOME", str(tmp_path / "home"))
    monkeypatch.setenv("LC_ALL", "C.UTF-8")
    (tmp_path / "clouds").mkdir()
    made = town(tmp_path / "clouds", (PORTAL, SAFE), NEAR)
    git(made.parent, "init", "-q", "-b", "main")
    git(made.parent, "add", "-A")
    git(made.parent, "commit", "-q", "-m", "first")
    return made


def change(path: Path, old: str, new: str) -> None:
    path.write_text(path.read_text(encoding="utf-8").replace(old, new), encoding="utf-8")


def risky(path: Path) -> None:
    """Take the portal's server at the DR site away."""
    change(path, SAFE, PORTAL)


def test_assess_since_a_revision_says_what_a_change_breaks(path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    """Nothing without a change; then the failure, the servers, and exit code 1."""
    assert run_cli(cli.app, ["assess", str(path), "--base", "HEAD"]) == 0
    capsys.readouterr()
    risky(path)

    assert run_cli(cli.app, ["assess", str(path), "--base", "HEAD"]) == 1
    told = capsys.readouterr()
    assert "at HEAD it was" in told.out
    assert "portal" in told.out
    assert "this change breaks what a tier promises" in told.err


def test_assess_since_a_revision_speaks_chinese(path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    """No line is as in English, but for a row of numbers."""
    risky(path)
    told = []
    for lang in ("en", "zh"):
        run_cli(cli.app, ["assess", str(path), "--base", "HEAD", "--lang", lang])
        told.append({" ".join(line.split()) for line in capsys.readouterr().out.splitlines()})

    assert {line.split()[0] for line in set.intersection(*told)} == {"west"}


def test_assess_since_a_revision_as_json_is_one_document(path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    """The counts of both sides, the verdicts and the servers."""
    risky(path)
    code = run_cli(cli.app, ["assess", str(path), "--base", "HEAD", "--json"])
    document = json.loads(capsys.readouterr().out)

    assert (code, document["ok"], document["exit_code"], document["revision"]) == (1, False, 1, "HEAD")
    assert {row["after"] for row in document["verdicts"]} == {"down"}
    assert [(row["act"], row["servers"]) for row in document["servers"]] == [("delete", 1)]


def test_topology_that_is_new_is_assessed_whole_and_passes(path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    """Its portal does not outlive a site, but nobody has made that worse."""
    new = path.with_name("new.yaml")
    new.write_text(path.read_text(encoding="utf-8").replace(SAFE, PORTAL), encoding="utf-8")

    assert run_cli(cli.app, ["assess", str(new)]) == 1
    capsys.readouterr()
    assert run_cli(cli.app, ["assess", str(new), "--base", "HEAD", "--json"]) == 0
    document = json.loads(capsys.readouterr().out)
    assert (document["ok"], document["exit_code"], document["singles"]["down"]) == (True, 0, 3)


@pytest.mark.parametrize("command", ["assess", "validate"])
@pytest.mark.parametrize("revision", ["nowhere", ""])
def test_revision_that_is_none_is_invalid_input(
    path: Path, command: str, revision: str, capsys: pytest.CaptureFixture[str]
) -> None:
    """An empty variable of a CI job is no wish to compare with nothing."""
    assert run_cli(cli.app, [command, str(path), "--base", revision]) == 3
    assert "origin/main" in capsys.readouterr().err


def test_change_that_mends_the_errors_of_a_revision_passes(path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    """There is nothing to compare with, and the topology is assessed as a new one."""
    change(path, "role: active", "role: actif")
    git(path.parent, "commit", "-q", "-a", "-m", "second")
    change(path, "role: actif", "role: active")

    assert run_cli(cli.app, ["assess", str(path), "--base", "HEAD"]) == 0
    assert "at HEAD it had errors: all of it is assessed" in capsys.readouterr().err


def test_validate_since_a_revision_fails_for_new_findings_alone(path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    """A topology with warnings passes until a change adds one."""
    words = ["validate", str(path), "--strict", "--json"]
    assert run_cli(cli.app, words) == 1
    capsys.readouterr()
    assert run_cli(cli.app, [*words, "--base", "HEAD"]) == 0
    assert json.loads(capsys.readouterr().out)["findings"] == []

    change(path, "ttl: 30s", "ttl: 30s, name: nowhere")
    assert run_cli(cli.app, [*words, "--base", "HEAD"]) == 1
    assert json.loads(capsys.readouterr().out)["findings"]
