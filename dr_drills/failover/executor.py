"""Executes failover plans in a loop: observe the clusters, plan again, run the first step, until no step is left."""

from collections import Counter
from collections.abc import Iterable, Sequence
from dataclasses import dataclass

from dr_drills.evidence.journal.event import EventKind
from dr_drills.evidence.phases import PHASE_BY_ACTION
from dr_drills.evidence.run_log import RunLog
from dr_drills.failover.drivers import DatabaseDriver
from dr_drills.failover.next_steps import STATUS_HINT
from dr_drills.failover.observe.progress import ProgressWatch
from dr_drills.time_source import TimeSource
from govcloud.errors import GateRefused, OutcomeUnknown
from govcloud.text import Text, join_texts
from topology.planning.cluster_state import Tristate
from topology.planning.plan import build_plan, find_rule_index
from topology.planning.steps import Plan, PlanContext, PlanKind, PlanRefusal, PlanStep, RequiredApproval, StepAction

GUARD_TIMEOUT_S = 60.0
"""How long a step's precondition may stay unmet without progress. Right after a fault, much state is still unknown."""
WAIT_NOTICE_S = 3.0
"""A longer wait for a precondition is recorded with its reason, so that the operator sees why nothing happens."""
POLL_INTERVAL_S = 0.1
MAX_STEP_ATTEMPTS = 3
"""How many times one step is attempted before the plan is aborted."""
RETRY_HINT = Text("fix the cause, then run the command again", "请排除原因后重新执行该命令")
SHARED_ACTIONS = frozenset(
    {StepAction.UNFENCE, StepAction.FORCE_STORE, StepAction.WIPE_MEMBER, StepAction.ADD_MEMBER, StepAction.ROUTE}
)


@dataclass(frozen=True)
class PlanRequest:
    """A request to execute one kind of plan, with the lost sites and the target site."""

    kind: PlanKind
    case: PlanContext


