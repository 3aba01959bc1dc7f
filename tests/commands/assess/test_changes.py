"""Tests of `assess --base` and `validate --base`: text, JSON and exit codes."""

import json
from pathlib import Path

import pytest

import cli
from commands.registration import run_cli
from tests.topology.language.test_revision import git
from tests.topology.town import write_town

PORTAL = "portal: {template: small, tier: standard, count: 2}"
SAFE = PORTAL.replace("}", ", dr_count: 1}")
NEAR = ("latency_ms: 0.5", "latency_ms: 0.01")
"""Two cities with less than 20 km of fibre between them: a warning."""


@pytest.fixture
def path(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """Return the path of a committed topology that meets its objectives."""
    monkeypatch.setenv("GOVCLOUD_HOME", str(tmp_path / "home"))
    monkeypatch.setenv("LC_ALL", "C.UTF-8")
    (tmp_path / "clouds").mkdir()
    made = write_town(tmp_path / "clouds", (PORTAL, SAFE), NEAR)
    git(made.parent, "init", "-q", "-b", "main")
    git(made.parent, "add", "-A")
    git(made.parent, "commit", "-q", "-m", "first")
    return made


def change(path: Path, old: str, new: str) -> None:
    path.write_text(path.read_text(encoding="utf-8").replace(old, new), encoding="utf-8")


def remove_dr_portal(path: Path) -> None:
    """Remove the portal's server at the DR site."""
    change(path, SAFE, PORTAL)


def test_assess_with_base_reports_regressions(path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    """An unchanged topology passes; a harmful change lists the failure and the servers and exits with 1."""
    assert run_cli(cli.app, ["assess", str(path), "--base", "HEAD"]) == 0
    capsys.readouterr()
    remove_dr_portal(path)

    assert run_cli(cli.app, ["assess", str(path), "--base", "HEAD"]) == 1
    output = capsys.readouterr()
    assert "at HEAD it was" in output.out
    assert "portal" in output.out
    assert "violate a tier's RTO or RPO" in output.err


def test_assess_with_base_is_translated_to_chinese(path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    """Every line differs from the English output, except a row of numbers."""
    remove_dr_portal(path)
    output = []
    for lang in ("en", "zh"):
        run_cli(cli.app, ["assess", str(path), "--base", "HEAD", "--lang", lang])
        output.append({" ".join(line.split()) for line in capsys.readouterr().out.splitlines()})

    assert {line.split()[0] for line in set.intersection(*output)} == {"west"}


def test_assess_with_base_prints_one_json_document(path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    """The document has the counts of both revisions, the verdicts and the servers."""
    remove_dr_portal(path)
    code = run_cli(cli.app, ["assess", str(path), "--base", "HEAD", "--json"])
    document = json.loads(capsys.readouterr().out)

    assert (code, document["ok"], document["exit_code"], document["revision"]) == (1, False, 1, "HEAD")
    assert {row["after"] for row in document["verdicts"]} == {"down"}
    assert [(row["act"], row["servers"]) for row in document["servers"]] == [("delete", 1)]


def test_new_topology_is_assessed_in_full_and_passes(path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    """Its portal does not survive a site loss, but that is not a regression."""
    new = path.with_name("new.yaml")
    new.write_text(path.read_text(encoding="utf-8").replace(SAFE, PORTAL).replace("smalltown", "new"), encoding="utf-8")

    assert run_cli(cli.app, ["assess", str(new)]) == 1
    capsys.readouterr()
    assert run_cli(cli.app, ["assess", str(new), "--base", "HEAD", "--json"]) == 0
    document = json.loads(capsys.readouterr().out)
    assert (document["ok"], document["exit_code"], document["singles"]["down"]) == (True, 0, 3)


@pytest.mark.parametrize("command", ["assess", "validate"])
@pytest.mark.parametrize("revision", ["nowhere", ""])
def test_invalid_base_revision_is_invalid_input(
    path: Path, command: str, revision: str, capsys: pytest.CaptureFixture[str]
) -> None:
    """An empty CI variable must not silently disable the comparison."""
    assert run_cli(cli.app, [command, str(path), "--base", revision]) == 3
    assert "origin/main" in capsys.readouterr().err


def test_change_that_fixes_an_invalid_base_is_unknown(path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    """An invalid base cannot be compared, so the change might delete anything."""
    change(path, "role: active", "role: actif")
    git(path.parent, "commit", "-q", "-a", "-m", "second")
    change(path, "role: actif", "role: active")

    assert run_cli(cli.app, ["assess", str(path), "--base", "HEAD"]) == 6
    assert "invalid at HEAD" in capsys.readouterr().err


def test_validate_with_base_fails_only_for_new_findings(path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    """A topology with warnings passes until a change adds one."""
    argv = ["validate", str(path), "--strict", "--json"]
    assert run_cli(cli.app, argv) == 1
    capsys.readouterr()
    assert run_cli(cli.app, [*argv, "--base", "HEAD"]) == 0
    assert json.loads(capsys.readouterr().out)["findings"] == []

    change(path, "ttl: 30s", "ttl: 30s, name: nowhere")
    assert run_cli(cli.app, [*argv, "--base", "HEAD"]) == 1
    assert json.loads(capsys.readouterr().out)["findings"]
