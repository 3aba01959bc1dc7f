"""`govcloud recover` and `govcloud switchover`: diagnose, confirm, act and observe again.

1. dr_drills/repair/observe.py inspects the hosts, and dr_drills/recovery/planning.py chooses a plan from
   topology/planning/.
2. `start_recovery` in dr_drills/recovery/run.py checks the signatures, takes the lock and begins the journal.
3. `RecoveryRun`, in the same file, runs the plan, waits for stable service and counts lost writes. It shares
   dr_drills/drills/phases.py with drills.
4. dr_drills/failover/executor.py observes, journals and runs one step at a time, through the `DatabaseDriver` for
   PostgreSQL or MySQL.
"""

import time
from collections.abc import Iterable, Sequence
from dataclasses import replace
from pathlib import Path
from typing import TYPE_CHECKING

from commands.drill.live import DrillProgressPrinter
from commands.drill.run import report_run
from commands.injector import find_lab
from commands.plan_text import TO_TYPE, WRONG, build_section, describe_signing, format_command
from commands.recover import output
from commands.recover.diagnosis import CloudDiagnosis, get_plans_folder, inspect_cloud
from commands.recover.execution import (
    SEE_ABOVE,
    SIGNING_ERRORS,
    TO_RUN,
    RecoverOptions,
    RecoverResult,
    confirm_plan,
    execute_run,
    require_confirmation,
    say_lines,
)
from govcloud.console import Console
from govcloud.errors import AnswerNo, GateRefused, GovcloudError, WrongUsage
from govcloud.parallel import BackgroundCalls
from govcloud.text import Text
from topology.derived.whole_servers import list_protected_applications
from topology.planning.cluster_state import Tristate
from topology.planning.recovery import diagnose_service
from topology.planning.steps import PlanKind

if TYPE_CHECKING:
    from dr_drills.drills.planning import PlannedRun
    from dr_drills.repair.observe import CloudInspector
    from dr_drills.repair.state import Repair, RepairFinding
    from playbooks.controller.deployed_cloud import DeployedCloud

__all__ = ["RecoverOptions", "recover", "switchover"]

WATCH_S, POLL_S = 5.0, 2.0
MAX_PLANS = 5
"""Maximum number of recovery plans that one `govcloud recover` runs. No recovery needs more."""
TO_REJOIN = Text(
    "when the other sites are to rejoin or take the primary back, run:", "需要让其他中心重新加入或接回主库时，请执行："
)
RUN_REPAIRS = Text("Run these repairs? (yes/no)", "执行这些修复？(yes/no)")
RUN_ALL = Text("Run these repairs, and then the plan? (yes/no)", "执行这些修复，随后执行该方案？(yes/no)")
CONFIRM_S = 5.0
"""How long an outage must outlast its first diagnosis. A deployment or a switchover pauses writes for less."""
MAX_REFUSALS = 8
STOP_OTHER = Text("Stop that command and take over its lock? (yes/no)", "中止该命令并接管其锁？(yes/no)")
RUN_WITHOUT_YES = Text(
    "clients are served, so --yes does not stop that command; wait for it, or run `recover` without --yes",
    "业务正常，因此 --yes 不会中止该命令；请等待其结束，或不带 --yes 执行 `recover`",
)


def recover(console: Console, path: Path, options: RecoverOptions) -> int:
    """Repair a cloud and run the recovery plans it needs. Return 0 only if it ends up healthy."""
    from dr_drills.drills.target_names import require_known_site
    from playbooks.controller.deployed_cloud import open_cloud

    console.limit_width()
    _require_valid_options(console, options)
    deployed = open_cloud(path, console.note)
    if options.to:
        require_known_site(deployed.cloud, options.to, f"--to {options.to}")
    if not (options.names_servers or list_protected_applications(deployed.cloud)):
        command, code = _recover_services(console, deployed, options)
        return command.result.emit(console, code)
    from commands.recover.servers import ServerRecovery

    servers = ServerRecovery(console, deployed, options)
    if options.names_servers or not deployed.cloud.services:
        return RecoverResult(whole_servers=servers.document).emit(console, servers.run(should_wait=options.watch))
    # A source that has returned is fenced at once, but a site that does not answer must not delay the databases.
    fencing = BackgroundCalls({"servers": servers.survey})
    try:
        command, code = _recover_services(console, deployed, options)
    except GovcloudError:
        fencing.collect(None)
        raise
    fencing.collect(None)
    command.result.whole_servers, own_code = servers.document, servers.run(command.running_sites)
    return command.result.emit(console, code or own_code)