class PlanExecutor:
    """Executes failover plans step by step and records each step in the journal.

    `approved` says whether a second person approved the steps that can lose data.
    """

    def __init__(self, log: RunLog, driver: DatabaseDriver, clock: TimeSource, *, approved: bool) -> None:
        self._log, self._driver, self._clock, self._approved = log, driver, clock, approved

    def execute_plans(self, requests: Sequence[PlanRequest], services: Sequence[str], only_phase: str = "") -> None:
        """Run the remaining steps of each requested plan for each service. Completed steps are not repeated.

        With `only_phase`, all steps are recorded under that one phase name in the journal. Raises GateRefused when a
        step's precondition stays unmet, and OutcomeUnknown when a step has no observable effect.
        """
        for request in requests:
            self._execute_plan(request, services, only_phase)

    def _execute_plan(self, request: PlanRequest, services: Sequence[str], only_phase: str) -> None:
        """Execute one plan, running each step for all database services before starting the next step.

        While one service waits for a precondition, the others continue but skip SHARED_ACTIONS. Services share fences,
        etcd and the proxy route, so lifting a fence for one service would expose another's databases too early.
        """
        refused_since: float | None = None
        watches: dict[str, ProgressWatch] = {}
        tries = Counter[tuple[str, str]]()
        acted_s, noticed = self._clock.monotonic(), set[tuple[str, str]]()
        while True:
            states = self._driver.observe_services()
            plans = {service: build_plan(request.kind, states[service], request.case) for service in services}
            due = {name: plan.steps[0] for name, plan in plans.items() if isinstance(plan, Plan) and plan.steps}
            refused = [(name, plan) for name, plan in plans.items() if isinstance(plan, PlanRefusal)]
            if refused:
                due = {name: step for name, step in due.items() if step.rule.action not in SHARED_ACTIONS}
            if due:
                service, step = min(due.items(), key=lambda item: find_rule_index(request.kind, item[1]))
                refused_since, watches = None, {}
                tries[service, step.id] += 1
                if tries[service, step.id] > MAX_STEP_ATTEMPTS:
                    raise _build_no_effect_error(service, step)
                self._log.enter_phase(only_phase or PHASE_BY_ACTION[step.rule.action])
                self._execute_step(service, step, request)
                acted_s = self._clock.monotonic()
            elif refused:
                if self._clock.monotonic() - acted_s > WAIT_NOTICE_S:
                    self._record_waits(refused, noticed)
                watches |= {
                    name: self._driver.watch_step(name, plan.step) for name, plan in refused if name not in watches
                }
                advanced = [watch.has_advanced() for watch in watches.values()]
                refused_since = self._clock.monotonic() if refused_since is None or any(advanced) else refused_since
                if self._clock.monotonic() - refused_since > GUARD_TIMEOUT_S:
                    raise _build_guard_error(*refused[0], watches[refused[0][0]].describe_stall())
                self._clock.sleep(POLL_INTERVAL_S)
            else:
                return

    def _record_waits(self, refused: Iterable[tuple[str, PlanRefusal]], noticed: set[tuple[str, str]]) -> None:
        """Record why each blocked step waits. `noticed` holds the steps that already have such an event."""
        for service, refusal in refused:
            if (service, refusal.step.id) not in noticed:
                noticed.add((service, refusal.step.id))
                step, reason = f"{service}/{refusal.step.id}", refusal.unmet._asdict()
                self._log.write(EventKind.STEP_WAITING, refusal.step.rule.id, step=step, service=service, reason=reason)

    def _execute_step(self, service: str, step: PlanStep, request: PlanRequest) -> None:
        rule = step.rule
        if rule.consent is RequiredApproval.SECOND_PERSON and not self._approved:
            raise _build_approval_error(service, step)
        facts = {"step": f"{service}/{step.id}", "rule": rule.id, "target": step.target, "service": service}
        costs = {"predicted_s": rule.predicted_s, "budget_s": rule.timeout_s, "consent": str(rule.consent)}
        why = {"reason": rule.reason._asdict(), "serves": rule.serves}
        self._log.write(EventKind.STEP_INTENT, rule.id, **facts, **costs, **why)
        result = self._driver.run_step(service, step, request.case)
        done = result.answer is Tristate.YES
        self._log.write(
            EventKind.STEP_DONE if done else EventKind.STEP_DOUBT,
            rule.id,
            **facts,
            **costs,
            seconds=round(result.seconds, 3),
            answer=str(result.answer),
            detail=result.detail._asdict(),
            **({} if done or result.acted else {"refused": True}),
            **result.facts,
        )
        if result.is_final:
            why_not = result.detail
            what = Text(f"step {step.id} failed: {why_not.en}", f"步骤 {step.id} 失败：{why_not.zh}")
            failure = GateRefused if result.answer is Tristate.NO else OutcomeUnknown
            raise failure(
                what,
                code="step-failed" if failure is GateRefused else "step-outcome-unknown",
                where=service,
                fix=RETRY_HINT,
            )


def _build_guard_error(service: str, refusal: PlanRefusal, stall: Text) -> GateRefused:
    step, why = refusal.step, join_texts(refusal.unmet, stall)
    return GateRefused(
        Text(
            f"step {step.id} is blocked: its precondition is still not met after {GUARD_TIMEOUT_S:.0f} s: {why.en}",
            f"步骤 {step.id} 被阻止：等待 {GUARD_TIMEOUT_S:.0f} 秒后前提条件仍不满足：{why.zh}",
        ),
        code="step-guard-unmet",
        where=service,
        fix=STATUS_HINT,
    )


def _build_no_effect_error(service: str, step: PlanStep) -> OutcomeUnknown:
    return OutcomeUnknown(
        Text(
            f"step {step.id} ran {MAX_STEP_ATTEMPTS} times with no effect",
            f"步骤 {step.id} 已执行 {MAX_STEP_ATTEMPTS} 次但未见生效",
        ),
        code="step-no-effect",
        where=service,
        fix=STATUS_HINT,
    )


def _build_approval_error(service: str, step: PlanStep) -> GateRefused:
    return GateRefused(
        Text(
            f"step {step.id} can lose data and needs a second person's approval",
            f"步骤 {step.id} 可能丢失数据：需第二人批准",
        ),
        code="approval-required",
        where=service,
        fix=Text("add --approval FILE --allow-data-loss", "请加上 --approval 文件 --allow-data-loss"),
    )
