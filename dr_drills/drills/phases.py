"""The phases that drills and recoveries share. They run plans with one executor and write to one journal.

`dr_drills/drills/run.py` and `dr_drills/recovery/run.py` each put them in their own order.
"""

from abc import ABC, abstractmethod
from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager

from dr_drills.drills.application_selection import select_no_applications
from dr_drills.drills.application_watch import ApplicationWatch
from dr_drills.drills.decisions import FailoverDecider
from dr_drills.drills.environment import RunEnvironment
from dr_drills.drills.flow_watch import FlowWatch
from dr_drills.drills.healing import (
    detect_takeover,
    lift_fences,
)
from dr_drills.drills.history import (
    find_first_action_s,
    find_outage_start_s,
    has_made_changes,
    has_run_ended,
    list_open_fences,
    may_have_promoted,
)
from dr_drills.drills.leftovers import delete_rows_and_objects
from dr_drills.drills.monitor import SiteObservers, compute_check_interval
from dr_drills.drills.resolution import ResolvedScenario
from dr_drills.drills.run_approvals import RunApprovals
from dr_drills.drills.run_errors import (
    build_rejoin_error,
    build_verdict_reason,
)
from dr_drills.drills.watchdog import DrillStopped
from dr_drills.evidence.journal.event import Event, EventKind
from dr_drills.evidence.journal.file import Journal
from dr_drills.evidence.run_log import RunLog
from dr_drills.failover.executor import PlanExecutor, PlanRequest
from dr_drills.failover.next_steps import suggest_next_step
from dr_drills.workloads.attempt_log import ATTEMPTS_FILE
from dr_drills.workloads.measure import MeasurementInput
from dr_drills.workloads.objects import ObjectWorkload
from dr_drills.workloads.waiting import ClientWaiter
from govcloud.errors import GovcloudError
from govcloud.interrupts import act_or_undo, allow_interrupts
from govcloud.parallel import call_parallel
from govcloud.text import Text
from topology.planning.cluster_state import ClusterSide, Tristate
from topology.planning.steps import PlanKind

HOLD_LIMIT_S, REJOIN_LIMIT_S = 180.0, 300.0
HANDOVER_CLEANUP_S = 5.0