def _require_valid_options(console: Console, options: RecoverOptions) -> None:
    chosen = "--application" if options.applications else "--site"
    for one, other, is_given in (
        ("--watch", "--json", options.watch and console.as_json),
        ("--watch", chosen, options.watch and options.names_servers),
        ("--alone", chosen, options.alone and options.names_servers),
    ):
        if is_given:
            what = Text(f"{one} cannot be combined with {other}", f"{one} 与 {other} 不能同时使用")
            raise WrongUsage(what, code="options-conflict")
    if options.at and not options.names_servers:
        what = Text("--at requires --application or --site", "--at 须与 --application 或 --site 一起使用")
        raise WrongUsage(what, code="option-dependency-missing")


def _recover_services(console: Console, deployed: DeployedCloud, options: RecoverOptions) -> tuple[RecoverCommand, int]:
    from dr_drills.repair.observe import CloudInspector

    command = RecoverCommand(console, options, CloudInspector(deployed, find_lab))
    if command.stop_drills() and not options.plan_only:
        command.resume_unless_locked()
    return command, command.run()


class RecoverCommand:
    """One invocation of `govcloud recover`.

    Repairs, such as starting a stopped server, run first: they lose no data and may make a recovery plan unnecessary.
    """

    def __init__(self, console: Console, options: RecoverOptions, inspector: CloudInspector) -> None:
        from dr_drills.repair.progress import RecoveryProgress

        self._console, self._options, self._inspector = console, options, inspector
        self._deployed, self._path = inspector.deployed, inspector.deployed.path
        self._progress = RecoveryProgress(time.monotonic())
        self._confirmed: set[Repair] = set()
        self._rejoin: PlanKind | None = None
        self._awaited: set[tuple[str, str]] = set()
        self._plans: list[PlannedRun] = []
        self._plan_code = 0
        self._shown: list[Text] = []
        self._refusals = 0
        self.result, self.running_sites = RecoverResult(), set[str]()

    def stop_drills(self) -> bool:
        """Stop the drills that are running on any machine, and return whether none is running now.

        With --plan-only or --watch, running drills are only reported: --plan-only must change nothing, and --watch
        would stop every drill.
        """
        from dr_drills.drills.guards.stop_switch import list_running_drills

        console, options = self._console, self._options
        if not (names := ", ".join(list_running_drills(self._inspector.tools))):
            return True
        console.note(
            Text(
                f"drill {names} is running, so the current failures may have been injected by it",
                f"演练 {names} 正在进行，当前的故障可能是演练注入的",
            )
        )
        if options.plan_only or options.watch:
            return False

        from dr_drills.recovery.handover import stop_running_drills

        if not options.yes:
            require_confirmation(console, Text("Stop the drill? (yes/no)", "中止该演练？(yes/no)"))
        stop_running_drills(self._deployed)
        return True

    def _close_interrupted_drills(self) -> bool:
        from dr_drills.recovery.handover import close_interrupted_drills

        print_event = DrillProgressPrinter(self._console, lambda: None).print_event
        return close_interrupted_drills(self._deployed, find_lab, print_event)

    def resume_unless_locked(self) -> None:
        """Resume what was interrupted. While another command runs, the diagnosis decides whether to stop it."""
        from dr_drills.recovery.handover import LOCK_ERROR_CODES

        try:
            self._resume_interrupted()
        except GateRefused as error:
            if error.code not in LOCK_ERROR_CODES:
                raise

    def _resume_interrupted(self) -> None:
        """Resume a recovery plan whose govcloud process died, and close interrupted drills and repairs."""
        from dr_drills.recovery.handover import close_stranded_move
        from dr_drills.recovery.resume import find_interrupted_recovery, resume_run
        from dr_drills.repair.execute import close_interrupted_repair, list_interrupted_repairs, lock_for_repairs

        console, deployed = self._console, self._deployed
        self._close_interrupted_drills()
        print_event = DrillProgressPrinter(console, lambda: None).print_event
        name = find_interrupted_recovery(deployed)
        if name and not close_stranded_move(self._inspector.tools, name, find_lab, print_event):
            console.note(Text(f"resuming {name}, which was interrupted", f"继续执行尚未结束的 {name}"))
            run = resume_run(deployed, name, self._options.drill_options, find_lab, for_recovery=True)
            execute_run(console, run, self.result)
        if list_interrupted_repairs(deployed.home):
            with lock_for_repairs(deployed.home, console.note):
                for folder in list_interrupted_repairs(deployed.home):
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
            say_lines(
                self._console, output.describe_actions(diagnosis.findings, diagnosis.assessment, diagnosis.rejoin)
            )
            self._show_commands(diagnosis, self._prepare_next_commands(diagnosis))
            return 0 if diagnosis.is_healthy else AnswerNo.exit_code
        while not diagnosis.is_healthy and self._act_or_take_over(diagnosis):
            diagnosis = self._diagnose()
        self._close_incidents(diagnosis)
        self._show(diagnosis)
        if diagnosis.is_healthy:
            return 0
        is_unexplained = all(finding.is_symptom or finding.id == "service-not-ready" for finding in diagnosis.findings)
        more = (
            [*output.describe_rebuilds(diagnosis.assessment, self._path)] if is_unexplained or self._plan_code else []
        )
        if self._is_rejoin_deferred(diagnosis):
            more += [TO_REJOIN, format_command("govcloud", "recover", self._path)]
        self._show_commands(diagnosis, more)
        return (self._plan_code if diagnosis.assessment.planned else 0) or AnswerNo.exit_code

    def _close_incidents(self, diagnosis: CloudDiagnosis) -> None:
        """Complete the reports of the incidents whose hosts have rejoined without a plan."""
        from dr_drills.recovery.incidents import close_incidents

        if not self._options.plan_only:
            closed = close_incidents(self._inspector.tools, diagnosis.has_all_hosts_back)
            self.result.closed += [report_run(self._console, one) for one in closed]

    def _act_or_take_over(self, diagnosis: CloudDiagnosis) -> bool:
        """Take the next action or, if another command holds the cloud's lock, stop that command first."""
        from dr_drills.recovery.handover import LOCK_ERROR_CODES

        try:
            return self._run_next_action(diagnosis)
        except GateRefused as error:
            if error.code not in LOCK_ERROR_CODES:
                raise
            self._take_over_lock(error, diagnosis)
        self.resume_unless_locked()
        return True

    def _take_over_lock(self, refusal: GateRefused, diagnosis: CloudDiagnosis) -> None:
        """Take the lock over if the operator agrees or, with --yes, if two diagnoses in a row show an outage.

        Returns when the cloud should be diagnosed again. Raises `refusal` if the other command is to continue.
        """
        from stacks.rollout.recovery_lock import take_over_cloud_lock

        self._refusals += 1
        if self._refusals > MAX_REFUSALS:
            raise refusal
        self._console.note(refusal.what)
        if not self._options.yes:
            require_confirmation(self._console, STOP_OTHER)
        elif all(client.served is Tristate.YES for client in diagnosis.state.clients):
            refusal.fix = RUN_WITHOUT_YES
            raise refusal
        elif self._refusals == 1:
            time.sleep(CONFIRM_S)
            return
        if not take_over_cloud_lock(self._deployed.home, self._console.note):
            raise refusal

    def _run_next_action(self, diagnosis: CloudDiagnosis) -> bool:
        """Take the next recovery action: run repairs, run a recovery plan, or wait. Return False if none can help."""
        now, planned, progress = time.monotonic(), diagnosis.assessment.planned, self._progress
        is_deferred = self._is_rejoin_deferred(diagnosis)
        if is_deferred and (not planned or diagnosis.is_rejoin_planned):
            return False
        # A repair could change the plan that a second person has signed.
        is_signed = planned is not None and bool(
            self._options.drill_options.approval or self._options.drill_options.plan
        )
        if (due := progress.select_due(diagnosis.findings, now)) and not (
            is_deferred or (is_signed and not self._plans)
        ):
            self._repair(due, diagnosis.rejoin)
            return True
        # The server with the newest writes may be booting or replaying WAL, and then nothing needs to be lost.
        may_return = diagnosis.assessment.is_forced and not (is_signed or diagnosis.is_awaiting_lost_hosts)
        may_return = may_return and progress.should_wait(diagnosis.findings, now)
        if planned and not may_return and not progress.is_settling(diagnosis.findings, now):
            is_repeat = bool(self._plan_code) and planned.resolved.courses == self._plans[-1].resolved.courses
            if is_repeat or len(self._plans) >= MAX_PLANS:
                return False
            self._run_plan(diagnosis, planned)
            return True
        if not planned and not progress.should_wait(diagnosis.findings, now):
            return False
        if diagnosis.findings:
            self._note_wait(diagnosis.findings)
        time.sleep(POLL_S)
        return True

    def _is_rejoin_deferred(self, diagnosis: CloudDiagnosis) -> bool:
        """Return whether the next step would undo a move that this command made or resumed. That is a new decision."""
        from dr_drills.drills.resolution import TAKEOVER_PLANS

        kinds = self.result.plan_kinds | {one.resolved.courses[0].kind for one in self._plans}
        has_moved = not kinds.isdisjoint({*TAKEOVER_PLANS, PlanKind.CITY_SWITCHOVER})
        return has_moved and bool(diagnosis.rejoin or diagnosis.is_rejoin_planned)

    def _note_wait(self, findings: Sequence[RepairFinding]) -> None:
        """Say what is awaited, once for each kind of problem."""
        awaited = output.find_awaited(findings)
        if (kind := (awaited.id, awaited.rule)) not in self._awaited:
            self._awaited.add(kind)
            self._console.note(output.describe_wait(findings))

    def _repair(self, due: Sequence[RepairFinding], rejoin: PlanKind | None) -> None:
        """Confirm and run repairs. Confirming a `rejoin` plan covers that plan and all that must be started for it."""
        from dr_drills.repair.execute import lock_for_repairs, run_repairs

        console, inspector = self._console, self._inspector
        repairs = {finding.repair for finding in due if finding.repair}
        unconfirmed = [one for one in repairs - self._confirmed if not (self._rejoin and one.is_start)]
        if unconfirmed:
            say_lines(console, output.describe_actions(due, rejoin=rejoin))
            if not self._options.yes:
                require_confirmation(console, RUN_ALL if rejoin else RUN_REPAIRS)
            self._rejoin = rejoin
        else:
            say_lines(console, output.list_repairs(due))
        self._confirmed |= repairs
        results = []
        with lock_for_repairs(inspector.deployed.home, console.note):
            # An automatic failover may have happened before the lock was taken or during the confirmation prompt.
            if still_due := [finding for finding in self._diagnose().findings if finding.repair in repairs]:
                results = run_repairs(still_due, inspector.hosts, inspector.nova, inspector.tools)
        self._progress.record_attempts(repairs, time.monotonic())
        self.result.repairs += [outcome.document() for outcome in results]
        for text, error in (
            (output.describe_repair(outcome.repair), outcome.error) for outcome in results if outcome.error
        ):
            console.note(Text(f"could not {text.en}: {error.en}", f"未能{text.zh}：{error.zh}"))

    def _run_plan(self, diagnosis: CloudDiagnosis, planned: PlannedRun) -> None:
        from dr_drills.recovery.run import start_recovery

        console, options = self._console, self._options
        self._show(diagnosis)
        say_lines(console, output.describe_actions((), diagnosis.assessment))
        signed = options.drill_options
        if signed.approval and not signed.attestation_files and (sites := diagnosis.list_unconfirmed_sites()):
            console.note(output.describe_missing_attestations(sites))
        if planned.resolved.courses[0].kind is not self._rejoin or planned.needs_second_person:
            confirm_plan(console, planned, options)
        self._rejoin = None
        try:
            # A missed RTO or RPO goes into the report; the loop only cares whether work remains.
            run = start_recovery(planned, options.drill_options, is_incident=True)
            self._plan_code = execute_run(console, run, self.result)
        except GateRefused as error:
            if error.code in SIGNING_ERRORS:
                commands = self._prepare_next_commands(diagnosis)
                self._show_commands(diagnosis, commands)
                # With --json, the error is all that is printed.
                listed = Text("\n".join(one.en for one in commands), "\n".join(one.zh for one in commands))
                error.fix = listed if console.as_json else SEE_ABOVE
            raise
        self._plans.append(planned)
        self._progress.record_plan(time.monotonic())
        # The digest given with --plan identifies only the first recovery plan; later plans are not checked.
        self._options = replace(options, drill_options=replace(options.drill_options, plan=""))

    def _diagnose(self) -> CloudDiagnosis:
        diagnosis = inspect_cloud(self._inspector, self._options)
        result, clients = self.result, diagnosis.state.clients
        self.running_sites = {one.host.site for one in diagnosis.state.hosts if one.report}
        self._progress.record_observation(diagnosis.state, diagnosis.findings, time.monotonic())
        result.services = output.describe_services(diagnosis.assessment, clients)
        result.way_out = output.describe_recovery_plan(diagnosis.assessment)
        result.remaining = [finding.document() for finding in diagnosis.findings]
        result.clients = {client.service: client.document() for client in clients}
        result.warnings = [warning.document() for warning in diagnosis.warnings]
        return diagnosis

    def _wait_for_failure(self) -> CloudDiagnosis:
        """Poll the cloud until it needs a repair or a recovery plan, and return that diagnosis. Print any changes."""
        from dr_drills.drills.guards.stop_switch import list_running_drills

        before: object = None
        while True:
            diagnosis = self._diagnose()
            has_work = diagnosis.assessment.planned or any(finding.repair for finding in diagnosis.findings)
            # A drill ends by itself when it notices a real failure.
            if has_work and not list_running_drills(self._inspector.tools):
                if self._options.plan_only or not self._close_interrupted_drills():
                    return diagnosis
                continue
            situations = [service.situation for service in diagnosis.assessment.diagnoses.values()]
            if (now := (situations, {(finding.id, finding.where) for finding in diagnosis.findings})) != before:
                self._close_incidents(diagnosis)
                self._show(diagnosis)
                self._show_commands(diagnosis)
            before = now
            time.sleep(WATCH_S)

    def _show(self, diagnosis: CloudDiagnosis) -> None:
        """Print what is wrong, unless that is what was printed last."""
        lines = list(output.describe_diagnosis(diagnosis.assessment, diagnosis.findings, diagnosis.state.clients))
        lines += output.describe_warnings(diagnosis.warnings)
        if lines != self._shown:
            say_lines(self._console, lines if diagnosis.is_healthy else build_section(WRONG, lines))
        self._shown = lines

    def _show_commands(self, diagnosis: CloudDiagnosis, more: Iterable[Text] = ()) -> None:
        lines = output.describe_commands(diagnosis.assessment, diagnosis.findings, self._path)
        say_lines(self._console, build_section(TO_TYPE, (*lines, *more)))

    def _prepare_next_commands(self, diagnosis: CloudDiagnosis) -> list[Text]:
        """Return the commands that run the repairs or the plan. Write the plan's file for an approver."""
        from dr_drills.evidence.approvals.plan_file import save_plan_file

        assessment, options = diagnosis.assessment, self._options
        chosen = (*(("--to", options.to) if options.to else ()), *(("--alone",) if options.alone else ()))
        if planned := assessment.planned:
            # Every plan gets a file: a failback may be approved in advance, in case it has to rebuild a server.
            is_confirmed = planned.needs_second_person and assessment.loss is not None
            file = save_plan_file(get_plans_folder(self._deployed), planned.content, is_confirmed=is_confirmed)
            if planned.needs_second_person:
                self.result.way_out = {**(self.result.way_out or {}), "plan_file": str(file)}
                sites, words = diagnosis.list_unconfirmed_sites(), (*chosen, "--yes") if options.yes else chosen
                return list(describe_signing(self._path, file, assessment.approvers, sites, words))
        has_work = planned or any(finding.repair for finding in diagnosis.findings)
        return [TO_RUN, format_command("govcloud", "recover", self._path, *chosen)] if has_work else []


