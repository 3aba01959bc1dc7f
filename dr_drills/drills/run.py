"""Executes a drill from start to finish, and always undoes the faults that it injected.

The order is: check health, measure a baseline, inject faults, recover, confirm that service is stable, undo the faults,
rejoin the lost sites, and count lost writes.
"""

from collections.abc import Callable, Mapping, Sequence
from contextlib import nullcontext
from functools import partial
from typing import Any

from dr_drills.drills.application_watch import DrillApplicationWatch
from dr_drills.drills.baseline import BaselineClient, require_clean_baseline
from dr_drills.drills.environment import RunEnvironment
from dr_drills.drills.gates import describe_active_faults, require_no_findings
from dr_drills.drills.healing import (
    HEAL_ATTEMPTS,
    adopt_unrecorded_faults,
    detect_takeover,
    heal_all_faults,
)
from dr_drills.drills.history import (
    STOP_GATE,
    has_completed_hold_phase,
    has_made_changes,
    list_unhealed_faults,
    may_have_promoted,
    serialize_fault,
    should_skip_recovery,
)
from dr_drills.drills.monitor import list_platform_findings
from dr_drills.drills.phases import RunPhases
from dr_drills.drills.resolution import PlannedFault, ResolvedScenario
from dr_drills.drills.run_approvals import RunApprovals
from dr_drills.drills.run_errors import (
    build_baseline_error,
    build_fault_expired_error,
    build_unhealed_error,
    build_verdict_reason,
)
from dr_drills.drills.scenarios.faults import FAULTS_BY_ID, FaultInjector
from dr_drills.drills.watchdog import DrillStopped, enforce_stop_conditions
from dr_drills.evidence.journal.event import EventKind
from dr_drills.evidence.journal.file import Journal
from dr_drills.evidence.run_log import RunLog
from dr_drills.failover.next_steps import suggest_next_step
from dr_drills.faults.active_fault import ActiveFault
from dr_drills.time_source import TimeSource
from dr_drills.workloads.attempt_log import ATTEMPTS_FILE
from dr_drills.workloads.objects import RESPONSE_TIMEOUT_S
from dr_drills.workloads.waiting import ClientWaiter
from dr_drills.workloads.workload_runner import WorkloadRunner
from govcloud.errors import GovcloudError
from govcloud.interrupts import allow_interrupts
from govcloud.text import Text

APPLICATION_BASELINE_LIMIT_S = 30.0
_STOPPING_TEXT = Text("stopping the drill: undoing its injected faults first", "正在停止演练：先撤除已注入的故障")
_CONTROLLER_DIED_TEXT = Text(
    "the fault's lease was not renewed while the drill was interrupted", "演练中断期间故障未被续期"
)
GetEvidence = Callable[[ActiveFault], Mapping[str, Any]]


