"""Runs the phases of a drill: gate, baseline, inject, recover, hold, heal, rejoin, count. Always heals its faults."""

from __future__ import annotations

import re
from collections.abc import Mapping, Sequence
from contextlib import nullcontext
from dataclasses import dataclass
from typing import Any

from dr_drills.drills import health_gate
from dr_drills.drills.decider import FailoverDecider
from dr_drills.drills.healing import adopt_unrecorded_faults, heal_all_faults, lift_fences
from dr_drills.drills.history import (
    find_first_action_s,
    find_outage_start_s,
    has_made_changes,
    has_run_ended,
    list_unhealed_faults,
    may_have_taken_over,
    may_survivor_be_primary,
    serialize_fault,
    should_skip_recovery,
)
from dr_drills.drills.operations import Counted, Operations, Sighting
from dr_drills.drills.resolution import PlannedFault, PlanRequest, ResolvedScenario
from dr_drills.drills.scenarios.faults import FAULTS_BY_ID, ActiveFault
from dr_drills.evidence.approvals.approval import VerifiedApproval
from dr_drills.evidence.journal.event import EventKind
from dr_drills.evidence.journal.file import Journal
from dr_drills.evidence.run_log import RunLog
from dr_drills.failover.executor import PlanExecutor
from dr_drills.failover.next_steps import suggest_next_step
from dr_drills.workloads.attempt_log import ATTEMPTS_FILE
from dr_drills.workloads.waiting import ClientWaiter
from govcloud.errors import GateRefused, GovcloudError, OutsideFailed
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
class RunApprovals:
    """The operator of a run and, if there is one, a second person's verified approval of data loss."""

    operator: str
    agreement: VerifiedApproval | None = None
    allow_data_loss: bool = False

    @property
    def allows_data_loss_steps(self) -> bool:
        found = self.agreement
        return found is not None and self.operator not in {found.who, *found.names} and self.allow_data_loss


