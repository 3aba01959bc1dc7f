"""Runs the phases of a drill: gate, baseline, inject, recover, hold, heal, rejoin, count. Always heals its faults."""

from __future__ import annotations

import re
from collections.abc import Mapping, Sequence
from contextlib import nullcontext
from dataclasses import dataclass
from typing import Any

from dr_drills.drills import health_gate
from dr_drills.drills.deciding import Decider
from dr_drills.drills.healing import adopt, heal_all, lift_fences
from dr_drills.drills.history import (
    begun_s,
    fault_s,
    goes_on_with_healing,
    has_begun,
    is_over,
    leads_elsewhere,
    open_faults,
    target,
    took_over,
)
from dr_drills.drills.operations import Counted, Operations, Sighting
from dr_drills.drills.scenarios.faults import BY_ID, InForce
from dr_drills.drills.script import Move, PlannedFault, Script
from dr_drills.evidence.approvals.approval import Agreement
from dr_drills.evidence.journal.event import EventKind
from dr_drills.evidence.journal.file import Journal
from dr_drills.evidence.run_log import Log
from dr_drills.failover.executor import Courses
from dr_drills.failover.next_steps import way_back
from dr_drills.workloads.record import ATTEMPTS
from dr_drills.workloads.waiting import Waiter
from govcloud.errors import GateRefused, GovcloudError, OutsideFailed
from govcloud.interrupts import act_or_undo, interruptions
from govcloud.text import Text

BASELINE_S = 5.0
BASELINE_LIMIT_S = 30.0
HOLD_LIMIT_S = 180.0
REJOIN_LIMIT_S = 300.0
LOOK_S = 1.0
BEYOND_PLANS = re.compile(r"S(?!0[1-5] )\d+ ")
"""Matches the findings of all status rules except those on the roles and replication of database servers."""


@dataclass(frozen=True)
class Consents:
    """The operator of a run and, if there is one, a second person's verified approval of data loss."""

    operator: str
    agreement: Agreement | None = None
    allow_data_loss: bool = False

    @property
    def second_person(self) -> bool:
        found = self.agreement
        return found is not None and self.operator not in {found.who, *found.names} and self.allow_data_loss


