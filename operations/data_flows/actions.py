"""Runs an operator's actions on data flows, with the journal, approvals and reports that restores use."""

from __future__ import annotations

import json
from hashlib import sha256
from math import inf
from pathlib import Path
from typing import Any

from dr_drills.failover.hosts.flow_actions import run_flow_action
from govcloud.errors import AnswerNo, OutsideFailed
from govcloud.text import Text
from health.probes.data_flows import explain_problem
from operations.restore.approval import require_second_person
from operations.restore.plan_file import record_plan
from operations.restore.report import PlannedChange, RestoreReport, record_restore_run
from operations.restore.service import RestoreService


class AlreadyCutOver(OutsideFailed):
    """`start` was requested for a database whose cut-over has finished."""

    code = "flow-action-failed"


def perform_action(service: RestoreService, flow: str, action: str, window_s: float = inf) -> dict[str, Any]:
    """Run an action such as `compare` on the primary that runs a data flow, and return its result.

    Raises AnswerNo if the source's and the target's rows differ, and OutsideFailed for any other problem.
    """
    result = run_flow_action(service.deployed.fleet, service.hosts, flow, action, window_s)
    for what, fix in (explain_problem(*warning) for warning in result.get("warnings", ())):
        service.note(Text(f"{flow}: warning: {what.en}; {fix.en}", f"{flow}：警告：{what.zh}；{fix.zh}"))
    if "problem" not in result:
        return result
    what, fix = explain_problem(result["problem"], result["detail"])
    if result["problem"] == "already-cut-over":
        raise AlreadyCutOver(what, where=flow, fix=fix)
    if others := [explain_problem(*other) for other in result.get("others", ())]:
        listed = [(what, fix), *others]
        what = Text(
            f"{len(listed)} obstacles:" + "".join(f"\n- {one.en}; {advice.en}" for one, advice in listed),
            f"共 {len(listed)} 项障碍：" + "".join(f"\n- {one.zh}；{advice.zh}" for one, advice in listed),
        )
        fix = Text("remove them all, then repeat the command", "请全部排除后重新执行该命令")
    if result.get("differing_rows"):
        raise AnswerNo(what, code="flow-rows-differ", where=flow, fix=fix)
    raise OutsideFailed(what, code="flow-action-failed", where=flow, fix=fix)


def plan_actions(report: RestoreReport, action: str, flows: list[str], *, second_person: bool) -> str:
    """Add `action` to the report as a planned change for each data flow. Return the digest of the changes."""
    report.changes += [PlannedChange(action=action, second_person=second_person, flow=flow) for flow in flows]
    report.plan_sha256 = sha256(json.dumps([action, flows]).encode()).hexdigest()
    return report.plan_sha256


def perform_change(
    service: RestoreService, report: RestoreReport, change: PlannedChange, window_s: float = inf
) -> None:
    """Run one planned action on a data flow. It is first journaled as `unknown`, in case this process is killed."""
    change.state = "unknown"
    report.save()
    change.result = perform_action(service, change.flow, change.action, window_s)
    change.state = "done"
    report.save()


def overwrite_target(service: RestoreService, approval: Path | None) -> RestoreReport:
    """Make the target of the data flow `service.name` equal to its source, for `govcloud flow resync`.

    This can delete rows, so it needs a second person's approval.
    """
    with record_restore_run(service, "resync") as report:
        digest = plan_actions(report, "resync", [service.name], second_person=True)
        record_plan(service, report, digest, Text("overwrite the target of a data flow", "覆盖数据流的目标端"))
        require_second_person(service, report, approval, "", report.read_used_approvals("resync"))
        perform_change(service, report, report.changes[0])
    return report
