"""How often the CI gate refuses an everyday change, and how often it stops a mistake."""

import shutil
import subprocess
from pathlib import Path

import pytest
import yaml

import cli
from commands.registration import run_cli
from topology.editing.init import write_template

pytestmark = [pytest.mark.slow, pytest.mark.bench]

GIT = ("git", "-c", "user.name=test", "-c", "user.email=test@example.invalid")


def is_stopped(base: Path, case: dict) -> bool:
    folder = shutil.copytree(base, base.with_name(case["name"]))
    for edit in case["edits"]:
        file = folder / edit["file"]
        assert "old" not in edit or edit["old"] in file.read_text(), f"{case['name']} no longer fits the starter"
        file.write_text(file.read_text().replace(edit["old"], edit["new"]) if "old" in edit else edit["new"])
    options = [str(folder / "mycity.yaml"), "--base", "HEAD"]
    return any(run_cli(cli.app, [*words, *options]) for words in (["validate", "--strict"], ["assess"]))


def test_gate_keeps_its_published_result(tmp_path, monkeypatch, capsys):
    """The unchanged topology is the control."""
    monkeypatch.setenv("GOVCLOUD_HOME", str(tmp_path / "home"))
    write_template(base := tmp_path / "mycity")
    for words in (["init"], ["add", "."], ["commit", "-m", "base"]):
        subprocess.run([*GIT, *words], cwd=base, check=True, capture_output=True, timeout=30)
    cases = yaml.safe_load(Path(__file__).with_name("gate_changes.yaml").read_text())

    assert not is_stopped(base, {"name": "control", "edits": []})
    stopped = [case["expect"] for case in cases if is_stopped(base, case)]

    capsys.readouterr()
    print(f"stopped {stopped.count('pass')} everyday changes and {stopped.count('stop')} mistakes")
    assert stopped.count("pass") <= 1
    assert stopped.count("stop") >= 21
