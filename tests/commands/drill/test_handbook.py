"""Tests of `govcloud handbook`."""

import json
import subprocess
from pathlib import Path

import pytest

import cli
from commands.registration import run_cli
from dr_drills.handbook.workflow import PROCEDURES
from tests.test_cli import command_names
from tests.test_release_data import ARCHIVE


def test_real_evidence_read_offline_is_shown_as_unverified(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    """The files are written, and the exit code says that the evidence could not be verified."""
    subprocess.run(["tar", "-xf", ARCHIVE, "-C", tmp_path], check=True, timeout=60)
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("GOVCLOUD_HOME", str(tmp_path / "home"))

    code = run_cli(cli.app, ["handbook", "city.yaml", "--offline", "--json"])

    document = json.loads(capsys.readouterr().out)
    assert (code, [run["result"] for run in document["runs"]]) == (5, ["unconfirmed"])
    assert "业务中断时间（RTO）" in Path(document["files"]["zh"]).read_text(encoding="utf-8")
    assert "Passed" not in Path(document["files"]["en"]).read_text(encoding="utf-8")


def test_workflow_names_only_commands_that_exist() -> None:
    """A renamed command must not stay in the printed procedures."""
    assert {name for steps in PROCEDURES.values() for name in steps} <= set(command_names())
