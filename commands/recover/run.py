"""`govcloud recover` and `govcloud switchover`: diagnose, confirm, act and observe again."""

from __future__ import annotations

import shlex
import time
from collections.abc import Mapping, Sequence
from contextlib import AbstractContextManager
from dataclasses import dataclass, field, replace
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING, Any

from commands.drill.live import DrillProgressPrinter
from commands.drill.run import VERDICT_ERRORS, create_progress_printer, report_run
from commands.drill.tables import planned_steps_table
from commands.injector import find_lab
from commands.recover import output
from commands.terminal import create_terminal
from govcloud.console import Console
from govcloud.errors import AnswerNo, GateRefused, WrongUsage
from govcloud.text import Text
from topology.planning.cluster_state import Tristate, tristate_all
from topology.planning.recovery import apply_client_probes, diagnose_service

if TYPE_CHECKING:
    from dr_drills.drills.active_run import ActiveRun
    from dr_drills.drills.planning import DrillOptions, PlannedDrill
    from dr_drills.drills.recovery import RecoveryAssessment
    from dr_drills.repair.observe import CloudInspector
    from dr_drills.repair.state import ClientImpact, Repair, RepairFinding

WATCH_S, POLL_S = 5.0, 2.0
MAX_PLANS = 5
"""Maximum number of recovery plans that one `govcloud recover` runs. No recovery needs more."""


@dataclass(frozen=True)
class RecoverOptions:
    """The options of `recover` and `switchover`: `to` is the new primary's site; `drill_options` holds approvals."""

    drill_options: DrillOptions
    to: str = ""
    plan_only: bool = False
    watch: bool = False
    yes: bool = False


@dataclass
class RecoverResult:
    """The JSON result of one `recover` or `switchover` command."""

    services: Mapping[str, Any] = field(default_factory=dict)
    way_out: Mapping[str, Any] | None = None
    runs: list[Mapping[str, Any]] = field(default_factory=list)
    findings: list[Mapping[str, Any]] = field(default_factory=list)
    remaining: list[Mapping[str, Any]] = field(default_factory=list)
    warnings: list[Mapping[str, Any]] = field(default_factory=list)
    repairs: list[Mapping[str, Any]] = field(default_factory=list)
    clients: Mapping[str, Any] = field(default_factory=dict)

    def emit(self, console: Console, code: int) -> int:
        console.print_document({"ok": not code, "exit_code": code, **vars(self)})
        return code


@dataclass(frozen=True)
class CloudDiagnosis:
    """The result of inspecting the cloud once: the recovery plan needed, failed components and the client impact."""

    assessment: RecoveryAssessment
    findings: tuple[RepairFinding, ...]
    clients: tuple[ClientImpact, ...]
    warnings: tuple[RepairFinding, ...]

    @property
    def is_healthy(self) -> bool:
        return self.assessment.is_healthy and not self.findings


def recover(console: Console, path: Path, options: RecoverOptions) -> int:
    """Repair a cloud and run the recovery plans it needs. Return 0 only if it ends up healthy."""
    from dr_drills.drills.cloud import connect_to_cloud
    from dr_drills.drills.target_names import require_known_site
    from dr_drills.repair.observe import CloudInspector

    if options.watch and console.as_json:
        raise WrongUsage(
            Text("--watch cannot be combined with --json", "--watch 与 --json 不能同时使用"), code="options-conflict"
        )
    inspector = CloudInspector(partial(connect_to_cloud, path, find_lab, console.note), console.note)
    if options.to:
        require_known_site(inspector.opened.cloud, options.to, f"--to {options.to}")
    command = RecoverCommand(console, path, options, inspector)
    if command.stop_drills() and not options.plan_only:
        command.resume_interrupted()
    return command.result.emit(console, command.run())


