"""The options of the action `govcloud_drill` reach the govcloud command, and only a pass lets the play continue."""

import runpy
import shlex

import pytest
import yaml

from playbooks.controller.drill_task import build_drill_arguments, describe_plan, summarize_result
from playbooks.controller.plays import PLAYBOOKS_DIR
from tests.docs.test_pages import parse

VALUES = {"bool": True, "list": ["a", "b"], "str": "full", "path": "city.yaml"}


@pytest.mark.parametrize("is_check", [False, True])
@pytest.mark.parametrize("playbook", ["drill.yml", "switchover.yml", "restore_test.yml"])
def test_command_accepts_every_variable_of_its_playbook(playbook, is_check) -> None:
    """The real command line parses the arguments."""
    spec = yaml.safe_load(runpy.run_path(str(PLAYBOOKS_DIR / "library/govcloud_drill.py"))["DOCUMENTATION"])["options"]
    task = yaml.safe_load((PLAYBOOKS_DIR / playbook).read_text())[0]["tasks"][0]["govcloud_drill"]
    options = {name: VALUES[spec[name]["type"]] for name in task} | {"operation": task["operation"]}

    words = build_drill_arguments(options, is_check=is_check)

    parse(shlex.join(["govcloud", *words]))
    assert {"run", "--yes", "--rehearse"}.isdisjoint(words) is is_check


@pytest.mark.parametrize(("verdict", "code"), [("pass", 0), ("fail", 1), ("unknown", 6)])
def test_only_a_pass_succeeds_and_missing_figures_are_not_zero(verdict, code) -> None:
    """This holds for a drill and for a restore test."""
    drill = {"verdict": verdict, "longest_outage": None, "rows": None, "report": "r.html", "reasons": []}
    for document in (drill, {"copies": [], "page": "r.html", "errors": []}):
        result = summarize_result(document | {"ok": not code, "exit_code": code}, "en")

        assert [result[key] for key in ("failed", "verdict", "rto_s", "rpo_rows")] == [bool(code), verdict, None, None]


def test_plan_that_would_be_refused_fails_the_check_run() -> None:
    """The plan is still returned."""
    step = {"id": "records/promote", "predicted_s": 1.0, "refused": "no", "reason": {"zh": "提升"}}

    result = describe_plan({"ok": False, "steps": [step]}, "zh")

    assert (result["failed"], len(result["plan"])) == (True, 1)
