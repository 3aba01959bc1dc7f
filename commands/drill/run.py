"""Implementation of the `govcloud drill` commands: show, plan, run, vouch, resume, heal, history."""

from collections.abc import Iterable, Mapping
from contextlib import suppress
from pathlib import Path
from typing import TYPE_CHECKING, Any

from commands.drill.applications import build_application_tables
from commands.drill.live import DrillProgressPrinter
from commands.drill.summary import print_incident, summarize_run, summary_table
from commands.drill.tables import (
    build_failover_table,
    planned_steps_table,
    run_rows,
    run_table,
    timeline_table,
)
from commands.injector import find_lab
from govcloud.console import Console
from govcloud.errors import AnswerNo, GateRefused, GovcloudError, OutcomeUnknown
from govcloud.text import Text

if TYPE_CHECKING:
    from dr_drills.drills.active_run import ActiveRun, RunResult
    from dr_drills.drills.planning import DrillOptions, PlannedRun
    from playbooks.controller.deployed_cloud import DeployedCloud

VERDICT_ERRORS: dict[str, GovcloudError | None] = {
    "pass": None,
    "fail": AnswerNo(Text("the drill failed", "演练未通过"), code="drill-failed"),
    "unknown": OutcomeUnknown(
        Text("the drill was inconclusive: its verdict is unknown", "演练未能得出结论：结果未知"),
        code="drill-inconclusive",
    ),
}


def show_scenario(console: Console, name: str) -> int:
    from dr_drills.drills.scenarios.catalogue import find_scenario_file, load_named_scenario

    scenario = load_named_scenario(name)
    console.print_document({"ok": True, "exit_code": 0, "scenario": scenario.model_dump(mode="json")})
    console.say(find_scenario_file(name).read_text(encoding="utf-8").rstrip("\n"))
    return 0


def show_drill_plan(console: Console, deployed: DeployedCloud, name: str, options: DrillOptions) -> int:
    """Show a drill's steps and predicted times without changing anything."""
    from dr_drills.drills.planning import plan_drill
    from dr_drills.drills.run_approvals import save_plan_for_approver

    planned = plan_drill(deployed, name, options, find_lab)
    obstacle, warnings = _check_production_plan(planned, options)
    code = GateRefused.exit_code if obstacle or any(one.refused for one in planned.steps) else 0
    environment = planned.describe_environment()
    console.print_document(
        {
            "ok": not code,
            "exit_code": code,
            "plan_sha256": planned.digest,
            "approvers_sha256": planned.approvers_sha256 or None,
            "script": planned.resolved.document(),
            "steps": [one.document() for one in planned.steps],
            "predicted_s": round(planned.predicted_s, 1),
            **environment,
            "refusals": [error.document(console.lang) for error in warnings],
            **({"error": obstacle.document(console.lang)} if obstacle else {}),
        }
    )
    console.print_table(timeline_table(planned.steps, planned.resolved))
    console.print_table(planned_steps_table(planned.steps))
    _note_untested(console, environment["not_tested"])
    for error in warnings:
        en, zh = error.say("en"), error.say("zh")
        console.note(Text(f"`drill run` would be refused: {en}", f"`drill run` 将被拒绝：{zh}"))
    if planned.needs_second_person:
        sign = save_plan_for_approver(planned)
        console.note(Text(f"a second person reads and signs it with: {sign.en}", f"由第二人阅读并签署：{sign.zh}"))
    console.say(Text(f"plan {planned.digest}", f"计划 {planned.digest}"))
    return code


def _check_production_plan(planned: PlannedRun, options: DrillOptions) -> tuple[GateRefused | None, list[GateRefused]]:
    """Return the error if a drill can only run in the lab, and all reasons why production would refuse it now.

    Only the first makes `drill plan` fail, because a plan is usually reviewed outside the drill's time window. Tabletop
    exercises inject no faults and are never refused.
    """
    from dr_drills.drills.fault_environment import FaultEnvironment, find_lab_only_refusal, find_production_refusal
    from dr_drills.drills.guards.policy import list_refusals

    is_exempt = options.level == "tabletop" or planned.resolved.scenario.is_recovery
    if is_exempt or planned.environment is FaultEnvironment.LAB:
        return None, []
    obstacle = find_lab_only_refusal(planned.deployed.cloud, planned.resolved)
    refusal = obstacle or find_production_refusal(planned.tools, planned.resolved)
    return obstacle, [refusal] if refusal else list_refusals(planned)


def _note_untested(console: Console, untested: Iterable[Mapping[str, str]]) -> None:
    for row in untested:
        console.note(Text(f"limitation of this drill: {row['en']}", f"本次演练的局限：{row['zh']}"))


def run_drill(console: Console, deployed: DeployedCloud, name: str, options: DrillOptions) -> int:
    """Run a drill and write its report. Return 0 only if the drill passed."""
    from dr_drills.drills.drill import start_drill
    from dr_drills.drills.planning import plan_drill
    from dr_drills.drills.scenarios.catalogue import load_named_scenario
    from dr_drills.recovery.run import start_recovery
    from operations.isolated_failover.removal import remove_overdue_tests

    if options.level == "tabletop":
        return show_drill_plan(console, deployed, name, options)
    console.limit_width()
    if load_named_scenario(name).is_recovery:  # A recovery plan or a switchover, started by its name.
        with start_recovery(plan_drill(deployed, name, options, find_lab), options) as recovery:
            return _execute_run(console, recovery)
    remove_overdue_tests(deployed)
    with start_drill(plan_drill(deployed, name, options, find_lab), options) as open_run:
        return _execute_run(console, open_run)


