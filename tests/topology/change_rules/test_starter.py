"""Tests that the gate passes everyday changes to the starter topology, and stops harmful ones."""

import copy
import json
import re
from pathlib import Path
from typing import Any

import pytest
import yaml

import cli
from commands.registration import run_cli
from tests.topology.change_rules.prefecture import load_table
from tests.topology.changes import apply_changes
from tests.topology.language.test_revision import git
from topology.editing.init import write_template
from topology.formats.differences import validate_since

pytestmark = pytest.mark.slow
CASES = load_table("starter.yaml")
PREFIXES = {"app": "departments.data-bureau.applications.domains", "health": "departments.health.applications"}


def edit(path: Path, changes: dict[str, Any]) -> None:
    data = yaml.safe_load(path.read_bytes())
    for key, value in copy.deepcopy(changes).items():
        apply_changes(data, {re.sub(r"^(app|health)\b", lambda found: PREFIXES[found[0]], key): value})
    path.write_text(json.dumps(data, indent=1, ensure_ascii=False), encoding="utf-8")


def prepare_case(folder: Path, case: dict[str, Any]) -> Path:
    path = write_template(folder, "mycity")[0]
    edit(path, case.get("base", {}))
    for argv in (("init", "-q"), ("add", "."), ("commit", "-qm", "first")):
        git(folder, *argv)
    edit(path, case.get("set", {}))
    with (folder / "apps/domains/opt/powerdns/migrate").open("a") as script:
        script.write(case.get("script", "") + "\n")
    return path


@pytest.mark.parametrize("name", CASES)
def test_gate_stops_only_harmful_changes(name: str, tmp_path: Path) -> None:
    """A harmful change is stopped by the rule that its case names."""
    checked = validate_since([prepare_case(tmp_path, CASES[name])], "HEAD", strict=True)
    failing = {one.id: one.message.en for one in checked.findings if one.severity in checked.no}

    assert CASES[name]["stopped"] in failing if "stopped" in CASES[name] else not failing, failing


@pytest.mark.parametrize("command", [["validate", "--strict"], ["assess"]], ids=lambda words: words[0])
@pytest.mark.parametrize(("name", "rule"), [("three-servers-to-two", "T703"), ("job-with-a-pipe", "T740")])
def test_note_is_shown_and_passes(command: list[str], name: str, rule: str, tmp_path: Path, capsys) -> None:
    """Both commands of the gate treat a note alike."""
    path = prepare_case(tmp_path, CASES[name])

    assert run_cli(cli.app, [*command, str(path), "--base", "HEAD", "--json"]) == 0
    assert [(one["id"], one["severity"]) for one in json.loads(capsys.readouterr().out)["findings"]] == [(rule, "note")]