class Rehearsal:
    """Drives one run through its phases. The journal must already contain the `run-began` event."""

    def __init__(self, script: Script, ops: Operations, journal: Journal, consents: Consents) -> None:
        self._script, self._ops, self._folder = script, ops, journal.folder
        self._log = Log(journal, ops.tell, ops.seconds)
        self._courses = Courses(self._log, ops, approved=consents.second_person)
        self._consents = consents
        self._decider = Decider(script, self._log, ops, consents.operator)
        self._before: frozenset[str] | None = None
        self._before_s = 0.0
        self._troubles: list[Mapping[str, str]] = []
        self._rejoin_s: float | None = None
        self._objects = None if script.scenario.mends else ops.objects  # A real recovery skips the test uploads.

    def run(self) -> str:
        """Execute the remaining phases and return the verdict. Heals the faults and ends the run even on failure.

        After healing, re-raises what stopped the run: GateRefused, OutsideFailed, OutcomeUnknown or KeyboardInterrupt.
        The first signal stops the run; later signals do not interrupt healing.
        """
        if is_over(self._log.events):
            return str(self._log.events[-1].data.get("verdict", "unknown"))
        with interruptions(0):
            act_or_undo(self._go, self._give_up)
            return self._end()

    def _go(self) -> None:
        adopt(self._log, self._ops.injector, self._script.faults)
        if not has_begun(self._log.events):
            self._gate()
        self._note_approval()
        self._prepare()
        uploads = self._objects.watch() if self._objects else nullcontext()
        with uploads, self._ops.watch(self._folder / ATTEMPTS) as watching:
            self._rehearse(Waiter(watching, self._ops.seconds, self._ops.sleep, not self._script.scenario.mends))
        self._count()

    def _prepare(self) -> None:
        """Prepare storage for test markers. A resumed run or real recovery may have no primary, so errors only warn."""
        try:
            self._ops.prepare()
        except GovcloudError as error:
            if not has_begun(self._log.events) and not self._script.scenario.mends:
                raise
            self._ops.note(Text(error.say("en"), error.say("zh")))

    def _rehearse(self, waiter: Waiter) -> None:
        events = self._log.events
        there = self._ops.injector.in_force()
        all_struck = all(fault.hit in there for fault in self._script.faults)
        heals_next = goes_on_with_healing(events, all_struck=all_struck)
        if not has_begun(events):
            self._baseline(waiter)
        with self._ops.sight(self._decider.sites) as sighting:
            if not has_begun(events):
                self._inject()
            decided = not heals_next and self._decide(waiter, sighting)
        if not heals_next:
            self._recover(waiter, decided=decided)
        self._heal()
        self._rejoin(waiter)

    def _gate(self) -> None:
        with self._log.phase("gate"):
            broken, unwell = health_gate.in_force(self._ops), self._ops.unwell()
            against = () if self._script.scenario.mends else (*broken, *unwell)
            self._log.write(EventKind.GATE, "gate", passed=not against, remarks=[*broken, *unwell])
            health_gate.refuse(against)

    def _note_approval(self) -> None:
        """Record the second person's approval in the journal, once."""
        found = self._consents.agreement
        told = {e.data.get("statement") for e in self._log.events if e.kind == EventKind.APPROVAL}
        if found and self._consents.second_person and found.approval.statement not in told:
            self._log.write(EventKind.APPROVAL, "second-person", **found.document(), allow_data_loss=True)

    def _baseline(self, waiter: Waiter) -> None:
        with self._log.phase("baseline"):
            mends = self._script.scenario.mends
            served = waiter.for_all_well(BASELINE_S, BASELINE_S if mends else BASELINE_LIMIT_S)
            if not served and not mends:
                raise GateRefused(
                    Text(
                        "the probe clients are already failing before the drill has started",
                        "演练开始前探测客户端的请求就已失败",
                    ),
                    code="drill-baseline-failed",
                    where=str(self._folder / ATTEMPTS),
                    fix=Text("check the cloud first: govcloud status", "请先查看：govcloud status"),
                )

    def _inject(self) -> None:
        if not self._script.faults:
            return
        with self._log.phase("inject"):
            began = self._ops.seconds()
            for at, fault, injects in sorted(_acts(self._script.faults), key=lambda act: act[0]):
                self._ops.sleep(max(0.0, began + at - self._ops.seconds()))
                self._strike(fault) if injects else self._relieve(fault)

    def _strike(self, fault: PlannedFault) -> None:
        hit = fault.hit
        facts = {**target(hit), "meaning": BY_ID[fault.fault].meaning._asdict()}
        event = self._log.write(EventKind.FAULT_INTENT, fault.fault, **facts)
        self._ops.injector.inject(*hit)
        seconds = round(self._ops.seconds() - event.clock_s, 3)
        self._log.write(EventKind.FAULT_INJECTED, fault.fault, **facts, seconds=seconds)

    def _relieve(self, fault: PlannedFault) -> None:
        hit = fault.hit
        self._log.write(EventKind.HEAL_INTENT, fault.fault, **target(hit), meaning=BY_ID[fault.fault].healing._asdict())
        self._ops.injector.heal(*hit)
        self._log.write(EventKind.HEALED, fault.fault, **target(hit), ok=True)

    def _decide(self, waiter: Waiter, sighting: Sighting) -> bool:
        """Return whether the plans may start."""
        try:
            self._decider.decide(waiter, sighting)
        except GovcloudError as error:
            self._trouble(error)
            return False
        return True

    def _trouble(self, error: GovcloudError) -> None:
        self._troubles.append(_reason(error))
        self._ops.note(Text(error.say("en"), error.say("zh")))

    def _recover(self, waiter: Waiter, *, decided: bool) -> None:
        stuck = decided and not self._try(self._script.courses)
        if self._script.scenario.mends:
            self._prepare()
        with self._log.phase("hold"):
            if stuck:
                self._ops.note(
                    Text("the plan could not be completed; healing the faults", "计划未能完成；正在撤除故障")
                )
            elif self._script.scenario.expect.outage == "healed":
                self._ops.sleep(self._script.hold_s)
            elif not waiter.for_all_well(self._script.hold_s, max(HOLD_LIMIT_S, self._script.rto_s)):
                self._ops.note(Text("the service did not recover; healing the faults", "服务没有恢复；正在撤除故障"))
            self._before_s, self._before = self._ops.seconds(), self._present()

    def _try(self, moves: Sequence[Move], only_phase: str = "") -> bool:
        """Execute plans and return whether they completed. After a failure the drill continues but cannot pass."""
        try:
            self._courses.carry_out(moves, self._script.services, only_phase)
        except GovcloudError as error:
            self._trouble(error)
            if not only_phase:
                self._log.leave("unknown")
            return False
        if not only_phase:
            self._log.leave()
        return True

    def _heal(self) -> None:
        with self._log.phase("heal"):
            left = self._heal_all()
            if left:
                raise _not_healed(left)

    def _heal_all(self) -> tuple[InForce, ...]:
        ops, lost = self._ops, self._script.lost
        led = took_over(self._log.events, lambda: leads_elsewhere(ops.observe().values(), lost))
        return heal_all(self._log, ops.injector, ops.out_of_band, lost if led else (), ops.sleep)

    def _rejoin(self, waiter: Waiter) -> None:
        if self._script.leaves_sites_out:
            self._ops.note(way_back(self._log.events))
            return
        if self._troubles and self._script.scenario.mends:  # The plan failed, so waiting would change nothing.
            return
        began = self._ops.seconds()
        with self._log.phase("rejoin"):
            self._try(self._script.afterwards, only_phase="rejoin")
            watches, advanced_s = self._ops.watch_rejoin(), self._ops.seconds()
            while remarks := self._list_awaited_remarks():
                if [watch for watch in watches if watch.has_advanced()]:
                    advanced_s = self._ops.seconds()
                if self._ops.seconds() - advanced_s > REJOIN_LIMIT_S:
                    raise OutsideFailed(
                        Text(
                            f"the cloud is still unhealthy after healing, with no progress for {REJOIN_LIMIT_S:.0f} s",
                            f"故障撤除后仍未全部恢复正常，且已 {REJOIN_LIMIT_S:.0f} 秒没有进展",
                        ),
                        code="rejoin-stalled",
                        where="; ".join(remarks)[:300],
                        fix=way_back(self._log.events),
                    )
                self._ops.sleep(LOOK_S)
            self._rejoin_s = round(self._ops.seconds() - began, 3)
            waiter.for_all_well(self._script.hold_s, REJOIN_LIMIT_S)

    def _list_awaited_remarks(self) -> list[str]:
        """Return the findings of `status`; a real recovery waits only for those that its plan can fix."""
        remarks = self._ops.unwell()
        return [one for one in remarks if not (self._script.scenario.mends and BEYOND_PLANS.match(one))]

    def _count(self) -> None:
        with self._log.phase("count"):
            rows = self._measured(self._present())
            self._log.write(EventKind.MEASURED, "count", **rows, **(self._objects.measure() if self._objects else {}))
            self._forget()

    def _forget(self) -> None:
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

    def _measured(self, after: frozenset[str] | None) -> Mapping[str, Any]:
        events = self._log.events
        counted = Counted(
            record=self._folder / ATTEMPTS,
            begun_s=begun_s(events),
            fault_s=fault_s(events),
            hold_s=self._script.hold_s,
            before=self._before,
            before_s=self._before_s,
            after=after,
            rejoin_s=self._rejoin_s,
        )
        return self._ops.measure(counted)

    def _present(self) -> frozenset[str] | None:
        try:
            return self._ops.present()
        except GovcloudError as error:
            self._ops.note(
                Text(f"cannot read the test markers: {error.say('en')}", f"无法读取测试标记：{error.say('zh')}")
            )
            return None

    def _give_up(self, error: BaseException) -> None:
        """Heal the faults, then end the run with the verdict `unknown`."""
        self._log.undo()
        self._log.leave("unknown")
        try:
            if open_faults(self._log.events):
                self._ops.note(_UNDOING)
                with self._log.phase("heal"):
                    self._heal_all()
            if has_begun(self._log.events):
                self._forget()
        finally:
            self._troubles.append(_reason(error))
            self._end()

    def _end(self) -> str:
        if self._troubles or not self._script.leaves_sites_out:  # Otherwise the lost sites must stay fenced.
            lift_fences(self._log, self._ops.out_of_band)
        verdict, reasons = self._ops.judge(self._log.events)
        if self._troubles and verdict == "pass":
            verdict = "unknown"
        self._log.write(EventKind.RUN_ENDED, "", verdict=verdict, reasons=[*self._troubles, *reasons])
        return verdict


