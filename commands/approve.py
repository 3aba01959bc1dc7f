"""`govcloud approve`: show a plan and its possible loss to the second person, and sign it."""

from __future__ import annotations

import os
import sys
from pathlib import Path
from typing import TYPE_CHECKING

from commands.plan_text import MAY_LOSE, WILL_DO, build_section, describe_steps, read_stated_loss
from govcloud.console import Console
from govcloud.errors import GateRefused, InputInvalid
from govcloud.home import get_state_directory
from govcloud.text import Text
from topology.load import cloud_of, read

if TYPE_CHECKING:
    from dr_drills.evidence.approvals.plan_file import PlanFile

NOT_SHOWN = Text(
    "the plan and its possible loss cannot be shown, because no plan file with this digest is here: you are signing "
    "the digest alone. For a plan of `recover`, give its plan file as --plan.",
    "此处没有与该摘要对应的方案文件，无法显示方案及其可能丢失的数据：您签署的只是摘要。"
    "若是 `recover` 的方案，请用 --plan 指定其方案文件。",
)


def write_approval(console: Console, path: Path, plan: str, who: str, key: Path, to: Path | None) -> int:
    """Sign, as the second person, the plan that `plan` names by its file or its digest; write the approval file."""
    from dr_drills.drills.run_approvals import approve_plan
    from dr_drills.evidence.approvals.plan_file import NEW_FILE_HINT, PLAN_SUFFIX, PLANS_FOLDER, find_plan_file
    from dr_drills.evidence.approvals.statement import DIGEST_PATTERN

    console.limit_width()
    reading = read(path)
    cloud = cloud_of(reading).name
    if found := find_plan_file(plan, get_state_directory(cloud, os.environ).folder / PLANS_FOLDER):
        _require_same_topology(found, path, reading.digest)
        _show_plan(console, found, cloud)
        _confirm_signing(console)
    elif plan.endswith(PLAN_SUFFIX):
        what = Text("the plan file is neither there nor in the current directory", "该路径和当前目录中都没有此方案文件")
        raise InputInvalid(what, code="plan-file-missing", where=plan, fix=NEW_FILE_HINT)
    elif DIGEST_PATTERN.fullmatch(plan):
        console.note(NOT_SHOWN)
    file, made = approve_plan(path, found.digest if found else plan, who, key, to, console.note)
    shown = str(found.path) if found else None
    console.print_document(
        {"ok": True, "exit_code": 0, "approval": str(file), "statement": made.statement, "plan_file": shown}
    )
    console.max_width = None  # Scripts read the file's name from this line.
    console.say(Text(f"approval: {file}", f"批准文件：{file}"))
    return 0


def _require_same_topology(plan: PlanFile, path: Path, digest: str) -> None:
    if plan.content.get("topology_sha256") != digest:
        raise GateRefused(
            Text(
                "the plan was made for another topology, or another version of it",
                "该方案针对的是另一份拓扑或其另一版本",
            ),
            code="plan-file-mismatch",
            where=str(path),
            fix=Text(
                "ask the operator for the topology that `recover` used", "请向操作员索取 `recover` 所用的拓扑文件"
            ),
        )


def _show_plan(console: Console, plan: PlanFile, cloud: str) -> None:
    from dr_drills.evidence.approvals.plan_file import build_malformed_error

    try:
        lines = build_section(WILL_DO, describe_steps(plan.content))
        lines += build_section(MAY_LOSE, read_stated_loss(plan.content))
    except (KeyError, IndexError, TypeError) as error:
        raise build_malformed_error(plan.path) from error
    for line in (Text(f"cloud {cloud}, plan {plan.digest}", f"云 {cloud}，计划 {plan.digest}"), *lines):
        console.note(line)


def _confirm_signing(console: Console) -> None:
    """Ask a person at a terminal. A script, which redirects its input or output or asks for JSON, is not asked."""
    is_person = sys.stdin.isatty() and console.out.isatty() and not console.as_json
    if is_person and not console.confirm(Text("Sign this plan? (yes/no)", "签署该方案？(yes/no)")):
        raise GateRefused(Text("not confirmed; nothing was signed", "未确认；未签署任何内容"), code="not-confirmed")
