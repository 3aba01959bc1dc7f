"""Tables of drill scenarios, drill plans and past runs."""

from collections.abc import Iterable, Mapping, Sequence
from typing import TYPE_CHECKING, Any

from govcloud.console import Table
from govcloud.text import NOTHING, Text
from govcloud.times import format_time
from topology.language.time_zones import get_cloud_zone
from topology.model.values import duration

if TYPE_CHECKING:
    from dr_drills.drills.forecast import PredictedStep
    from dr_drills.drills.resolution import ResolvedScenario
    from dr_drills.drills.runs import RecordedRun
    from dr_drills.drills.scenarios.scenario import Scenario
    from dr_drills.drills.scheduled_runs import ScheduledRun
    from topology.model import Cloud

OUTCOME_LABELS = {
    "running": Text("running", "运行中"),
    "passed": Text("passed", "通过"),
    "failed": Text("FAILED", "未通过"),
    "refused": Text("REFUSED", "被拒绝"),
}


def scenario_table(scenarios: Iterable[Scenario]) -> Table:
    """Return a table with one row per scenario."""
    columns = (
        Text("scenario", "场景"),
        Text("description", "内容"),
        Text("options", "所需选项"),
        Text("recovery", "恢复方式"),
        Text("outage", "客户端中断"),
    )
    rows = tuple(
        (
            one.scenario,
            Text(one.title.en, one.title.zh),
            " ".join(f"--{need}" for need in one.needs),
            one.recovery.by,
            Text("none", "无") if one.expect.outage == "none" else Text("within RTO", "RTO 以内"),
        )
        for one in scenarios
    )
    return Table(columns, rows)


def drill_table(cloud: Cloud, calendars: Mapping[str, str], last_runs: Mapping[str, ScheduledRun]) -> Table:
    """Return a table of the drills that a topology declares, each with its last scheduled run."""
    from dr_drills.drills.scheduled_runs import get_drill_targets

    columns = (
        Text("drill", "演练"),
        Text("scenario and target", "场景与对象"),
        Text("level", "级别"),
        Text("schedule (window)", "时间（窗口）"),
        Text("last scheduled run", "最近一次定时运行"),
    )
    rows = tuple(
        (
            name,
            " ".join((one.scenario, *get_drill_targets(one).values(), *one.applications)),
            one.level,
            Text(*(f"{calendars.get(name) or manual} ({duration(one.window)})" for manual in Text("manual", "手动"))),
            _describe_scheduled_run(cloud, last_runs[name]) if name in last_runs else "",
        )
        for name, one in cloud.drills.items()
    )
    return Table(columns, rows, title=Text("\nDrills declared in this topology", "\n本拓扑的演练"))


def _describe_scheduled_run(cloud: Cloud, run: ScheduledRun) -> Text:
    began, outcome = format_time(run.began, get_cloud_zone(cloud)), OUTCOME_LABELS[run.outcome]
    return Text(f"{began} {outcome.en} {run.code}".rstrip(), f"{began} {outcome.zh} {run.code}".rstrip())


def timeline_table(steps: Sequence[PredictedStep], script: ResolvedScenario) -> Table:
    """Return a table of each drill phase's predicted start (in seconds from the first fault) and duration."""
    from dr_drills.drills.forecast import predict_timeline
    from dr_drills.evidence.phases import PHASE_TITLES

    columns = (Text("start", "开始"), Text("duration", "历时"), Text("phase", "阶段"), Text("description", "内容"))
    rows = tuple(
        (f"{at:.1f} s", f"{s:.1f} s", PHASE_TITLES[phase], what)
        for phase, at, s, what in predict_timeline(steps, script)
    )
    return Table(columns, rows)


def planned_steps_table(steps: Sequence[PredictedStep]) -> Table:
    """Return the table of planned steps: predicted time, timeout, unmet precondition and purpose."""
    columns = (
        Text("step", "步骤"),
        Text("predicted", "预计"),
        Text("timeout", "限时"),
        Text("second person", "第二人"),
        Text("unmet precondition", "未满足的前提"),
        Text("purpose", "目的"),
    )
    rows = tuple(
        (
            f"{one.service}/{one.step.id}",
            f"{one.predicted_s:.1f} s",
            f"{one.step.rule.timeout_s:.0f} s",
            Text("yes", "是") if one.needs_second_person else NOTHING,
            one.refused.unmet if one.refused else "",
            one.step.rule.reason,
        )
        for one in steps
    )
    return Table(columns, rows)


def run_rows(runs: Iterable[RecordedRun]) -> list[dict[str, Any]]:
    """Return one JSON row per recorded drill run: its ID, start time, verdict, folder and whether it is unfinished."""
    return [
        {
            "run": run.name,
            "began": run.events[0].at if run.events else None,
            "open": run.is_open,
            "verdict": _find_verdict(run),
            "folder": str(run.folder),
            "incident": _find_incident(run),
        }
        for run in runs
    ]


def run_table(runs: Iterable[RecordedRun]) -> Table:
    """Return the table of past drill runs that `drill history` prints."""
    columns = (Text("run", "演练"), Text("started", "开始"), Text("verdict", "结论"), Text("unfinished", "未结束"))
    rows = tuple(
        (
            Text(f"{row['run']} (incident)", f"{row['run']}（真实事件）") if row["incident"] else row["run"],
            format_time(row["began"]) if row["began"] else "?",
            row["verdict"] or "-",
            Text("yes", "是") if row["open"] else NOTHING,
        )
        for row in run_rows(runs)
    )
    return Table(columns, rows)


def build_failover_table(failovers: Iterable[Mapping[str, Any]]) -> Table:
    """Return a table of past automatic failovers: time, service, old and new primary, and the confirming observers."""
    columns = (
        Text("time", "时间"),
        Text("service", "服务"),
        Text("from", "原主库"),
        Text("to", "新主库"),
        Text("confirmed by", "确认者"),
    )
    rows = tuple(
        (
            format_time(str(event["at"] or "?")),
            *(str(event[name] or "?") for name in ("service", "from", "to")),
            ", ".join(event["observers"] or "?"),
        )
        for event in failovers
    )
    return Table(columns, rows, title=Text("\nAutomatic failovers", "\n自动切换记录"))


def _find_incident(run: RecordedRun) -> str | None:
    """Return the ID of the incident that a run belongs to, which is the name of its first run."""
    incident = run.events[0].data.get("incident") if run.events else None
    return next((one["run"] for one in incident["earlier"]), run.name) if incident else None


def _find_verdict(run: RecordedRun) -> str | None:
    found = [event for event in run.events if event.kind == "run-ended"]
    return str(found[-1].data.get("verdict")) if found else None