class RecoverCommand:
    """One invocation of `govcloud recover`.

    Repairs, such as starting a stopped server, run first: they lose no data and may make a recovery plan unnecessary.
    """

    def __init__(self, console: Console, path: Path, options: RecoverOptions, inspector: CloudInspector) -> None:
        from dr_drills.repair.progress import RecoveryProgress

        self._console, self._path, self._options, self._inspector = console, path, options, inspector
        self._progress = RecoveryProgress(time.monotonic())
        self._confirmed: set[Repair | None] = set()
        self._plans: list[PlannedDrill] = []
        self._plan_code = 0
        self._shown: CloudDiagnosis | None = None
        self.result = RecoverResult()

    def stop_drills(self) -> bool:
        """Stop the drills that are running on any machine, and return whether none is running now.

        With --plan-only or --watch, running drills are only reported: --plan-only must change nothing, and --watch
        would stop every drill.
        """
        from dr_drills.drills.handover import list_running_drills, stop_running_drills

        console, options = self._console, self._options
        if not (names := ", ".join(list_running_drills(self._inspector.opened))):
            return True
        console.note(
            Text(
                f"drill {names} is running, so the current failures may have been injected by it",
                f"演练 {names} 正在进行，当前的故障可能是演练注入的",
            )
        )
        if options.plan_only or options.watch:
            return False
        if not options.yes:
            _require_confirmation(console, Text("Stop the drill? (yes/no)", "中止该演练？(yes/no)"))
        stop_running_drills(self._inspector.opened, console.note)
        return True

    def _close_interrupted_drills(self) -> bool:
        from dr_drills.drills.handover import close_interrupted_drills

        print_event = DrillProgressPrinter(self._console, lambda: None).print_event
        return close_interrupted_drills(self._inspector.opened, find_lab, print_event, self._console.note)

    def resume_interrupted(self) -> None:
        """Resume a recovery plan whose govcloud process died, and close interrupted drills and repairs."""
        from dr_drills.drills.drill import resume_run
        from dr_drills.drills.recovery import find_interrupted_recovery
        from dr_drills.repair.execute import close_interrupted_repair, list_interrupted_repairs, lock_for_repairs

        console, connection = self._console, self._inspector.opened
        self._close_interrupted_drills()
        if run_name := find_interrupted_recovery(connection):
            console.note(Text(f"resuming {run_name}, which was interrupted", f"继续执行尚未结束的 {run_name}"))
            _execute_run(
                console,
                resume_run(
                    self._path, run_name, self._options.drill_options, find_lab, console.note, for_recovery=True
                ),
                self.result,
            )
        if list_interrupted_repairs(connection.state_directory):
            with lock_for_repairs(connection.state_directory, console.note):
                for folder in list_interrupted_repairs(connection.state_directory):
                    name = folder.name
                    console.note(Text(f"resuming {name}, which was interrupted", f"继续执行尚未结束的 {name}"))
                    close_interrupted_repair(folder)

    def run(self) -> int:
        """Repair, recover and re-check the cloud until it is healthy or nothing more helps; return the exit code."""
        diagnosis = self._wait_for_failure() if self._options.watch else self._diagnose()
        self.result.findings = self.result.remaining
        self._show(diagnosis)
        if self._options.plan_only:
            self.result.repairs = [
                {**finding.repair.document(), "ok": None} for finding in diagnosis.findings if finding.repair
            ]
            output.show_repairs(self._console, diagnosis.findings)
            output.show_plan(self._console, diagnosis.assessment)
            return 0 if diagnosis.is_healthy else AnswerNo.exit_code
        while not diagnosis.is_healthy and self._run_next_action(diagnosis):
            diagnosis = self._diagnose()
        self._show(diagnosis)
        if diagnosis.is_healthy:
            return 0
        if (
            all(finding.is_symptom or finding.id == "service-not-ready" for finding in diagnosis.findings)
            or self._plan_code
        ):
            for name in (name for name, service in diagnosis.assessment.diagnoses.items() if not service.leader):
                line = f"govcloud restore {self._path} --service {name} --rebuild"
                self._console.note(
                    Text(
                        f"if no replica of {name} has intact data, run: {line}",
                        f"若 {name} 的所有副本均已损坏，请执行：{line}",
                    )
                )
        return (self._plan_code if diagnosis.assessment.planned else 0) or AnswerNo.exit_code

    def _run_next_action(self, diagnosis: CloudDiagnosis) -> bool:
        """Take the next recovery action: run repairs, run a recovery plan, or wait. Return False if none can help."""
        now, planned, progress = time.monotonic(), diagnosis.assessment.planned, self._progress
        # A repair could change the plan that a second person has signed.
        is_signed = planned is not None and bool(
            self._options.drill_options.approval or self._options.drill_options.plan
        )
        if (due := progress.select_due(diagnosis.findings, now)) and not (is_signed and not self._plans):
            self._repair(due)
            return True
        # The server with the newest writes may be booting or replaying WAL, and then nothing needs to be lost.
        may_return = (
            diagnosis.assessment.is_forced_failover and not is_signed and progress.should_wait(diagnosis.findings, now)
        )
        if planned and not may_return and not progress.is_settling(diagnosis.findings, now):
            is_repeat = bool(self._plan_code) and planned.resolved.courses == self._plans[-1].resolved.courses
            if is_repeat or len(self._plans) >= MAX_PLANS:
                return False
            self._run_plan(diagnosis, planned)
            return True
        if not planned and not progress.should_wait(diagnosis.findings, now):
            return False
        if diagnosis.findings:
            self._console.note(output.describe_wait(diagnosis.findings))
        time.sleep(POLL_S)
        return True

    def _repair(self, due: Sequence[RepairFinding]) -> None:
        from dr_drills.repair.execute import lock_for_repairs, run_repairs

        console, inspector = self._console, self._inspector
        repairs = {finding.repair for finding in due if finding.repair}
        output.show_repairs(console, due)
        if not self._options.yes and not repairs <= self._confirmed:
            _require_confirmation(console, Text("Run these repairs? (yes/no)", "执行这些修复？(yes/no)"))
        self._confirmed |= repairs
        results = []
        with lock_for_repairs(inspector.opened.state_directory, console.note):
            # An automatic failover may have happened before the lock was taken or during the confirmation prompt.
            if still_due := [finding for finding in self._diagnose().findings if finding.repair in repairs]:
                results = run_repairs(still_due, inspector.hosts, inspector.nova, inspector.opened)
        self._progress.record_attempts(repairs, time.monotonic())
        self.result.repairs += [outcome.document() for outcome in results]
        for text, error in (
            (output.describe_repair(outcome.repair), outcome.error) for outcome in results if outcome.error
        ):
            console.note(Text(f"could not {text.en}: {error.en}", f"未能{text.zh}：{error.zh}"))

    def _run_plan(self, diagnosis: CloudDiagnosis, planned: PlannedDrill) -> None:
        from dr_drills.drills.drill import start_run

        console, options = self._console, self._options
        self._show(diagnosis)
        output.show_plan(console, diagnosis.assessment)
        _confirm_plan(console, planned, options)
        self._plans.append(planned)
        # A missed RTO or RPO goes into the report; the loop only cares whether work remains.
        self._plan_code = _execute_run(console, start_run(planned, options.drill_options, console.note), self.result)
        self._progress.record_plan(time.monotonic())
        # The digest given with --plan identifies only the first recovery plan; later plans are not checked.
        self._options = replace(options, drill_options=replace(options.drill_options, plan=""))

    def _diagnose(self) -> CloudDiagnosis:
        from dr_drills.drills.recovery import plan_recovery
        from dr_drills.repair.diagnosis import diagnose_cloud, list_warnings
        from dr_drills.repair.guards import is_plan_needed

        state, path = self._inspector.observe(), shlex.quote(str(self._path))
        findings = tuple(
            replace(finding, command=finding.command.replace("TOPOLOGY", path)) for finding in diagnose_cloud(state)
        )
        assessment = plan_recovery(
            self._inspector.opened, state.worlds, self._options.to, partial(is_plan_needed, state)
        )
        served = {client.service: client.served for client in state.clients}
        diagnoses = {
            name: apply_client_probes(one, served.get(name, Tristate.UNKNOWN), tristate_all(served.values()))
            for name, one in assessment.diagnoses.items()
        }
        assessment = replace(assessment, diagnoses=diagnoses)
        self._progress.record_observation(state, findings, time.monotonic())
        result = self.result
        result.services, result.way_out = (
            output.describe_services(assessment, state.clients),
            output.describe_recovery_plan(assessment),
        )
        result.remaining = [finding.document() for finding in findings]
        result.clients = {client.service: client.document() for client in state.clients}
        warnings = list_warnings(state)
        result.warnings = [warning.document() for warning in warnings]
        return CloudDiagnosis(assessment, findings, state.clients, warnings)

    def _wait_for_failure(self) -> CloudDiagnosis:
        """Poll the cloud until it needs a repair or a recovery plan, and return that diagnosis. Print any changes."""
        from dr_drills.drills.handover import list_running_drills

        before: object = None
        while True:
            diagnosis = self._diagnose()
            has_work = diagnosis.assessment.planned or any(finding.repair for finding in diagnosis.findings)
            # A drill ends by itself when it notices a real failure.
            if has_work and not list_running_drills(self._inspector.opened):
                if self._options.plan_only or not self._close_interrupted_drills():
                    return diagnosis
                continue
            situations = [service.situation for service in diagnosis.assessment.diagnoses.values()]
            if (now := (situations, {(finding.id, finding.where) for finding in diagnosis.findings})) != before:
                self._show(diagnosis)
            before = now
            time.sleep(WATCH_S)

    def _show(self, diagnosis: CloudDiagnosis) -> None:
        if diagnosis is not self._shown:
            output.show_diagnosis(self._console, diagnosis.assessment, diagnosis.findings, diagnosis.clients)
            output.show_warnings(self._console, diagnosis.warnings)
        self._shown = diagnosis


