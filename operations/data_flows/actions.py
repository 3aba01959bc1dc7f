"""Runs an operator's actions on data flows and waves, with the journal, approvals and reports that restores use."""

import json
from datetime import UTC, datetime, timedelta
from hashlib import sha256
from math import inf
from pathlib import Path
from typing import Any

from dr_drills.drills.window import find_next_scheduled_time
from dr_drills.failover.hosts.flow_actions import run_flow_action
from govcloud.errors import AnswerNo, GateRefused, OutsideFailed
from govcloud.text import Text
from health.probes.data_flows import explain_problem
from operations.restore.approval import require_second_person
from operations.restore.plan_file import record_plan
from operations.restore.report import PlannedChange, RestoreReport, record_restore_run
from operations.restore.service import RestoreService
from topology.derived.data_flows import list_data_flows
from topology.language.time_zones import add_time_zone
from topology.model import Cloud
from topology.model.values import duration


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


def run_wave(service: RestoreService, action: str, approval: Path | None) -> RestoreReport:
    """Run `start`, `cut-over` or `roll-back` on each database of the migration wave `service.name`."""
    cloud, wave, is_cut_over = service.cloud, service.name, action == "cut-over"
    with record_restore_run(service, action) as report:
        flows = [flow.name for flow in list_data_flows(cloud) if flow.wave == wave]
        digest = plan_actions(report, action, flows, second_person=is_cut_over)
        if is_cut_over:
            record_plan(service, report, digest, Text(f"cut over the wave {wave}", f"割接迁移批次 {wave}"))
            # A cut-over loses nothing, so its approval also covers repeating it until the approval expires.
            require_second_person(service, report, approval, "", set())
        for change in report.changes:
            window_s = measure_open_window(cloud, wave, datetime.now(UTC)) if is_cut_over else inf
            service.note(Text(f"{change.flow}: copying and comparing", f"{change.flow}：正在复制并比对"))
            perform_change(service, report, change, window_s)
    return report


def measure_open_window(cloud: Cloud, name: str, now: datetime) -> float:
    """Return the seconds that are left of a wave's cut-over window. Raises GateRefused outside the window."""
    wave = cloud.waves[name]
    if not wave.schedule:
        return inf
    calendar, length = add_time_zone(cloud, wave.schedule), timedelta(seconds=wave.window)
    opened = find_next_scheduled_time(calendar, now - length)
    if opened is None or opened > now:
        what = Text(
            f"the cut-over window is closed; it lasts {duration(wave.window)} from {calendar}",
            f"不在割接窗口内：自 {calendar} 起 {duration(wave.window)}",
        )
        fix = Text("wait for the window, or change `schedule`", "请等待窗口开始，或修改 `schedule`")
        raise GateRefused(what, code="wave-window-closed", where=f"waves.{name}", fix=fix)
    return (opened + length - now).total_seconds()