class RunController:
    """Drives one run through its phases. The journal must already contain the `run-began` event."""

    def __init__(self, script: ResolvedScenario, ops: Operations, journal: Journal, consents: RunApprovals) -> None:
        self._script, self._ops, self._folder = script, ops, journal.folder
        self._log = RunLog(journal, ops.tell, ops.seconds)
        self._executor = PlanExecutor(self._log, ops, approved=consents.allows_data_loss_steps)
        self._consents = consents
        self._decider = FailoverDecider(script, self._log, ops, consents.operator)
        self._before: frozenset[str] | None = None
        self._before_s = 0.0
        self._errors: list[Mapping[str, str]] = []
        self._rejoin_s: float | None = None
        self._objects = None if script.scenario.mends else ops.objects  # A real recovery skips the test uploads.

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
        adopt_unrecorded_faults(self._log, self._ops.injector, self._script.faults)
        if not has_made_changes(self._log.events):
            self._check_health_gate()
        self._record_approval()
        self._prepare_markers()
        uploads = self._objects.watch() if self._objects else nullcontext()
        with uploads, self._ops.watch(self._folder / ATTEMPTS_FILE) as watching:
            self._run_observed_phases(
                ClientWaiter(watching, self._ops.seconds, self._ops.sleep, not self._script.scenario.mends)
            )
        self._count_losses()

    def _prepare_markers(self) -> None:
        """Prepare storage for test markers. A resumed run or real recovery may have no primary, so errors only warn."""
        try:
            self._ops.prepare()
        except GovcloudError as error:
            if not has_made_changes(self._log.events) and not self._script.scenario.mends:
                raise
            self._ops.note(Text(error.say("en"), error.say("zh")))

    def _run_observed_phases(self, waiter: ClientWaiter) -> None:
        events = self._log.events
        there = self._ops.injector.in_force()
        all_faults_active = all(fault.key in there for fault in self._script.faults)
        heals_next = should_skip_recovery(events, all_faults_active=all_faults_active)
        if not has_made_changes(events):
            self._measure_baseline(waiter)
        with self._ops.sight(self._decider.sites_to_confirm) as sighting:
            if not has_made_changes(events):
                self._inject_faults()
            decided = not heals_next and self._decide(waiter, sighting)
        if not heals_next:
            self._recover(waiter, decided=decided)
        self._heal()
        self._rejoin(waiter)

    def _check_health_gate(self) -> None:
        with self._log.phase("gate"):
            broken, findings = health_gate.describe_active_faults(self._ops), self._ops.unwell()
            against = () if self._script.scenario.mends else (*broken, *findings)
            self._log.write(EventKind.GATE, "gate", passed=not against, remarks=[*broken, *findings])
            health_gate.require_no_findings(against)

    def _record_approval(self) -> None:
        """Record the second person's approval in the journal, once."""
        found = self._consents.agreement
        recorded = {e.data.get("statement") for e in self._log.events if e.kind == EventKind.APPROVAL}
        if found and self._consents.allows_data_loss_steps and found.approval.statement not in recorded:
            self._log.write(EventKind.APPROVAL, "second-person", **found.document(), allow_data_loss=True)

    def _measure_baseline(self, waiter: ClientWaiter) -> None:
        with self._log.phase("baseline"):
            is_recovery = self._script.scenario.mends
            served = waiter.wait_until_healthy(BASELINE_S, BASELINE_S if is_recovery else BASELINE_LIMIT_S)
            if not served and not is_recovery:
                raise GateRefused(
                    Text(
                        "the probe clients are already failing before the drill has started",
                        "演练开始前探测客户端的请求就已失败",
                    ),
                    code="drill-baseline-failed",
                    where=str(self._folder / ATTEMPTS_FILE),
                    fix=Text("check the cloud first: govcloud status", "请先查看：govcloud status"),
                )

    def _inject_faults(self) -> None:
        if not self._script.faults:
            return
        with self._log.phase("inject"):
            began = self._ops.seconds()
            for at, fault, injects in sorted(_build_fault_schedule(self._script.faults), key=lambda act: act[0]):
                self._ops.sleep(max(0.0, began + at - self._ops.seconds()))
                self._inject_fault(fault) if injects else self._heal_timed_fault(fault)

    def _inject_fault(self, fault: PlannedFault) -> None:
        hit = fault.key
        facts = {**serialize_fault(hit), "meaning": FAULTS_BY_ID[fault.fault].meaning._asdict()}
        event = self._log.write(EventKind.FAULT_INTENT, fault.fault, **facts)
        self._ops.injector.inject(*hit)
        seconds = round(self._ops.seconds() - event.clock_s, 3)
        self._log.write(EventKind.FAULT_INJECTED, fault.fault, **facts, seconds=seconds)

    def _heal_timed_fault(self, fault: PlannedFault) -> None:
        hit = fault.key
        self._log.write(
            EventKind.HEAL_INTENT,
            fault.fault,
            **serialize_fault(hit),
            meaning=FAULTS_BY_ID[fault.fault].healing._asdict(),
        )
        self._ops.injector.heal(*hit)
        self._log.write(EventKind.HEALED, fault.fault, **serialize_fault(hit), ok=True)

    def _decide(self, waiter: ClientWaiter, sighting: Sighting) -> bool:
        """Return whether the plans may start."""
        try:
            self._decider.decide(waiter, sighting)
        except GovcloudError as error:
            self._record_error(error)
            return False
        return True

    def _record_error(self, error: GovcloudError) -> None:
        self._errors.append(_build_verdict_reason(error))
        self._ops.note(Text(error.say("en"), error.say("zh")))

    def _recover(self, waiter: ClientWaiter, *, decided: bool) -> None:
        stuck = decided and not self._try_plans(self._script.courses)
        if self._script.scenario.mends:
            self._prepare_markers()
        with self._log.phase("hold"):
            if stuck:
                self._ops.note(
                    Text("the plan could not be completed; healing the faults", "计划未能完成；正在撤除故障")
                )
            elif self._script.scenario.expect.outage == "healed":
                self._ops.sleep(self._script.hold_s)
            elif not waiter.wait_until_healthy(self._script.hold_s, max(HOLD_LIMIT_S, self._script.rto_s)):
                self._ops.note(Text("the service did not recover; healing the faults", "服务没有恢复；正在撤除故障"))
            self._before_s, self._before = self._ops.seconds(), self._read_markers()

    def _try_plans(self, moves: Sequence[PlanRequest], only_phase: str = "") -> bool:
        """Execute plans and return whether they completed. After a failure the drill continues but cannot pass."""
        try:
            self._executor.execute_plans(moves, self._script.services, only_phase)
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
            left = self._heal_all()
            if left:
                raise _build_unhealed_error(left)

    def _heal_all(self) -> tuple[ActiveFault, ...]:
        ops, lost = self._ops, self._script.lost_sites
        taken_over = may_have_taken_over(
            self._log.events, lambda: may_survivor_be_primary(ops.observe().values(), lost)
        )
        return heal_all_faults(self._log, ops.injector, ops.out_of_band, lost if taken_over else (), ops.sleep)

    def _rejoin(self, waiter: ClientWaiter) -> None:
        if self._script.ends_degraded:
            self._ops.note(suggest_next_step(self._log.events))
            return
        if self._errors and self._script.scenario.mends:  # The plan failed, so waiting would change nothing.
            return
        began = self._ops.seconds()
        with self._log.phase("rejoin"):
            self._try_plans(self._script.afterwards, only_phase="rejoin")
            watches, advanced_s = self._ops.watch_rejoin(), self._ops.seconds()
            while findings := self._list_awaited_findings():
                if [watch for watch in watches if watch.has_advanced()]:
                    advanced_s = self._ops.seconds()
                if self._ops.seconds() - advanced_s > REJOIN_LIMIT_S:
                    raise OutsideFailed(
                        Text(
                            f"the cloud is still unhealthy after healing, with no progress for {REJOIN_LIMIT_S:.0f} s",
                            f"故障撤除后仍未全部恢复正常，且已 {REJOIN_LIMIT_S:.0f} 秒没有进展",
                        ),
                        code="rejoin-stalled",
                        where="; ".join(findings)[:300],
                        fix=suggest_next_step(self._log.events),
                    )
                self._ops.sleep(POLL_INTERVAL_S)
            self._rejoin_s = round(self._ops.seconds() - began, 3)
            waiter.wait_until_healthy(self._script.hold_s, REJOIN_LIMIT_S)

    def _list_awaited_findings(self) -> list[str]:
        """Return the findings of `status`; a real recovery waits only for those that its plan can fix."""
        findings = self._ops.unwell()
        return [one for one in findings if not (self._script.scenario.mends and NON_DATABASE_FINDING.match(one))]

    def _count_losses(self) -> None:
        with self._log.phase("count"):
            rows = self._measure_outcome(self._read_markers())
            self._log.write(EventKind.MEASURED, "count", **rows, **(self._objects.measure() if self._objects else {}))
            self._delete_test_data()

    def _delete_test_data(self) -> None:
        try:
            self._ops.forget()
        except GovcloudError as error:
            self._ops.note(
                Text(
                    f"the test markers could not be deleted: {error.say('en')}", f"测试标记未能清除：{error.say('zh')}"
                )
            )
        if self._objects and (left := self._objects.forget()):
            self._ops.note(Text(f"{left} test objects could not be deleted", f"{left} 个测试对象未能删除"))

    def _measure_outcome(self, after: frozenset[str] | None) -> Mapping[str, Any]:
        events = self._log.events
        counted = Counted(
            record=self._folder / ATTEMPTS_FILE,
            begun_s=find_first_action_s(events),
            fault_s=find_outage_start_s(events),
            hold_s=self._script.hold_s,
            before=self._before,
            before_s=self._before_s,
            after=after,
            rejoin_s=self._rejoin_s,
        )
        return self._ops.measure(counted)

    def _read_markers(self) -> frozenset[str] | None:
        try:
            return self._ops.present()
        except GovcloudError as error:
            self._ops.note(
                Text(f"cannot read the test markers: {error.say('en')}", f"无法读取测试标记：{error.say('zh')}")
            )
            return None

    def _abort(self, error: BaseException) -> None:
        """Heal the faults, then end the run with the verdict `unknown`."""
        self._log.start_rollback()
        self._log.end_phase("unknown")
        try:
            if list_unhealed_faults(self._log.events):
                self._ops.note(_STOPPING_TEXT)
                with self._log.phase("heal"):
                    self._heal_all()
            if has_made_changes(self._log.events):
                self._delete_test_data()
        finally:
            self._errors.append(_build_verdict_reason(error))
            self._end_run()

    def _end_run(self) -> str:
        if self._errors or not self._script.ends_degraded:  # Otherwise the lost sites must stay fenced.
            lift_fences(self._log, self._ops.out_of_band)
        verdict, reasons = self._ops.judge(self._log.events)
        if self._errors and verdict == "pass":
            verdict = "unknown"
        self._log.write(EventKind.RUN_ENDED, "", verdict=verdict, reasons=[*self._errors, *reasons])
        return verdict