def switchover(console: Console, path: Path, options: RecoverOptions, service: str = "") -> int:
    """Move the primary of one database service, or of all, to another site; return the exit code."""
    from dr_drills.drills.failover_tools import build_failover_tools
    from dr_drills.drills.guards.etcd import require_equal_etcd_members
    from dr_drills.recovery.planning import RecoveryAssessment, observe_stable_states, plan_switchover
    from dr_drills.recovery.run import start_recovery
    from dr_drills.repair.client_probes import probe_clients
    from playbooks.controller.deployed_cloud import open_cloud

    console.limit_width()
    deployed, result = open_cloud(path, console.note), RecoverResult()
    tools = build_failover_tools(deployed, find_lab)
    require_equal_etcd_members(deployed.fleet, tools.credentials)
    planned = plan_switchover(tools, options.to, service=service)
    result.way_out = output.describe_plan(planned)
    say_lines(console, output.describe_actions((), RecoveryAssessment({}, planned)))
    if options.plan_only:
        return result.emit(console, 0)
    confirm_plan(console, planned, options)
    code = execute_run(console, start_recovery(planned, options.drill_options), result)
    states = observe_stable_states(tools)
    assessment = RecoveryAssessment({name: diagnose_service(state) for name, state in states.items()}, states=states)
    clients = probe_clients(deployed.fleet, tools.credentials, tools.ssh)
    result.services, to = output.describe_services(assessment, clients), planned.resolved.courses[0].case.to
    result.clients = {client.service: client.document() for client in clients}
    moved = all(assessment.diagnoses[name].leader == to for name in planned.resolved.services)
    return result.emit(console, 0 if moved else code or AnswerNo.exit_code)
