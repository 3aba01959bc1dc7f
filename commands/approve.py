"""`govcloud approve`: show a plan and its possible loss to the second person, and sign it."""

import sys
from pathlib import Path
from typing import TYPE_CHECKING

from commands.plan_text import describe_plan
from govcloud.console import Console
from govcloud.errors import GateRefused, InputInvalid
from govcloud.text import Text

if TYPE_CHECKING:
    from dr_drills.evidence.approvals.plan_file import PlanFile


def write_approval(console: Console, path: Path, plan: str, who: str, key: Path, to: Path | None) -> int:
    """Sign, as the second person, the plan that `plan` names by its file or its digest; write the approval file."""
    from dr_drills.drills.run_approvals import approve_plan
    from dr_drills.evidence.approvals.plan_file import NEW_FILE_HINT, PLANS_FOLDER, find_plan_file
    from playbooks.controller.deployed_cloud import open_cloud

    console.limit_width()
    deployed = open_cloud(path, console.note)
    found = find_plan_file(plan, deployed.home.folder / PLANS_FOLDER)
    if found is None:
        what = Text(
            "the plan cannot be shown, so it was not signed: its file is neither there nor in the current directory",
            "无法显示方案，因此未签署：该位置和当前目录中都没有其方案文件",
        )
        raise InputInvalid(what, code="plan-file-missing", where=plan, fix=NEW_FILE_HINT)
    _require_same_topology(found, path, deployed.digest)
    _show_plan(console, found, deployed.cloud.name)
    _confirm_signing(console)
    file, made = approve_plan(deployed, found.digest, who, key, to)
    console.print_document(
        {"ok": True, "exit_code": 0, "approval": str(file), "statement": made.statement, "plan_file": str(found.path)}
    )
    console.max_width = None  # Scripts read the file's name from this line.
    console.say(Text(f"approval: {file}", f"批准文件：{file}"))
    return 0


def _require_same_topology(plan: PlanFile, path: Path, digest: str) -> None:
    """A break-glass plan names only its run. The approval itself still names the topology."""
    if "break-glass" not in plan.content and plan.content.get("topology_sha256") != digest:
        raise GateRefused(
            Text(
                "the plan was made for another topology, or another version of it",
                "该方案针对的是另一份拓扑或其另一版本",
            ),
            code="plan-file-mismatch",
            where=str(path),
            fix=Text(
                "ask the operator for the topology that the plan was made for", "请向操作员索取制定该方案所用的拓扑文件"
            ),
        )


def _show_plan(console: Console, plan: PlanFile, cloud: str) -> None:
    from dr_drills.evidence.approvals.plan_file import build_malformed_error

    try:
        lines = describe_plan(plan.content)
    except (KeyError, IndexError, TypeError) as error:
        raise build_malformed_error(plan.path) from error
    for line in (Text(f"cloud {cloud}, plan {plan.digest}", f"云 {cloud}，计划 {plan.digest}"), *lines):
        console.note(line)


def _confirm_signing(console: Console) -> None:
    """Ask a person at a terminal. A script, which redirects its input or output or asks for JSON, is not asked."""
    is_person = sys.stdin.isatty() and console.out.isatty() and not console.as_json
    if is_person and not console.confirm(Text("Sign this plan? (yes/no)", "签署该方案？(yes/no)")):
        raise GateRefused(Text("not confirmed; nothing was signed", "未确认；未签署任何内容"), code="not-confirmed")
