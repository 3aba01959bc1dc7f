"""Tests of the command list in --help, of the released commands and options, and of --output."""

import json
import os
import subprocess
import sys
from pathlib import Path
from typing import Any

import pytest
from rich.cells import cell_len
from typer.main import get_command

import cli
from commands.help.sections import SECTIONS
from commands.registration import run_cli
from tests.repository.sources import ROOT

APP: Any = get_command(cli.app)
GROUPS = {"govcloud": APP} | {f"govcloud {name}": one for name, one in APP.commands.items() if hasattr(one, "commands")}
RELEASED = Path(__file__).with_name("released-commands.txt").read_text(encoding="utf-8").splitlines()
QUANZHOU = str(ROOT / "topology/quanzhou.yaml")


@pytest.fixture(autouse=True)
def workdir(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("GOVCLOUD_HOME", str(tmp_path / "home"))


def test_every_command_is_in_a_section() -> None:
    """Only a group of at most five commands may do without sections."""
    for group in GROUPS.values():
        if group.name in SECTIONS or len(group.commands) > 5:
            assert set(group.commands) <= {name for names in SECTIONS[group.name].values() for name in names}


@pytest.mark.parametrize("locale", ["C.UTF-8", "zh_CN.UTF-8"])
def test_summaries_are_whole_and_fit_100_columns(locale: str) -> None:
    """A summary is the first sentence of the command's help: shorten that if this fails."""
    argv = [sys.executable, "-m", "tests.docs.speak", *(f"{name} --help" for name in GROUPS)]
    environ = {**os.environ, "LC_ALL": locale, "PYTHONUTF8": "1"}
    helps = json.loads(subprocess.check_output(argv, cwd=ROOT, env=environ, timeout=60))
    for name, group in GROUPS.items():
        lines = [line for line in helps[f"{name} --help"].splitlines()[1:] if line]
        assert set(group.commands) <= {line.split()[0] for line in lines}
        assert [line for line in lines if cell_len(line) > 100 or line.endswith(("...", "…"))] == []


def test_released_commands_and_options_still_exist() -> None:
    """Scripts and installed timers use them. Add to the file at each release; only a major release may remove from it."""
    for line in RELEASED:
        entry, (names, options) = APP, line.split(":")
        for name in names.split():
            entry = entry.commands[name]
        assert set(options.split()) <= {option for one in entry.params for option in one.opts}, names


@pytest.mark.parametrize(
    ("name", "suffix", "content"),
    [("validate", "sarif", '"runs"'), ("assess", "html", "</html>"), ("usage plan", "csv", "\ufeff")],
)
def test_output_selects_the_format_by_extension(name: str, suffix: str, content: str) -> None:
    line = [*name.split(), str(ROOT / "topology/hangzhou.yaml")]
    assert run_cli(cli.app, [*line, "--output", f"a.{suffix}"]) == run_cli(cli.app, line)
    assert content in Path(f"a.{suffix}").read_text(encoding="utf-8")
    assert run_cli(cli.app, [*line, "--output", "b.doc"]) == 2


def test_timers_writes_every_kind_of_unit() -> None:
    """A second run removes nothing."""
    for _ in range(2):
        assert run_cli(cli.app, ["timers", QUANZHOU, "--every", "15"]) == 0
    units = {file.name: file.read_text() for file in Path("timers").iterdir()}
    assert {name.split("-")[1] for name in units} >= {"drill", "secrets", "readiness", "restore", "usage"}
    assert "--rehearse" in units["govcloud-restore-quanzhou-citizen-db.service"]


def test_timers_with_invalid_schedule_writes_nothing() -> None:
    """A partial set of timers could be installed unnoticed."""
    assert run_cli(cli.app, ["timers", QUANZHOU, "--schedule", "sometimes"]) == 2
    assert not Path("timers").exists()