def switchover(console: Console, path: Path, options: RecoverOptions, service: str = "") -> int:
    """Move the primary of one database service, or of all, to another site; return the exit code."""
    from dr_drills.drills.cloud import connect_to_cloud
    from dr_drills.drills.drill import start_run
    from dr_drills.drills.recovery import RecoveryAssessment, observe_stable_states, plan_switchover
    from dr_drills.repair.client_probes import probe_clients

    connection, result = connect_to_cloud(path, find_lab, console.note), RecoverResult()
    planned = plan_switchover(connection, options.to, service=service)
    result.way_out = output.describe_plan(planned)
    console.print_table(planned_steps_table(planned.steps))
    if options.plan_only:
        return result.emit(console, 0)
    _confirm_plan(console, planned, options)
    code = _execute_run(console, start_run(planned, options.drill_options, console.note), result)
    assessment = RecoveryAssessment(
        {name: diagnose_service(state) for name, state in observe_stable_states(connection).items()}
    )
    clients = probe_clients(connection.fleet, connection.credentials, connection.hosts)
    result.services, to = output.describe_services(assessment, clients), planned.resolved.courses[0].case.to
    result.clients = {client.service: client.document() for client in clients}
    moved = all(assessment.diagnoses[name].leader == to for name in planned.resolved.services)
    return result.emit(console, 0 if moved else code or AnswerNo.exit_code)


