"""Starts and executes a recovery or a switchover.

It injects no faults, starts on an unhealthy cloud, and obeys neither rehearsal windows, blackouts nor `drill stop`. The
order is: record the state, run the plan, confirm that service is stable, rejoin the lost sites, and count lost writes.
"""

import re
from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager
from typing import Any

from dr_drills.drills.active_run import (
    ActiveRun,
    begin_journal,
    list_excluded_applications,
    lock_for_new_run,
)
from dr_drills.drills.application_watch import RecoveryApplicationWatch
from dr_drills.drills.environment import RunEnvironment, RunListener
from dr_drills.drills.gates import (
    describe_active_faults,
    require_executable_plan,
)
from dr_drills.drills.history import (
    has_made_changes,
    should_skip_recovery,
)
from dr_drills.drills.monitor import list_platform_findings
from dr_drills.drills.phases import RunPhases
from dr_drills.drills.planning import DrillOptions, PlannedRun
from dr_drills.drills.resolution import ResolvedScenario
from dr_drills.drills.run_approvals import (
    RunApprovals,
)
from dr_drills.drills.run_errors import (
    build_verdict_reason,
)
from dr_drills.drills.runs import (
    get_drills_directory,
    require_no_open_run,
)
from dr_drills.evidence.journal.event import EventKind
from dr_drills.evidence.journal.file import Journal
from dr_drills.failover.next_steps import suggest_next_step
from dr_drills.incidents.run_hooks import IncidentHooks
from dr_drills.recovery.incidents import build_incident_facts, note_outage
from dr_drills.workloads.attempt_log import ATTEMPTS_FILE
from dr_drills.workloads.waiting import ClientWaiter, list_cut_off_clients
from govcloud.errors import GateRefused, GovcloudError
from govcloud.interrupts import allow_interrupts
from govcloud.text import Text
from stacks.rollout.recovery_lock import RECOVER_COMMAND

BASELINE_S, APPLICATION_BASELINE_LIMIT_S = 5.0, 5.0
NON_DATABASE_FINDING = re.compile(r"S(?!0[1-5] )\d+ ")
"""Matches the findings of all status rules except those on the roles and replication of database servers."""


@contextmanager
def start_recovery(
    planned: PlannedRun, options: DrillOptions, *, is_incident: bool = False
) -> Iterator[ActiveRecovery]:
    """Check a plan and its approvals, take the drill lock, create the journal, and yield the run, ready to execute.

    With `is_incident`, the plan recovers from a real failure and gets an incident report. Raises GateRefused if a
    precondition fails, for example a stale plan or a missing approval.
    """
    deployed = planned.deployed
    seen_down = note_outage(planned) if is_incident else {}  # first, because an approval may still be missing
    facts: dict[str, Any] = {
        "excluded_applications": list_excluded_applications(deployed, options.excluded_applications)
    }
    require_executable_plan(planned, options.plan)
    if not planned.steps:
        what = Text("there is nothing to recover", "没有需要恢复的内容")
        raise GateRefused(what, code="nothing-to-recover", where=deployed.cloud.name)
    # An incident may take a planned move's lock over, but not the lock of another `recover`.
    command = RECOVER_COMMAND if is_incident else f"govcloud drill run {planned.resolved.scenario.scenario}"
    with lock_for_new_run(planned, options, command) as approvals:
        require_no_open_run(get_drills_directory(deployed.home), for_recovery=True)
        if is_incident:
            facts["incident"] = build_incident_facts(planned, seen_down)
        with begin_journal(planned, options, facts) as journal:
            yield ActiveRecovery(planned.tools, planned.resolved, journal, approvals)


class ActiveRecovery(ActiveRun):
    """A recovery or switchover that is ready to execute."""

    def _run(self, listener: RunListener) -> str:
        return RecoveryRun(self.resolved, self._build_environment(listener), self.journal, self.approvals).run()


