"""Executes a drill from start to finish, and always undoes the faults that it injected.

The order is: check health, measure a baseline, inject faults, recover, confirm that service is stable, undo the faults,
rejoin the lost sites, and count lost writes.
"""

from __future__ import annotations

import re
from collections.abc import Mapping, Sequence
from contextlib import nullcontext, suppress
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from dr_drills.drills.application_selection import select_no_applications
from dr_drills.drills.application_watch import ApplicationWatch
from dr_drills.drills.cloud import CloudConnection
from dr_drills.drills.decisions import FailoverDecider
from dr_drills.drills.environment import EventCallback, NoteCallback, RunEnvironment, RunListener, build_run_environment
from dr_drills.drills.gates import describe_active_faults, require_no_findings
from dr_drills.drills.healing import adopt_unrecorded_faults, heal_all_faults, lift_fences
from dr_drills.drills.history import (
    find_first_action_s,
    find_outage_start_s,
    has_made_changes,
    has_run_ended,
    list_unhealed_faults,
    may_have_taken_over,
    may_survivor_be_primary,
    should_skip_recovery,
)
from dr_drills.drills.injection import inject_faults
from dr_drills.drills.monitor import SiteObservers, list_platform_findings
from dr_drills.drills.publish import publish_metrics
from dr_drills.drills.resolution import ResolvedScenario
from dr_drills.drills.run_approvals import RunApprovals
from dr_drills.drills.run_errors import (
    build_baseline_error,
    build_rejoin_error,
    build_unhealed_error,
    build_verdict_reason,
)
from dr_drills.drills.scenarios.faults import ActiveFault
from dr_drills.evidence.journal.etcd_client import build_etcd_clients
from dr_drills.evidence.journal.event import EventKind
from dr_drills.evidence.journal.failover_agents import permit_agents
from dr_drills.evidence.journal.file import Journal
from dr_drills.evidence.report.files import REPORT_HTML, write_report
from dr_drills.evidence.run_log import RunLog
from dr_drills.failover.executor import PlanExecutor, PlanRequest
from dr_drills.failover.next_steps import suggest_next_step
from dr_drills.workloads.attempt_log import ATTEMPTS_FILE
from dr_drills.workloads.measure import MeasurementInput
from dr_drills.workloads.waiting import ClientWaiter, list_cut_off_clients
from govcloud.errors import GovcloudError
from govcloud.interrupts import act_or_undo, allow_interrupts
from govcloud.text import Text

BASELINE_S = 5.0
BASELINE_LIMIT_S = 30.0
HOLD_LIMIT_S = 180.0
REJOIN_LIMIT_S = 300.0
POLL_INTERVAL_S = 1.0
NON_DATABASE_FINDING = re.compile(r"S(?!0[1-5] )\d+ ")
"""Matches the findings of all status rules except those on the roles and replication of database servers."""


@dataclass(frozen=True)
class DrillResult:
    """The result of a finished drill: its verdict and reasons, its directory, and its report as JSON and HTML."""

    verdict: str
    reasons: Sequence[Mapping[str, str]]
    folder: Path
    report: Mapping[str, Any]
    page: Path


@dataclass(frozen=True)
class ActiveRun:
    """A drill or recovery that is ready to execute. It holds the cloud's drill lock and defers signals to its end."""

    connection: CloudConnection
    resolved: ResolvedScenario
    journal: Journal
    approvals: RunApprovals

    def execute(self, on_event: EventCallback, note: NoteCallback) -> DrillResult:
        """Execute the rest of the drill. The report is written even if the run fails or is interrupted."""
        journal, page = self.journal, self.journal.folder / REPORT_HTML
        try:
            if self.resolved.scenario.recovery.by == "agent":
                permit_agents(build_etcd_clients(self.connection.fleet, self.connection.credentials)[0])
            listener = RunListener(on_event, note)
            environment = build_run_environment(self.connection, journal.folder.name, self.resolved.services, listener)
            verdict = RunController(self.resolved, environment, journal, self.approvals).run()
        except BaseException:
            with suppress(GovcloudError, OSError):  # If the disk is full, `report show` can regenerate the report.
                write_report(journal.folder, journal.flush())
                note(Text(f"report: {page}", f"报告：{page}"))
            raise
        reasons = tuple(journal.events[-1].data.get("reasons", ()))
        return DrillResult(verdict, reasons, journal.folder, write_report(journal.folder, journal.flush()), page)

    def publish_results(self, note: NoteCallback) -> None:
        """Publish the results of the cloud's drills to its monitoring hosts."""
        if hosts := self.connection.hosts:
            publish_metrics(
                self.connection.state_directory,
                hosts,
                (host.name for host in self.connection.fleet.of_kind("monitoring")),
                note,
            )