def _confirm_plan(console: Console, planned: PlannedDrill, options: RecoverOptions) -> None:
    """Ask the operator to confirm a plan, unless --yes was given.

    Do not ask if the plan needs a second person's approval and none was given: starting the plan then fails with a
    message that explains how to get the approval.
    """
    if not options.yes and not (planned.needs_second_person and not options.drill_options.approval):
        _require_confirmation(console, Text("Run this plan? (yes/no)", "执行该方案？(yes/no)"))


def _require_confirmation(console: Console, question: Text) -> None:
    if not create_terminal(console).confirm(question, "yes"):
        # Repairs that were confirmed earlier in the same command may already have run.
        what = Text("not confirmed; the proposed action was not started", "未确认；未执行所提议的操作")
        raise GateRefused(what, code="not-confirmed")


def _execute_run(console: Console, run: AbstractContextManager[ActiveRun], result: RecoverResult) -> int:
    """Execute a recovery or switchover plan, add its summary to `result`, and return its verdict's exit code."""
    with run as open_run, create_progress_printer(console, open_run) as timeline:
        ended = open_run.execute(timeline.print_event, console.note)
    result.runs.append(report_run(console, ended))
    failure = VERDICT_ERRORS[ended.verdict]
    return failure.exit_code if failure else 0