class RecoveryRun(RunPhases):
    """Executes one recovery or switchover, phase by phase."""

    def __init__(
        self, resolved: ResolvedScenario, environment: RunEnvironment, journal: Journal, approvals: RunApprovals
    ) -> None:
        super().__init__(resolved, environment, journal, approvals)
        self._applications = RecoveryApplicationWatch(self._selection, resolved, self._log, self._clock, self._note)
        self._incident = IncidentHooks(self._log, environment.host_records, journal.folder)

    def _run_phases(self) -> None:
        if not has_made_changes(self._log.events):
            self._record_state()
        self._record_approval()
        if not self._incident.began_in_outage:
            self._prepare_markers()
        with (
            self._applications.run_clients(),
            self._workload.run_clients(self._folder / ATTEMPTS_FILE) as clients,
            self._rolling_back_on_error(),
        ):
            waiter = ClientWaiter(clients, self._clock.monotonic, self._clock.sleep, needs_clients=False)
            with allow_interrupts(1):  # A nested allowance, so that a second signal ends the wait for the clients.
                is_stranded = self._run_plan(waiter)
            # There is no fault to heal. The empty phase tells a resumed run that the plan is over.
            self._log.enter_phase("heal")
            self._log.end_phase()
            if self._resolved.ends_degraded:
                if not self._incident.is_incident:  # `recover` is still running, and says itself what comes next.
                    self._note(suggest_next_step(self._log.events))
            elif not self._errors:  # After a failed plan, waiting would change nothing.
                self._rejoin(waiter)
        if is_stranded:  # Without a primary, every use of the test rows would wait for a timeout.
            self._delete_test_data_briefly()
            return
        if not self._resolved.ends_degraded:
            self._incident.record_saved_copies()
        self._count_losses()

    def _record_state(self) -> None:
        """Journal the state before the plan. No finding refuses a recovery: it relies on the guards of its steps."""
        if self._incident.is_incident:  # `recover` has just diagnosed the cloud.
            self._incident.record_commits()
            return
        with self._log.phase("gate"):
            remarks = [*describe_active_faults(self._environment.injector), *self._environment.monitor.list_findings()]
            self._log.write(EventKind.GATE, "gate", passed=True, remarks=remarks)

    def _prepare_markers(self) -> None:
        """Create the tables for the test clients' rows. There may be no primary, so an error is only a warning."""
        try:
            self._workload.prepare()
        except GovcloudError as error:
            if not self._incident.is_incident:  # Its report says whether a write was acknowledged.
                self._note(Text(error.say("en"), error.say("zh")))

    def _run_plan(self, waiter: ClientWaiter) -> bool:
        """Run the phases from `baseline` through `hold`. Return whether the plan failed and left clients unserved."""
        is_over = should_skip_recovery(self._log.events, all_faults_active=True)
        if not has_made_changes(self._log.events) and not self._incident.began_in_outage:
            self._measure_baseline(waiter)
        with self._environment.monitor.observe_sites(self._decider.sites_to_confirm) as observers:
            decided = not is_over and self._decide(waiter, observers)
        if is_over:
            return False
        has_plan_failed = decided and not self._try_plans(self._resolved.courses)
        if has_plan_failed and list_cut_off_clients(waiter.clients, self._clock.monotonic()):
            return True
        self._prepare_markers()
        self._hold(waiter, has_plan_failed=has_plan_failed)
        return False

    def _measure_baseline(self, waiter: ClientWaiter) -> None:
        with self._log.phase("baseline"):
            served = waiter.wait_until_healthy(BASELINE_S, BASELINE_S)
            if served or not list_cut_off_clients(waiter.clients, self._clock.monotonic()):
                self._applications.drop_failing_clients(APPLICATION_BASELINE_LIMIT_S)

    def _list_awaited_findings(self) -> list[str]:
        """A recovery waits only for the findings that its plan can fix."""
        findings = list_platform_findings(self._environment.monitor.list_findings())
        return [line for line in findings if not NON_DATABASE_FINDING.match(line)]

    def _roll_back(self, _error: BaseException, /) -> None:
        self._log.start_rollback()
        self._log.end_phase("unknown")

    def _abort(self, error: BaseException, /) -> None:
        try:
            self._roll_back(error)
            self._delete_test_data_briefly()
        finally:
            self._errors.append(build_verdict_reason(error))
            self._end_run()

    def _write_end(self, verdict: str, reasons: Sequence[Mapping[str, str]]) -> None:
        self._incident.end_run(verdict, reasons, self._errors)
