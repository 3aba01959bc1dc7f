"""Executes a drill from start to finish, and always undoes the faults that it injected.

The order is: check health, measure a baseline, inject faults, recover, confirm that service is stable, undo the faults,
rejoin the lost sites, and count lost writes.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from contextlib import nullcontext
from functools import partial

from dr_drills.drills.application_selection import select_no_applications
from dr_drills.drills.application_watch import ApplicationWatch
from dr_drills.drills.baseline import BaselineClient, require_clean_baseline
from dr_drills.drills.decisions import FailoverDecider
from dr_drills.drills.environment import RunEnvironment
from dr_drills.drills.gates import describe_active_faults, require_no_findings
from dr_drills.drills.healing import (
    HEAL_ATTEMPTS,
    adopt_unrecorded_faults,
    detect_takeover,
    heal_all_faults,
    lift_fences,
)
from dr_drills.drills.history import (
    STOP_GATE,
    has_completed_hold_phase,
    has_made_changes,
    has_run_ended,
    list_unhealed_faults,
    may_have_promoted,
    should_skip_recovery,
)
from dr_drills.drills.injection import inject_faults
from dr_drills.drills.loss_count import LossCounter
from dr_drills.drills.monitor import SiteObservers, list_platform_findings
from dr_drills.drills.rejoin import REJOIN_LIMIT_S, choose_rejoin_plans, wait_for_rejoin
from dr_drills.drills.resolution import ResolvedScenario
from dr_drills.drills.run_approvals import RunApprovals
from dr_drills.drills.run_errors import (
    build_baseline_error,
    build_fault_expired_error,
    build_unhealed_error,
    build_verdict_reason,
)
from dr_drills.drills.watchdog import DrillStopped, enforce_stop_conditions
from dr_drills.evidence.journal.event import EventKind
from dr_drills.evidence.journal.file import Journal
from dr_drills.evidence.run_log import RunLog
from dr_drills.failover.executor import PlanExecutor, PlanRequest
from dr_drills.failover.next_steps import suggest_next_step
from dr_drills.faults.active_fault import ActiveFault
from dr_drills.incidents.run_hooks import IncidentHooks
from dr_drills.workloads.attempt_log import ATTEMPTS_FILE
from dr_drills.workloads.objects import RESPONSE_TIMEOUT_S
from dr_drills.workloads.waiting import ClientWaiter, list_cut_off_clients
from dr_drills.workloads.workload_runner import WorkloadRunner
from govcloud.errors import GovcloudError
from govcloud.interrupts import act_or_undo, allow_interrupts
from govcloud.parallel import call_parallel
from govcloud.text import Text

RECOVERY_BASELINE_S = 5.0
HOLD_LIMIT_S = 180.0
HANDOVER_CLEANUP_S = 5.0


class RunController:
    """Executes one drill or recovery, phase by phase. Its journal must already contain the `run-began` event."""

    def __init__(
        self, resolved: ResolvedScenario, environment: RunEnvironment, journal: Journal, approvals: RunApprovals
    ) -> None:
        self._resolved, self._environment = resolved, environment
        self._approvals, self._folder = approvals, journal.folder
        self._workload, self._clock, self._note = environment.workload, environment.clock, environment.listener.note
        self._log = RunLog(journal, environment.listener.on_event, self._clock.monotonic)
        self._executor = PlanExecutor(
            self._log, environment.driver, self._clock, approved=approvals.allows_data_loss_steps
        )
        self._decider = FailoverDecider(resolved, self._log, self._clock, approvals.operator)
        self._errors: list[Mapping[str, str]] = []
        self._rejoin_s: float | None = None
        self._is_stranded = False
        self._uploads: WorkloadRunner | None = None
        self._supervisor, self._is_cut_short, self._is_rolling_back = environment.supervisor, False, False
        applications = environment.applications or select_no_applications(journal.folder)
        self._applications = ApplicationWatch(applications, resolved, self._log, self._clock, self._note)
        self._counter = LossCounter(resolved, environment, self._log, self._applications, journal.folder)
        self._incident = IncidentHooks(self._log, environment.host_records, journal.folder)

    def run(self) -> str:
        """Execute the remaining phases and return the verdict. Heals the faults and ends the run even on failure.

        After healing, re-raises what stopped the run: GateRefused, OutsideFailed, OutcomeUnknown or KeyboardInterrupt.
        The first signal stops the run; later signals do not interrupt healing.
        """
        if has_run_ended(self._log.events):
            ended = self._log.events[-1].data
            return str(ended.get("plan_verdict", ended.get("verdict", "unknown")))
        with allow_interrupts(0):
            try:
                act_or_undo(self._run_phases, self._abort)
            except DrillStopped as stop:
                raise stop.reason from None
            return self._end_run()

    def _run_phases(self) -> None:
        adopt_unrecorded_faults(self._log, self._environment.injector, self._resolved.faults)
        if not has_made_changes(self._log.events):
            if self._incident.is_incident:  # `recover` has just diagnosed the cloud, so it needs no health gate.
                self._incident.record_commits()
            else:
                self._check_health_gate()
        self._record_approval()
        if not self._incident.began_in_outage:
            self._prepare_markers()
        self._uploads = self._counter.objects.run_uploads() if self._counter.objects else None
        uploads, attempt_log = self._uploads or nullcontext(), self._folder / ATTEMPTS_FILE
        lag = self._counter.flows.sample_lag() if self._counter.flows else nullcontext()
        with lag, uploads, self._applications.run_clients(), self._workload.run_clients(attempt_log) as clients:
            self._run_observed_phases(
                ClientWaiter(clients, self._clock.monotonic, self._clock.sleep, not self._resolved.scenario.is_recovery)
            )
        if self._is_stranded:
            call_parallel({"delete": self._delete_test_data}, HANDOVER_CLEANUP_S)
            return
        if not self._resolved.ends_degraded:
            self._incident.record_saved_copies()
        self._counter.count_losses(self._rejoin_s)

    def _prepare_markers(self) -> None:
        """Create the tables for the marker rows that test clients write.

        A resumed drill or a real recovery may have no primary yet, so in those cases an error is only a warning.
        """
        try:
            self._workload.prepare()
        except GovcloudError as error:
            if not has_made_changes(self._log.events) and not self._resolved.scenario.is_recovery:
                raise
            if not self._incident.is_incident:  # Its report says whether a write was acknowledged.
                self._note(Text(error.say("en"), error.say("zh")))

    def _run_observed_phases(self, waiter: ClientWaiter) -> None:
        try:
            self._run_until_healing(waiter)
            self._heal()
            with enforce_stop_conditions(self._supervisor.list_abort_conditions(waiter.clients)):
                self._rejoin(waiter)
        except BaseException as error:
            with allow_interrupts(0):  # Stopping the clients can take seconds, and healing must not wait for that.
                self._roll_back(error)
            raise

    def _run_until_healing(self, waiter: ClientWaiter) -> None:
        """Run the phases from `baseline` through `hold`, unless a stop condition ends them early."""
        if self._supervisor.faults_expire and has_made_changes(self._log.events):
            if list_unhealed_faults(self._log.events):
                self._cut_short(build_fault_expired_error(_CONTROLLER_DIED_TEXT))
            self._is_cut_short = self._is_cut_short or not has_completed_hold_phase(self._log.events)
            return
        early_ends = self._supervisor.list_early_end_conditions()
        try:
            # A nested allowance, so that the run can still be interrupted once after an early end.
            with (
                allow_interrupts(1),
                enforce_stop_conditions(self._supervisor.list_abort_conditions(waiter.clients), early_ends),
            ):
                self._run_fault_phases(waiter)
        except DrillStopped as stop:
            if stop.is_emergency or not has_made_changes(self._log.events):
                raise
            self._cut_short(stop.reason)
            return
        if reason := next(filter(None, (condition() for condition in early_ends)), None):
            self._cut_short(reason)

    def _cut_short(self, reason: GovcloudError) -> None:
        self._is_cut_short = True
        self._log.end_phase("unknown")
        self._record_stop(reason)
        self._errors.append(build_verdict_reason(reason))

    def _record_stop(self, reason: GovcloudError) -> None:
        self._log.write(EventKind.GATE, STOP_GATE, passed=False, code=reason.code, reason=reason.what._asdict())

    def _run_fault_phases(self, waiter: ClientWaiter) -> None:
        events, injector, faults = self._log.events, self._environment.injector, self._resolved.faults
        is_new = not has_made_changes(events)
        active = set() if is_new else injector.in_force()
        heals_next = should_skip_recovery(events, all_faults_active=all(fault.key in active for fault in faults))
        if is_new and not self._incident.began_in_outage:
            self._measure_baseline(waiter)
        with self._environment.monitor.observe_sites(self._decider.sites_to_confirm) as observers:
            if is_new:
                recheck = partial(self._require_clean_baseline, waiter)
                inject_faults(self._log, injector, faults, self._clock, self._supervisor.get_fault_evidence, recheck)
                self._applications.end_baseline()
            decided = not heals_next and self._decide(waiter, observers)
        if not heals_next:
            self._recover(waiter, decided=decided)

    def _check_health_gate(self) -> None:
        with self._log.phase("gate"):
            faults, findings = (
                describe_active_faults(self._environment.injector),
                self._environment.monitor.list_findings(),
            )
            blockers = () if self._resolved.scenario.is_recovery else (*faults, *list_platform_findings(findings))
            self._log.write(EventKind.GATE, "gate", passed=not blockers, remarks=[*faults, *findings])
            require_no_findings(blockers)
            self._supervisor.prepare_faults()

    def _record_approval(self) -> None:
        """Record the second person's approval in the journal, once."""
        approval = self._approvals.approval
        recorded = {e.data.get("statement") for e in self._log.events if e.kind == EventKind.APPROVAL}
        if approval and self._approvals.allows_data_loss_steps and approval.approval.statement not in recorded:
            self._log.write(EventKind.APPROVAL, "second-person", **approval.document(), allow_data_loss=True)

    def _measure_baseline(self, waiter: ClientWaiter) -> None:
        with self._log.phase("baseline"):
            if self._resolved.scenario.is_recovery:
                served = waiter.wait_until_healthy(RECOVERY_BASELINE_S, RECOVERY_BASELINE_S)
                if served or not list_cut_off_clients(waiter.clients, self._clock.monotonic()):
                    self._applications.drop_failing_clients()
                return
            self._require_clean_baseline(waiter)
            self._applications.drop_failing_clients()
            if self._supervisor.faults_expire:  # The baseline can take a minute, so the gate's result is old.
                found = self._environment.monitor.list_findings()
                require_no_findings([*list_platform_findings(found), *self._applications.list_blocking_findings(found)])
            self._require_clean_baseline(waiter)

    def _require_clean_baseline(self, waiter: ClientWaiter, *, is_last_check: bool = False) -> None:
        clients = [BaselineClient(name, partial(waiter.clients.attempts, name)) for name in waiter.clients.rates()]
        if not clients:
            raise build_baseline_error(self._folder, {})
        if uploads := self._uploads:
            clients += [
                BaselineClient.from_runner(uploads, name, RESPONSE_TIMEOUT_S, is_application=False)
                for name in uploads.rates()
            ]
        clients += self._applications.list_required_clients()
        require_clean_baseline(clients, self._clock, self._folder, is_last_check=is_last_check)

    def _decide(self, waiter: ClientWaiter, observers: SiteObservers) -> bool:
        """Wait for the failover decision and return whether the recovery plans may start."""
        try:
            self._decider.decide(waiter, observers)
        except GovcloudError as error:
            self._record_error(error)
            return False
        return True

    def _record_error(self, error: GovcloudError) -> None:
        self._errors.append(build_verdict_reason(error))
        self._note(Text(error.say("en"), error.say("zh")))

    def _recover(self, waiter: ClientWaiter, *, decided: bool) -> None:
        stuck = decided and not self._try_plans(self._resolved.courses)
        if self._resolved.scenario.is_recovery:
            # Without a primary, every use of the test rows waits for a timeout while `recover` needs the lock.
            self._is_stranded = stuck and bool(list_cut_off_clients(waiter.clients, self._clock.monotonic()))
            if self._is_stranded:
                return
            self._prepare_markers()
        with self._log.phase("hold"):
            began_s, is_served = self._clock.monotonic(), False
            if stuck:
                self._note(Text("the recovery plan failed; undoing any faults", "计划未能完成；正在撤除故障"))
            elif self._resolved.scenario.expect.outage == "healed":
                self._clock.sleep(self._resolved.hold_s)
            elif not waiter.wait_until_healthy(self._resolved.hold_s, max(HOLD_LIMIT_S, self._resolved.rto_s)):
                self._note(Text("the service did not recover; undoing any faults", "服务没有恢复；正在撤除故障"))
            else:
                is_served = True
            read_s = self._counter.read_before_rejoin()
            if is_served:
                self._applications.wait_for_recovery(began_s)
            self._applications.count_before_rejoin(read_s)

    def _try_plans(self, requests: Sequence[PlanRequest], only_phase: str = "") -> bool:
        """Execute plans and return whether they completed. After a failure the drill continues but cannot pass."""
        try:
            self._executor.execute_plans(requests, self._resolved.services, only_phase)
        except GovcloudError as error:
            self._record_error(error)
            if not only_phase:
                self._log.end_phase("unknown")
            return False
        if not only_phase:
            self._log.end_phase()
        return True

    def _heal(self) -> None:
        with self._log.phase("heal"):
            self._supervisor.end_faults()
            remaining = self._heal_all()
            if remaining:
                raise build_unhealed_error(remaining)

    def _heal_all(self, attempts: int = HEAL_ATTEMPTS) -> tuple[ActiveFault, ...]:
        environment, lost = self._environment, self._resolved.lost_sites
        stopped = lost if detect_takeover(self._log.events, environment.driver, lost, self._clock) else ()
        return heal_all_faults(
            self._log, environment.injector, environment.out_of_band, stopped, self._clock.sleep, attempts=attempts
        )

    def _rejoin(self, waiter: ClientWaiter) -> None:
        if self._resolved.ends_degraded:
            if not self._incident.is_incident:  # `recover` is still running, and says itself what comes next.
                self._note(suggest_next_step(self._log.events))
            return
        if self._errors and self._resolved.scenario.is_recovery:  # The plan failed, so waiting would change nothing.
            return
        began = self._clock.monotonic()
        plans = choose_rejoin_plans(self._log, self._resolved, self._environment, is_cut_short=self._is_cut_short)
        with self._log.phase("rejoin"):
            self._try_plans(plans, only_phase="rejoin")
            wait_for_rejoin(self._log, self._resolved, self._environment, began)
            self._rejoin_s = round(self._clock.monotonic() - began, 3)
            if waiter.wait_until_healthy(self._resolved.hold_s, REJOIN_LIMIT_S):
                self._applications.wait_after_rejoin(began + self._rejoin_s, self._environment.monitor.list_findings)
                waiter.wait_until_healthy(0.0, REJOIN_LIMIT_S)  # Another interruption may have begun meanwhile.

    def _roll_back(self, error: BaseException) -> None:
        """Undo the injected faults after an error, an interrupt or a stop condition. Later calls do nothing."""
        if self._is_rolling_back:
            return
        self._is_rolling_back = True
        self._supervisor.end_faults()
        self._log.start_rollback()
        self._log.end_phase("unknown")
        if isinstance(error, DrillStopped):
            self._record_stop(error.reason)
        if list_unhealed_faults(self._log.events):
            self._note(_STOPPING_TEXT)
            with self._log.phase("heal"):  # Faults that expire need no retries, for which `recover` would wait.
                self._heal_all(1 if self._supervisor.faults_expire else HEAL_ATTEMPTS)

    def _abort(self, error: BaseException) -> None:
        """Undo the injected faults and delete the test data, then record the error and end the drill."""
        stop = error if isinstance(error, DrillStopped) else None
        try:
            self._roll_back(error)
            if stop or self._resolved.scenario.is_recovery:  # `recover` may need the lock: `drill clean` does the rest.
                call_parallel({"delete": self._delete_test_data}, HANDOVER_CLEANUP_S)
            else:
                self._delete_test_data()
        finally:
            self._errors.append(build_verdict_reason(stop.reason if stop else error))
            self._end_run(is_stopped=stop is not None)

    def _delete_test_data(self) -> None:
        if has_made_changes(self._log.events) or (self._folder / ATTEMPTS_FILE).exists():
            self._counter.delete_test_data()
        self._applications.delete_test_records(is_abort=True)

    def _end_run(self, *, is_stopped: bool = False) -> str:
        is_left_to_recover = is_stopped and may_have_promoted(self._log.events)
        # A plan that ends degraded needs the lost sites to stay fenced.
        if (self._errors or not self._resolved.ends_degraded) and not is_left_to_recover:
            lift_fences(self._log, self._environment.out_of_band)
        verdict, reasons = self._workload.compute_verdict(self._log.events)
        if self._errors and verdict == "pass":
            verdict = "unknown"
        self._incident.end_run(verdict, reasons, self._errors)
        return verdict


_STOPPING_TEXT = Text("stopping the drill: undoing its injected faults first", "正在停止演练：先撤除已注入的故障")
_CONTROLLER_DIED_TEXT = Text(
    "the fault's lease was not renewed while the drill was interrupted", "演练中断期间故障未被续期"
)