def write_attestation(console: Console, path: Path, site: str, who: str, key: Path, to: Path | None) -> int:
    """Sign and write an attestation that the databases of a lost site are powered off."""
    from dr_drills.drills.attestation import sign_attestation
    from playbooks.controller.deployed_cloud import open_cloud

    file = sign_attestation(open_cloud(path, console.note), site, who, key, to)
    console.print_document({"ok": True, "exit_code": 0, "vouched": str(file)})
    console.say(Text(f"power-off attestation: {file}", f"断电确认文件：{file}"))
    return 0


def resume_drill(console: Console, path: Path, name: str, options: DrillOptions) -> int:
    """Resume a drill that was interrupted because the govcloud process running it died."""
    from dr_drills.recovery.resume import resume_run
    from playbooks.controller.deployed_cloud import open_cloud

    with resume_run(open_cloud(path, console.note), name, options, find_lab) as open_run:
        return _execute_run(console, open_run)


def heal_drill(console: Console, path: Path, name: str) -> int:
    """Undo the faults of one drill run, or of all unfinished runs. Report faults that remain or cannot be checked."""
    from dr_drills.drills.drill import heal_runs
    from playbooks.controller.deployed_cloud import open_cloud

    print_event = DrillProgressPrinter(console, lambda: None).print_event
    healed = heal_runs(open_cloud(path, console.note), name, find_lab, print_event)
    code = 5 if healed.active_faults or healed.etcd_unavailable else 0
    rows = [fault._asdict() for fault in healed.active_faults]
    console.print_document({"ok": not code, "exit_code": code, "runs": list(healed.runs), "left": rows})
    for fault in healed.active_faults:
        label = f"{fault.fault} {fault.kind} {fault.name}"
        console.note(Text(f"fault still active: {label}", f"仍未撤除：{label}"))
    if healed.etcd_unavailable:
        console.note(healed.etcd_unavailable.build_error().say(console.lang))
    if not code:
        number = len(healed.runs)
        console.say(Text(f"no faults remain ({number} run(s))", f"没有残留故障（{number} 次演练）"))
    return code


def warn_active_faults(cloud: DeployedCloud) -> None:
    """Warn about injected faults that are still active. Errors in the state are left for the command to report."""
    from dr_drills.drills.runs import describe_runs_with_faults, get_drills_directory

    with suppress(GovcloudError):
        for line in describe_runs_with_faults(get_drills_directory(cloud.home), cloud.path):
            cloud.note(line)


def show_history(console: Console, path: Path) -> int:
    """Show a cloud's past runs, and the automatic failovers that its failover agents have recorded in etcd."""
    from dr_drills.drills.remote_journals import fetch_failovers
    from dr_drills.drills.runs import get_drills_directory, list_runs
    from dr_drills.evidence.report.history import SERVER_RUNS_FOLDER
    from playbooks.controller.deployed_cloud import open_cloud

    deployed = open_cloud(path, console.note)
    found = list_runs(get_drills_directory(deployed.home), deployed.home.folder / SERVER_RUNS_FOLDER)
    failovers = fetch_failovers(deployed)
    console.print_document({"ok": True, "exit_code": 0, "runs": run_rows(found), "failovers": failovers})
    console.print_table(run_table(found))
    if failovers:
        console.print_table(build_failover_table(failovers))
    return 0


def create_progress_printer(console: Console, run: ActiveRun) -> DrillProgressPrinter:
    """Return the printer of a run's events, and of the status of its test clients and applications."""
    tools = run.tools
    return DrillProgressPrinter(
        console,
        lambda: tools.workload_runner,
        watch_applications=lambda: tools.application_workload,
        is_incident="incident" in run.journal.events[0].data,
    )


def _execute_run(console: Console, open_run: ActiveRun) -> int:
    try:
        with create_progress_printer(console, open_run) as timeline:
            ended = open_run.execute(timeline.print_event)
    except OutcomeUnknown:
        open_run.publish_results()
        raise
    open_run.publish_results()
    return _finish_run(console, ended)


def _finish_run(console: Console, ended: RunResult) -> int:
    """Print the result of a drill and return the exit code for its verdict (pass, fail or unknown)."""
    failure = VERDICT_ERRORS[ended.verdict]
    code = failure.exit_code if failure else 0
    console.print_document({"ok": failure is None, "exit_code": code, **report_run(console, ended)})
    if failure:
        console.note(failure.say(console.lang))
    return code


def report_run(console: Console, ended: RunResult) -> dict[str, Any]:
    """Print a drill's objectives (RTO, RPO) next to the measured outage and data loss; return them as JSON values."""
    summary = summarize_run(ended.report, ended.verdict, str(ended.page))
    document = {**summary, "folder": str(ended.folder), "reasons": list(ended.reasons)}
    page = Text(f"report: {ended.page}", f"报告：{ended.page}")
    if incident := ended.report.get("incident"):
        print_incident(console, ended.report)
        console.say(page)
        return {**document, "verdict": ended.report["verdict"], "plan_verdict": ended.verdict, "incident": incident}
    for table in (*build_application_tables(summary.get("applications", ())), summary_table(summary)):
        console.print_table(table)
    console.say(page)
    _note_untested(console, summary.get("not_tested", ()))
    for row in ended.reasons:
        console.note(Text(f"{row['rule']} {row['en']}", f"{row['rule']} {row['zh']}"))
    return document