_STOPPING_TEXT = Text(
    "stopping: healing the faults first; only kill -9 would leave them active",
    "正在停止：先撤除故障；只有 kill -9 才会留下故障",
)


def _build_fault_schedule(faults: tuple[PlannedFault, ...]) -> list[tuple[float, PlannedFault, bool]]:
    """Return (seconds from the start, fault, is_injection) for each injection and each timed healing."""
    injections = [(fault.after_s, fault, True) for fault in faults]
    return injections + [(f.after_s + f.lasts_s, f, False) for f in faults if f.lasts_s is not None]


def _build_verdict_reason(error: BaseException) -> Mapping[str, str]:
    if isinstance(error, GovcloudError):
        return {"rule": "D01", "en": error.say("en"), "zh": error.say("zh")}
    if isinstance(error, KeyboardInterrupt):
        return {"rule": "D02", "en": "interrupted by the operator", "zh": "被操作人员中断"}
    detail = f"{type(error).__name__}: {error}"
    return {"rule": "D03", "en": f"internal error: {detail}", "zh": f"程序缺陷：{detail}"}


def _build_unhealed_error(left: tuple[ActiveFault, ...]) -> OutsideFailed:
    names = ", ".join(f"{fault.fault} {fault.kind} {fault.name}" for fault in left)
    return OutsideFailed(
        Text(f"these faults could not be healed: {names}", f"以下故障未能撤除：{names}"),
        code="faults-not-healed",
        fix=Text("try again: govcloud drill heal", "请重试：govcloud drill heal"),
    )