class RunController:
    """Executes one drill or recovery, phase by phase. Its journal must already contain the `run-began` event."""

    def __init__(
        self, resolved: ResolvedScenario, environment: RunEnvironment, journal: Journal, approvals: RunApprovals
    ) -> None:
        self._resolved, self._environment, self._approvals, self._folder = (
            resolved,
            environment,
            approvals,
            journal.folder,
        )
        self._workload, self._clock, self._note = environment.workload, environment.clock, environment.listener.note
        self._log = RunLog(journal, environment.listener.on_event, self._clock.monotonic)
        self._executor = PlanExecutor(
            self._log, environment.driver, self._clock, approved=approvals.allows_data_loss_steps
        )
        self._decider = FailoverDecider(resolved, self._log, self._clock, approvals.operator)
        self._markers_before: frozenset[str] | None = None
        self._markers_read_s = 0.0
        self._errors: list[Mapping[str, str]] = []
        self._rejoin_s: float | None = None
        # A real recovery skips the test uploads.
        self._objects = None if resolved.scenario.is_recovery else self._workload.objects
        applications = environment.applications or select_no_applications(journal.folder)
        self._applications = ApplicationWatch(applications, resolved, self._log, self._clock, self._note)

    def run(self) -> str:
        """Execute the remaining phases and return the verdict. Heals the faults and ends the run even on failure.

        After healing, re-raises what stopped the run: GateRefused, OutsideFailed, OutcomeUnknown or KeyboardInterrupt.
        The first signal stops the run; later signals do not interrupt healing.
        """
        if has_run_ended(self._log.events):
            return str(self._log.events[-1].data.get("verdict", "unknown"))
        with allow_interrupts(0):
            act_or_undo(self._run_phases, self._abort)
            return self._end_run()

    def _run_phases(self) -> None:
        adopt_unrecorded_faults(self._log, self._environment.injector, self._resolved.faults)
        if not has_made_changes(self._log.events):
            self._check_health_gate()
        self._record_approval()
        self._prepare_markers()
        uploads = self._objects.run_uploads() if self._objects else nullcontext()
        attempt_log = self._folder / ATTEMPTS_FILE
        with uploads, self._applications.run_clients(), self._workload.run_clients(attempt_log) as clients:
            self._run_observed_phases(
                ClientWaiter(clients, self._clock.monotonic, self._clock.sleep, not self._resolved.scenario.is_recovery)
            )
        self._count_losses()

    def _prepare_markers(self) -> None:
        """Create the tables for the marker rows that test clients write.

        A resumed drill or a real recovery may have no primary yet, so in those cases an error is only a warning.
        """
        try:
            self._workload.prepare()
        except GovcloudError as error:
            if not has_made_changes(self._log.events) and not self._resolved.scenario.is_recovery:
                raise
            self._note(Text(error.say("en"), error.say("zh")))

    def _run_observed_phases(self, waiter: ClientWaiter) -> None:
        events = self._log.events
        active = self._environment.injector.in_force()
        all_faults_active = all(fault.key in active for fault in self._resolved.faults)
        heals_next = should_skip_recovery(events, all_faults_active=all_faults_active)
        if not has_made_changes(events):
            self._measure_baseline(waiter)
        with self._environment.monitor.observe_sites(self._decider.sites_to_confirm) as observers:
            if not has_made_changes(events):
                inject_faults(self._log, self._environment.injector, self._resolved.faults, self._clock)
            decided = not heals_next and self._decide(waiter, observers)
        if not heals_next:
            self._recover(waiter, decided=decided)
        self._heal()
        self._rejoin(waiter)

    def _check_health_gate(self) -> None:
        with self._log.phase("gate"):
            faults, findings = (
                describe_active_faults(self._environment.injector),
                self._environment.monitor.list_findings(),
            )
            blockers = () if self._resolved.scenario.is_recovery else (*faults, *list_platform_findings(findings))
            self._log.write(EventKind.GATE, "gate", passed=not blockers, remarks=[*faults, *findings])
            require_no_findings(blockers)

    def _record_approval(self) -> None:
        """Record the second person's approval in the journal, once."""
        approval = self._approvals.approval
        recorded = {e.data.get("statement") for e in self._log.events if e.kind == EventKind.APPROVAL}
        if approval and self._approvals.allows_data_loss_steps and approval.approval.statement not in recorded:
            self._log.write(EventKind.APPROVAL, "second-person", **approval.document(), allow_data_loss=True)

    def _measure_baseline(self, waiter: ClientWaiter) -> None:
        with self._log.phase("baseline"):
            is_recovery = self._resolved.scenario.is_recovery
            served = waiter.wait_until_healthy(BASELINE_S, BASELINE_S if is_recovery else BASELINE_LIMIT_S)
            if not served and not is_recovery:
                raise build_baseline_error(self._folder / ATTEMPTS_FILE)
            if served or not list_cut_off_clients(waiter.clients, self._clock.monotonic()):
                self._applications.check_baseline()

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
            self._markers_read_s, self._markers_before = self._clock.monotonic(), self._read_markers()
            if is_served:
                self._applications.wait_for_recovery(began_s)
            self._applications.count_before_rejoin(self._markers_read_s)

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
            remaining = self._heal_all()
            if remaining:
                raise build_unhealed_error(remaining)

    def _heal_all(self) -> tuple[ActiveFault, ...]:
        environment, lost = self._environment, self._resolved.lost_sites
        taken_over = may_have_taken_over(
            self._log.events, lambda: may_survivor_be_primary(environment.driver.observe_services().values(), lost)
        )
        return heal_all_faults(
            self._log, environment.injector, environment.out_of_band, lost if taken_over else (), self._clock.sleep
        )

    def _rejoin(self, waiter: ClientWaiter) -> None:
        if self._resolved.ends_degraded:
            self._note(suggest_next_step(self._log.events))
            return
        if self._errors and self._resolved.scenario.is_recovery:  # The plan failed, so waiting would change nothing.
            return
        began = self._clock.monotonic()
        with self._log.phase("rejoin"):
            self._try_plans(self._resolved.afterwards, only_phase="rejoin")
            watches, advanced_s = self._environment.driver.watch_services(), self._clock.monotonic()
            while findings := self._list_awaited_findings():
                if [watch for watch in watches if watch.has_advanced()]:
                    advanced_s = self._clock.monotonic()
                if self._clock.monotonic() - advanced_s > REJOIN_LIMIT_S:
                    raise build_rejoin_error(findings, REJOIN_LIMIT_S, suggest_next_step(self._log.events))
                self._clock.sleep(POLL_INTERVAL_S)
            self._rejoin_s = round(self._clock.monotonic() - began, 3)
            if waiter.wait_until_healthy(self._resolved.hold_s, REJOIN_LIMIT_S):
                self._applications.wait_after_rejoin(began + self._rejoin_s, self._environment.monitor.list_findings)

    def _list_awaited_findings(self) -> list[str]:
        """Return the `govcloud status` findings that must clear. A real recovery waits only for those it can fix."""
        findings = list_platform_findings(self._environment.monitor.list_findings())
        return [
            line for line in findings if not (self._resolved.scenario.is_recovery and NON_DATABASE_FINDING.match(line))
        ]

    def _count_losses(self) -> None:
        with self._log.phase("count"):
            measurements = self._measure_outcome(self._read_markers())
            objects = self._objects.measure() if self._objects else {}
            applications = self._applications.measure(measurements["outages"])
            self._log.write(EventKind.MEASURED, "count", **measurements, **objects, **applications)
            # This can take minutes. A run that resumes meanwhile counts the rows again, so they are deleted last.
            self._applications.delete_test_records(is_abort=False)
            self._delete_test_data()

    def _delete_test_data(self) -> None:
        try:
            self._workload.delete_markers()
        except GovcloudError as error:
            self._note(
                Text(
                    f"the drill's test rows could not be deleted: {error.say('en')}",
                    f"测试标记未能清除：{error.say('zh')}",
                )
            )
        if self._objects and (remaining := self._objects.delete_objects()):
            self._note(Text(f"{remaining} test objects could not be deleted", f"{remaining} 个测试对象未能删除"))

    def _measure_outcome(self, after: frozenset[str] | None) -> Mapping[str, Any]:
        events = self._log.events
        inputs = MeasurementInput(
            attempt_log=self._folder / ATTEMPTS_FILE,
            begun_s=find_first_action_s(events),
            fault_s=find_outage_start_s(events),
            hold_s=self._resolved.hold_s,
            markers_before=self._markers_before,
            before_s=self._markers_read_s,
            markers_after=after,
            rejoin_s=self._rejoin_s,
        )
        return self._workload.measure(inputs)

    def _read_markers(self) -> frozenset[str] | None:
        try:
            return self._workload.read_markers()
        except GovcloudError as error:
            self._note(
                Text(
                    f"cannot read the test rows to count lost writes: {error.say('en')}",
                    f"无法读取测试标记：{error.say('zh')}",
                )
            )
            return None

    def _abort(self, error: BaseException) -> None:
        """Undo the injected faults after an error or interrupt, then record the error and end the drill."""
        self._log.start_rollback()
        self._log.end_phase("unknown")
        try:
            if list_unhealed_faults(self._log.events):
                self._note(_STOPPING_TEXT)
                with self._log.phase("heal"):
                    self._heal_all()
            if has_made_changes(self._log.events):
                self._delete_test_data()
            self._applications.delete_test_records(is_abort=True)
        finally:
            self._errors.append(build_verdict_reason(error))
            self._end_run()

    def _end_run(self) -> str:
        if self._errors or not self._resolved.ends_degraded:  # Otherwise the lost sites must stay fenced.
            lift_fences(self._log, self._environment.out_of_band)
        verdict, reasons = self._workload.compute_verdict(self._log.events)
        if self._errors and verdict == "pass":
            verdict = "unknown"
        self._log.write(EventKind.RUN_ENDED, "", verdict=verdict, reasons=[*self._errors, *reasons])
        return verdict


_STOPPING_TEXT = Text(
    "stopping: healing the faults first; only kill -9 would leave them active",
    "正在停止：先撤除故障；只有 kill -9 才会留下故障",
)
