"""Starts, cuts over or rolls back the databases of a migration wave, one after the other."""

from __future__ import annotations

from datetime import UTC, datetime, timedelta
from math import inf
from pathlib import Path

from dr_drills.drills.window import find_next_scheduled_time
from govcloud.errors import GateRefused
from govcloud.text import Text
from operations.data_flows.actions import perform_change, plan_actions
from operations.restore.approval import require_second_person
from operations.restore.plan_file import record_plan
from operations.restore.report import RestoreReport, record_restore_run
from operations.restore.service import RestoreService
from topology.derived.data_flows import list_data_flows
from topology.language.time_zones import add_time_zone
from topology.model import Cloud
from topology.model.values import duration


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