class DrillRun(RunPhases):
    """Executes one drill, phase by phase."""

    _applications: DrillApplicationWatch

    def __init__(
        self, resolved: ResolvedScenario, environment: RunEnvironment, journal: Journal, approvals: RunApprovals
    ) -> None:
        super().__init__(resolved, environment, journal, approvals)
        self._applications = DrillApplicationWatch(self._selection, resolved, self._log, self._clock, self._note)
        self._uploads: WorkloadRunner | None = None
        self._supervisor, self._is_cut_short, self._is_rolling_back = environment.supervisor, False, False

    def _run_phases(self) -> None:
        objects, flows = self._workload.objects, self._environment.flows
        adopt_unrecorded_faults(self._log, self._environment.injector, self._resolved.faults)
        is_new = not has_made_changes(self._log.events)
        if is_new:
            self._check_health_gate()
        self._record_approval()
        self._prepare_markers()
        self._uploads = objects.run_uploads() if objects else None
        with (
            flows.sample_lag() if flows else nullcontext(),
            self._uploads or nullcontext(),
            self._applications.run_clients(is_baseline=is_new),
            self._workload.run_clients(self._folder / ATTEMPTS_FILE) as clients,
            self._rolling_back_on_error(),
        ):
            waiter = ClientWaiter(clients, self._clock.monotonic, self._clock.sleep)
            self._run_until_healing(waiter)
            self._heal()
            with enforce_stop_conditions(self._supervisor.list_abort_conditions(clients)):
                if self._resolved.ends_degraded:
                    self._note(suggest_next_step(self._log.events))
                else:
                    self._rejoin(waiter, is_cut_short=self._is_cut_short)
        self._count_losses(objects, flows)

    def _check_health_gate(self) -> None:
        with self._log.phase("gate"):
            faults = describe_active_faults(self._environment.injector)
            findings = self._environment.monitor.list_findings()
            blockers = (*faults, *list_platform_findings(findings))
            self._log.write(EventKind.GATE, "gate", passed=not blockers, remarks=[*faults, *findings])
            require_no_findings(blockers)
            self._supervisor.prepare_faults()

    def _prepare_markers(self) -> None:
        """Create the tables for the test clients' rows. A resumed drill may have no primary yet, so it only warns."""
        try:
            self._workload.prepare()
        except GovcloudError as error:
            if not has_made_changes(self._log.events):
                raise
            self._note(Text(error.say("en"), error.say("zh")))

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
        if is_new:
            self._measure_baseline(waiter)
        with self._environment.monitor.observe_sites(self._decider.sites_to_confirm) as observers:
            if is_new:
                recheck = partial(self._require_clean_baseline, waiter)
                inject_faults(self._log, injector, faults, self._clock, self._supervisor.get_fault_evidence, recheck)
                self._applications.end_baseline()
            decided = not heals_next and self._decide(waiter, observers)
        if not heals_next:
            has_plan_failed = decided and not self._try_plans(self._resolved.courses)
            self._hold(waiter, has_plan_failed=has_plan_failed)

    def _measure_baseline(self, waiter: ClientWaiter) -> None:
        with self._log.phase("baseline"):
            self._require_clean_baseline(waiter)
            self._applications.drop_failing_clients(APPLICATION_BASELINE_LIMIT_S)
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

    def _list_awaited_findings(self) -> list[str]:
        return list_platform_findings(self._environment.monitor.list_findings())

    def _wait_for_applications(self, rejoined_s: float) -> None:
        self._applications.wait_for_instances(self._environment.monitor.list_findings)
        super()._wait_for_applications(rejoined_s)

    def _roll_back(self, error: BaseException, /) -> None:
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

    def _abort(self, error: BaseException, /) -> None:
        stop = error if isinstance(error, DrillStopped) else None
        try:
            self._roll_back(error)
            if stop:
                self._delete_test_data_briefly()
            else:
                self._delete_test_data()
        finally:
            self._errors.append(build_verdict_reason(stop.reason if stop else error))
            # After a stop and a possible promotion, the fences are left to `recover`.
            self._end_run(keeps_fences=stop is not None and may_have_promoted(self._log.events))

    def _write_end(self, verdict: str, reasons: Sequence[Mapping[str, str]]) -> None:
        self._log.write(EventKind.RUN_ENDED, "", verdict=verdict, reasons=[*self._errors, *reasons])


def inject_faults(
    log: RunLog,
    injector: FaultInjector,
    faults: tuple[PlannedFault, ...],
    clock: TimeSource,
    get_evidence: GetEvidence,
    require_baseline: Callable[..., None],
) -> None:
    """Inject each fault at its scheduled time, and undo timed faults. Each action is journaled before it is taken.

    `require_baseline` raises unless all clients are served within a bounded time. It guards only the first fault,
    because later ones are meant to strike a degraded cloud.
    """
    if not faults:
        return
    with log.phase("inject"):
        schedule = sorted(_build_fault_schedule(faults), key=lambda entry: entry[0])
        clock.sleep(schedule[0][0])
        require_baseline()
        began = clock.monotonic() - schedule[0][0]
        for index, (offset_s, fault, is_injection) in enumerate(schedule):
            clock.sleep(max(0.0, began + offset_s - clock.monotonic()))
            if not is_injection:
                _heal_timed_fault(log, injector, fault)
                continue
            facts = {**serialize_fault(fault.key), "meaning": FAULTS_BY_ID[fault.fault].meaning._asdict()}
            intent = log.write(EventKind.FAULT_INTENT, fault.fault, **facts)
            if index == 0:  # Journaling can take seconds under load.
                require_baseline(is_last_check=True)
            injector.inject(*fault.key)
            seconds = round(clock.monotonic() - intent.clock_s, 3)
            log.write(EventKind.FAULT_INJECTED, fault.fault, **facts, seconds=seconds, **get_evidence(fault.key))


def _build_fault_schedule(faults: tuple[PlannedFault, ...]) -> list[tuple[float, PlannedFault, bool]]:
    """Return (seconds from the start, fault, is_injection) for each injection and each timed healing."""
    injections = [(fault.after_s, fault, True) for fault in faults]
    return injections + [(f.after_s + f.lasts_s, f, False) for f in faults if f.lasts_s is not None]


def _heal_timed_fault(log: RunLog, injector: FaultInjector, fault: PlannedFault) -> None:
    facts = serialize_fault(fault.key)
    log.write(EventKind.HEAL_INTENT, fault.fault, **facts, meaning=FAULTS_BY_ID[fault.fault].healing._asdict())
    injector.heal(*fault.key)
    log.write(EventKind.HEALED, fault.fault, **facts, ok=True)