class RunPhases(ABC):
    """One drill or recovery in progress. Its journal must already contain the `run-began` event."""

    _applications: ApplicationWatch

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
        self._selection = environment.applications or select_no_applications(journal.folder)
        self._errors: list[Mapping[str, str]] = []
        self._rejoin_s: float | None = None
        self._markers_before: frozenset[str] | None = None
        self._markers_read_s = 0.0

    def run(self) -> str:
        """Execute the remaining phases and return the verdict. The run is ended in its journal even on failure.

        After cleaning up, re-raises what stopped the run: GateRefused, OutsideFailed, OutcomeUnknown or
        KeyboardInterrupt. The first signal stops the run; later signals do not interrupt the cleanup.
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

    @abstractmethod
    def _run_phases(self) -> None:
        """Execute the phases that the journal does not show as done."""

    @abstractmethod
    def _roll_back(self, error: BaseException, /) -> None:
        """Close the open phase after an error or an interrupt, and undo what must not outlast it. Idempotent."""

    @abstractmethod
    def _abort(self, error: BaseException, /) -> None:
        """Roll back and delete the test data, then record the error and end the run."""

    @abstractmethod
    def _write_end(self, verdict: str, reasons: Sequence[Mapping[str, str]]) -> None:
        """Write the `run-ended` event."""

    @abstractmethod
    def _list_awaited_findings(self) -> list[str]:
        """Return the `govcloud status` findings that must clear before the lost sites count as rejoined."""

    @contextmanager
    def _rolling_back_on_error(self) -> Iterator[None]:
        """Roll back inside the test clients' block, because stopping the clients can take seconds."""
        try:
            yield
        except BaseException as error:
            with allow_interrupts(0):
                self._roll_back(error)
            raise

    def _record_approval(self) -> None:
        """Record the second person's approval in the journal, once."""
        approval = self._approvals.approval
        recorded = {e.data.get("statement") for e in self._log.events if e.kind == EventKind.APPROVAL}
        if approval and self._approvals.allows_data_loss_steps and approval.approval.statement not in recorded:
            self._log.write(EventKind.APPROVAL, "second-person", **approval.document(), allow_data_loss=True)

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

    def _try_plans(self, requests: Sequence[PlanRequest], only_phase: str = "") -> bool:
        """Execute plans and return whether they completed. After a failure the run continues but cannot pass."""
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

    def _hold(self, waiter: ClientWaiter, *, has_plan_failed: bool) -> None:
        """Confirm that the service is stable, and read the test rows before the lost sites return."""
        with self._log.phase("hold"):
            began_s, is_served = self._clock.monotonic(), False
            if has_plan_failed:
                self._note(Text("the recovery plan failed; undoing any faults", "计划未能完成；正在撤除故障"))
            elif self._resolved.scenario.expect.outage == "healed":
                self._clock.sleep(self._resolved.hold_s)
            elif not waiter.wait_until_healthy(self._resolved.hold_s, max(HOLD_LIMIT_S, self._resolved.rto_s)):
                self._note(Text("the service did not recover; undoing any faults", "服务没有恢复；正在撤除故障"))
            else:
                is_served = True
            self._markers_read_s, self._markers_before = self._clock.monotonic(), self._read_markers()
            if is_served:
                self._applications.wait_for_recovery(began_s)
            self._applications.count_before_rejoin(self._markers_read_s)

    def _rejoin(self, waiter: ClientWaiter, *, is_cut_short: bool = False) -> None:
        """Run the plans that bring the lost sites back, and wait until the cloud is healthy and stable."""
        began = self._clock.monotonic()
        plans = choose_rejoin_plans(self._log, self._resolved, self._environment, is_cut_short=is_cut_short)
        with self._log.phase("rejoin"):
            self._try_plans(plans, only_phase="rejoin")
            self._wait_for_rejoin(began)
            self._rejoin_s = round(self._clock.monotonic() - began, 3)
            if waiter.wait_until_healthy(self._resolved.hold_s, REJOIN_LIMIT_S):
                self._wait_for_applications(began + self._rejoin_s)
                waiter.wait_until_healthy(0.0, REJOIN_LIMIT_S)  # Another interruption may have begun meanwhile.

    def _wait_for_rejoin(self, began_s: float) -> None:
        """Return once the cloud is healthy. Raises if no copy of a database has advanced for REJOIN_LIMIT_S."""
        clock = self._clock
        watches, advanced_s = self._environment.driver.watch_services(), clock.monotonic()
        while findings := self._list_awaited_findings():
            if [watch for watch in watches if watch.has_advanced()]:
                advanced_s = clock.monotonic()
            if clock.monotonic() - advanced_s > REJOIN_LIMIT_S:
                raise build_rejoin_error(findings, REJOIN_LIMIT_S, suggest_next_step(self._log.events))
            clock.sleep(compute_check_interval(clock.monotonic() - began_s))

    def _wait_for_applications(self, rejoined_s: float) -> None:
        self._applications.wait_after_rejoin(rejoined_s)

    def _count_losses(self, objects: ObjectWorkload | None = None, flows: FlowWatch | None = None) -> None:
        """Measure outages and lost writes, record them in the journal, and delete the test data."""
        with self._log.phase("count"):
            inputs = MeasurementInput(
                markers_after=self._read_markers(),
                attempt_log=self._folder / ATTEMPTS_FILE,
                begun_s=find_first_action_s(self._log.events),
                fault_s=find_outage_start_s(self._log.events),
                hold_s=self._resolved.hold_s,
                markers_before=self._markers_before,
                before_s=self._markers_read_s,
                rejoin_s=self._rejoin_s,
            )
            measured = dict(self._workload.measure(inputs))
            measured |= objects.measure() if objects else {}
            measured |= self._applications.measure(measured["outages"])
            measured |= flows.measure() if flows else {}
            self._log.write(EventKind.MEASURED, "count", **measured)
            # This can take minutes. A run that resumes meanwhile counts the rows again, so they are deleted last.
            self._applications.delete_test_records(is_abort=False)
            delete_rows_and_objects(self._workload, self._folder, self._note)

    def _read_markers(self) -> frozenset[str] | None:
        try:
            return self._workload.read_markers()
        except GovcloudError as error:
            en, zh = error.say("en"), error.say("zh")
            self._note(Text(f"cannot read the test rows to count lost writes: {en}", f"无法读取测试标记：{zh}"))
            return None

    def _delete_test_data(self) -> None:
        if has_made_changes(self._log.events) or (self._folder / ATTEMPTS_FILE).exists():
            delete_rows_and_objects(self._workload, self._folder, self._note)
        self._applications.delete_test_records(is_abort=True)

    def _delete_test_data_briefly(self) -> None:
        """Give up after a few seconds, because `recover` may be waiting for the lock. `drill clean` does the rest."""
        call_parallel({"delete": self._delete_test_data}, HANDOVER_CLEANUP_S)

    def _end_run(self, *, keeps_fences: bool = False) -> str:
        # A plan that ends degraded needs the lost sites to stay fenced.
        if (self._errors or not self._resolved.ends_degraded) and not keeps_fences:
            lift_fences(self._log, self._environment.out_of_band)
        verdict, reasons = self._workload.compute_verdict(self._log.events)
        if self._errors and verdict == "pass":
            verdict = "unknown"
        self._write_end(verdict, reasons)
        return verdict


def choose_rejoin_plans(
    log: RunLog, resolved: ResolvedScenario, environment: RunEnvironment, *, is_cut_short: bool
) -> Sequence[PlanRequest]:
    """Return the plans to run after the faults are undone.

    These plans assume a failover. A drill that ended early runs them only if a site is still fenced.
    """
    if not is_cut_short:
        return () if _has_skipped_dr_failover(log.events, resolved, environment) else resolved.afterwards
    if not may_have_promoted(log.events):
        lift_fences(log, environment.out_of_band)
    return resolved.afterwards if list_open_fences(log.events) else ()


def _has_skipped_dr_failover(events: Sequence[Event], resolved: ResolvedScenario, environment: RunEnvironment) -> bool:
    """Return whether the drill was interrupted between its faults and never promoted the DR site as planned.

    A failback would then be blocked if the first fault has moved the primary to the other active site. The DR site is
    also a standby in the middle of a failback, which must continue. An incomplete journal may not show that failback,
    but the cloud's state does.
    """
    return (
        any(request.kind is PlanKind.CITY_FAILOVER for request in resolved.courses)
        and not any(event.kind == EventKind.STEP_INTENT for event in events)
        and not detect_takeover(events, environment.driver, resolved.lost_sites, environment.clock)
        and not any(
            state.route is ClusterSide.DR or state.following(ClusterSide.CITY) is Tristate.YES
            for state in environment.driver.observe_services().values()
        )
    )