_UNDOING = Text(
    "stopping: healing the faults first; only kill -9 would leave them active",
    "正在停止：先撤除故障；只有 kill -9 才会留下故障",
)


def _acts(faults: tuple[PlannedFault, ...]) -> list[tuple[float, PlannedFault, bool]]:
    """Return (seconds from the start, fault, is_injection) for each injection and each timed healing."""
    strikes = [(fault.after_s, fault, True) for fault in faults]
    return strikes + [(f.after_s + f.lasts_s, f, False) for f in faults if f.lasts_s is not None]


def _reason(error: BaseException) -> Mapping[str, str]:
    if isinstance(error, GovcloudError):
        return {"rule": "D01", "en": error.say("en"), "zh": error.say("zh")}
    if isinstance(error, KeyboardInterrupt):
        return {"rule": "D02", "en": "interrupted by the operator", "zh": "被操作人员中断"}
    told = f"{type(error).__name__}: {error}"
    return {"rule": "D03", "en": f"internal error: {told}", "zh": f"程序缺陷：{told}"}


def _not_healed(left: tuple[InForce, ...]) -> OutsideFailed:
    names = ", ".join(f"{fault.fault} {fault.kind} {fault.name}" for fault in left)
    return OutsideFailed(
        Text(f"these faults could not be healed: {names}", f"以下故障未能撤除：{names}"),
        code="faults-not-healed",
        fix=Text("try again: govcloud drill heal", "请重试：govcloud drill heal"),
    )
