"""Translates the options of the action `govcloud_drill` into a govcloud command, and its JSON into a task result."""

from __future__ import annotations

from collections.abc import Mapping
from pathlib import Path
from typing import Any

from govcloud.errors import AnswerNo, WrongUsage
from govcloud.text import Text

_COMMANDS = {
    "drill": (("drill", "run"), ("drill", "plan")),
    "switchover": (("switchover", "--yes"), ("switchover", "--plan-only")),
    "restore-test": (("restore", "--rehearse"), ("restore",)),
}
"""The command of each operation, for a real run and for a check run."""
_RUN_ONLY_OPTIONS = frozenset({"approval", "allow_data_loss", "plan", "window", "vouched", "exclude_application"})
_NO_SCENARIO = WrongUsage(
    Text("a drill needs a scenario, and other operations take none", "演练必须指定场景，其他操作不能指定场景"),
    code="playbook-scenario-required",
    fix=Text(
        "add `-e scenario=NAME`; see `govcloud drill list`", "请加上 `-e scenario=名称`；见 `govcloud drill list`"
    ),
)


def build_drill_arguments(task: Mapping[str, Any], *, is_check: bool) -> list[str]:
    """Return govcloud's arguments. The command itself refuses an option that its operation does not have."""
    options = {name: value for name, value in task.items() if value and not (is_check and name in _RUN_ONLY_OPTIONS)}
    operation, topology, scenario = (options.pop(name, "") for name in ("operation", "topology", "scenario"))
    if bool(scenario) != (operation == "drill"):
        raise _NO_SCENARIO
    words = [*_COMMANDS[operation][is_check], "--json"]
    for name, value in options.items():
        flag = "--from" if name == "repository" else f"--{name.replace('_', '-')}"
        words += (
            [flag] if value is True else [f"{flag}={one}" for one in (value if isinstance(value, list) else [value])]
        )
    return [*words, "--", *filter(None, (topology and str(Path(topology).absolute()), scenario))]


def summarize_result(document: Mapping[str, Any], language: str) -> dict[str, Any]:
    """Return the task result of an operation that ran. A figure that was not measured is None."""
    if "copies" in document:
        verdict = {0: "pass", AnswerNo.exit_code: "fail"}.get(document["exit_code"], "unknown")
        seconds, lost = max((copy["seconds"] for copy in document["copies"]), default=None), None
        report, reasons = document["page"], document["errors"]
    else:
        run = document.get("runs", [document])[-1]
        seconds, lost = (run["longest_outage"] or {}).get("seconds"), (run["rows"] or {}).get("lost")
        verdict, report, reasons = run["verdict"], run["report"], run["reasons"]
    message = "; ".join((verdict, *(reason[language] for reason in reasons)))
    figures = {"verdict": verdict, "rto_s": seconds, "rpo_rows": lost, "report": report}
    return {"changed": True, "failed": not document["ok"], "msg": message, **figures, "result": document}


def describe_plan(document: Mapping[str, Any], language: str) -> dict[str, Any]:
    """Return the task result of a check run, whose `plan` has a line for each fault, step or backup repository."""
    plan, lines = document.get("way_out") or document, []
    for fault in plan.get("script", {}).get("faults", ()):
        label = f"{fault['fault']} {fault['kind']} {fault['name']}"
        lines.append(Text(f"inject: {label}", f"注入：{label}").say(language))
    for step in plan.get("steps", ()):
        refusal = Text(" [refused]", " [将被拒绝]").say(language) if step["refused"] else ""
        lines.append(f"{step['id']} ({step['predicted_s']:.1f} s){refusal}: {step['reason'][language]}")
    for host, backups in plan.get("repositories", {}).items():
        count = "?" if backups is None else len(backups)
        lines.append(Text(f"restore from {host}: {count} backup(s)", f"从 {host} 恢复：{count} 份备份").say(language))
    result = {"changed": True, "plan": lines, "plan_sha256": plan.get("plan_sha256"), "result": document}
    refusal = Text("this plan cannot run now", "该计划目前无法执行").say(language)
    return result if document["ok"] else result | {"failed": True, "msg": refusal}
