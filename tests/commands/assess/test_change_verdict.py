"""Tests that `validate --base` and `assess --base` give the same verdict on a change, in every format."""

import json
import shutil
from datetime import UTC, datetime
from pathlib import Path
from typing import NamedTuple

import pytest

import cli
from commands.registration import run_cli
from tests.topology.language.test_revision import commit_all, git

BASE = Path(__file__).with_name("gate-base.yaml").read_text(encoding="utf-8")
WITHOUT_DATABASE = "".join(line for line in BASE.splitlines(keepends=True) if not line.startswith("  db:"))
ASYNCHRONOUS = BASE.replace("sync: city", "sync: none")
SHRUNK = BASE.replace("volume_gb: 200", "volume_gb: 100")
COMMANDS = pytest.mark.parametrize("command", ["validate --strict", "assess"])


class Verdict(NamedTuple):
    exit_code: int
    headline: str
    rules: list[str]
    comment: str


@pytest.fixture
def path(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    monkeypatch.setenv("GOVCLOUD_HOME", str(tmp_path / "home"))
    monkeypatch.setenv("LC_ALL", "C.UTF-8")
    (tmp_path / "clouds").mkdir()
    made = tmp_path / "clouds" / "gate-base.yaml"
    made.write_text(BASE, encoding="utf-8")
    commit_all(made.parent)
    return made


def judge(command: str, path: Path, base: str = "HEAD") -> Verdict:
    """Run a command, and require that JSON, SARIF and JUnit agree with its exit code."""
    files = [path.parent.parent / f"report.{suffix}" for suffix in ("md", "json", "sarif", "xml")]
    exit_code = run_cli(cli.app, [*command.split(), str(path), "--base", base, *(f"--output={file}" for file in files)])
    comment, text, sarif, junit = (file.read_text(encoding="utf-8") for file in files)
    document, results = json.loads(text), json.loads(sarif)["runs"][0]["results"]
    rules = [finding["id"] for finding in document["findings"]]
    assert (document["ok"], "<failure" in junit) == (not exit_code, bool(exit_code))
    assert [one["ruleId"] for one in results if one["ruleId"].startswith("T")] == rules
    return Verdict(exit_code, comment.splitlines()[2], rules, comment)


@COMMANDS
@pytest.mark.parametrize(
    ("text", "rule"),
    [
        pytest.param(WITHOUT_DATABASE, "T703", id="database deleted"),
        pytest.param(SHRUNK, "T705", id="volume shrunk"),
        pytest.param(ASYNCHRONOUS.replace("rpo: 0s", "rpo: 5m"), "T721", id="objective and protection lowered"),
        pytest.param(ASYNCHRONOUS.replace("tier: critical, ", ""), "T721", id="tier and protection removed"),
    ],
)
def test_harmful_change_fails_with_its_worst_consequence(command: str, text: str, rule: str, path: Path) -> None:
    """Each of these leaves a topology that is valid on its own."""
    path.write_text(text, encoding="utf-8")

    verdict = judge(command, path)

    assert (verdict.exit_code, verdict.rules[0]) == (1, rule)
    worst = json.loads((path.parent.parent / "report.json").read_text(encoding="utf-8"))["findings"][0]
    assert verdict.headline == f"❌ **{worst['message']['en']}**"


@COMMANDS
def test_moved_file_passes_only_if_it_is_harmless(command: str, path: Path) -> None:
    """Only a change without consequences gets a tick."""
    moved = path.rename(path.with_name("moved.yaml"))
    harmless = judge(command, moved)
    moved.write_text(SHRUNK, encoding="utf-8")

    assert (harmless.exit_code, harmless.headline[0]) == (0, "✅")
    assert judge(command, moved).rules == ["T705"]


@COMMANDS
def test_acknowledged_change_passes_and_shows_its_reason(command: str, path: Path) -> None:
    """The unknown outcome of a site loss is acknowledged too. SARIF has none of it, as GitHub would show it as open."""
    entries = (
        f'  - {{finding: {rule}, at: {at}, reason: {{en: Decision twelve}}, until: "{datetime.now(UTC).year + 1}-12-31"}}\n'
        for rule, at in (("T722", "services.db.sync"), ("T731", "tiers.critical"), ("T721", "tiers.critical.rpo"))
    )
    path.write_text(f"{ASYNCHRONOUS.replace('rpo: 0s', 'rpo: 1s')}accepted:\n{''.join(entries)}", encoding="utf-8")

    verdict = judge(command, path)

    assert (verdict.exit_code, verdict.headline[0], verdict.rules) == (0, "⚠", [])
    assert verdict.comment.partition("<details>")[0].count("Decision twelve") == 3


def test_passing_change_with_warnings_gets_no_tick(path: Path) -> None:
    """`assess` does not fail for a new design warning, nor does `validate` without --strict for any warning."""
    path.write_text(BASE.replace("volume_gb: 1000", "volume_gb: 1000, ttl: 5s, sync: city"), encoding="utf-8")
    assessed, strict = judge("assess", path), judge("validate --strict", path)
    path.write_text(SHRUNK, encoding="utf-8")
    lenient = judge("validate", path)

    assert [(one.exit_code, one.headline[0]) for one in (assessed, strict, lenient)] == [(0, "⚠"), (1, "❌"), (0, "⚠")]


@pytest.mark.parametrize("command", ["validate", "validate --strict", "assess"])
def test_deleted_topology_is_unknown(command: str, path: Path) -> None:
    """A path that never existed stays invalid input."""
    path.unlink()

    verdict = judge(command, path)

    assert (verdict.exit_code, verdict.headline[0], verdict.rules) == (6, "❔", ["T711"])
    assert run_cli(cli.app, [*command.split(), str(path.with_name("typo.yaml")), "--base", "HEAD"]) == 3


@COMMANDS
def test_shallow_clone_is_unknown_until_it_is_deepened(command: str, path: Path) -> None:
    """Compared with the tip of main, the branch would seem to shrink the volume that main has grown."""
    origin, clone = path.parent, path.parent.with_name("clone")
    git(origin, "checkout", "-q", "-b", "change")
    shutil.copy(path, origin / "notes.txt")
    commit_all(origin)
    git(origin, "checkout", "-q", "main")
    path.write_text(BASE.replace("volume_gb: 200", "volume_gb: 210"), encoding="utf-8")
    commit_all(origin)
    git(origin, "clone", "-q", "--depth=1", "--no-single-branch", "--branch=change", origin.as_uri(), str(clone))

    shallow = judge(command, clone / path.name, "origin/main")
    git(clone, "fetch", "-q", "--unshallow")

    assert (shallow.exit_code, shallow.rules, "shallow" in shallow.headline) == (6, ["T711"], True)
    assert judge(command, clone / path.name, "origin/main").exit_code == 0
