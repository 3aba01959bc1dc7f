"""Runs one plan step: checks its precondition, performs its action, and polls until it completes or stalls.

Nothing here depends on the database engine: the driver passes in the action.
"""

import time
from collections.abc import Callable, Mapping
from dataclasses import dataclass, field, replace
from functools import partial
from typing import Any

from dr_drills.failover.actions.errors import NeedsOperator, Refused
from dr_drills.failover.actions.safety import InvariantViolation, find_violations
from dr_drills.failover.observe.progress import ProgressWatch
from govcloud.errors import GovcloudError, OutcomeUnknown
from govcloud.parallel import BackgroundCalls, describe_unexpected
from govcloud.text import Text, join_texts
from topology.planning.cluster_state import ClusterState, Tristate
from topology.planning.condition_texts import describe_unmet_conditions
from topology.planning.steps import PlanContext, PlanStep, StepAction

POLL_INTERVAL_S = 0.2
GUARD_WAIT_S = 15.0
"""How long to wait for a step's precondition. An etcd election takes up to 3 s, and demoting a primary takes longer."""
FINAL_STALL_S = 60.0
"""A step that times out after at least this many seconds without progress is not retried."""
PAUSED_REPLAY_WAIT_S = 20.0
"""The longest wait without progress while a watched standby's replay is paused."""
DONE_TEXT = Text("done", "已完成")
ALREADY_DONE_TEXT = Text("already done", "此前已完成")


@dataclass(frozen=True)
class StepResult:
    """The outcome of one plan step.

    `answer` is NO if the step was refused or violated an invariant, and UNKNOWN if it timed out. `state` is the last
    observed cluster state. `acted` says whether the action may have had an effect. `is_final` means that retrying the
    failed step cannot help. `facts` are recorded in the journal with the outcome.
    """

    answer: Tristate
    seconds: float
    detail: Text
    state: ClusterState
    acted: bool
    is_final: bool = False
    facts: Mapping[str, Any] = field(default_factory=dict)


@dataclass(frozen=True)
class BoundAction:
    """The action of one step, bound to its service and target by a database driver.

    `perform` receives the latest cluster state. With `repeats` it is called until the step completes, otherwise once.
    `progress` watches the servers that the step waits for. `describe_success` returns the detail and the journal facts
    of the completed step.
    """

    perform: Callable[[ClusterState], None]
    repeats: bool = False
    progress: ProgressWatch = field(default_factory=ProgressWatch)
    describe_success: Callable[[], tuple[Text, Mapping[str, Any]]] = lambda: (DONE_TEXT, {})


ObserveState = Callable[[], ClusterState]


@dataclass
class _StepRun:
    step: PlanStep
    context: PlanContext
    action: BoundAction
    observe: ObserveState
    began: float
    advanced_s: float = 0.0

    @property
    def idle_s(self) -> float:
        """The seconds since the step began or last made progress."""
        if self.action.progress.has_advanced():
            self.advanced_s = time.monotonic()
        return time.monotonic() - max(self.began, self.advanced_s)

    @property
    def remaining_s(self) -> float:
        limit = self.step.rule.timeout_s
        # Shorten the wait only while clients are served: during an outage, giving up early would not end it sooner.
        is_blocked = self.step.rule.serves and self.action.progress.is_paused
        return (min(limit, PAUSED_REPLAY_WAIT_S) if is_blocked else limit) - self.idle_s

    def build_result(self, answer: Tristate, detail: Text, state: ClusterState, *, acted: bool) -> StepResult:
        return StepResult(answer, time.monotonic() - self.began, detail, state, acted)

    def is_done(self, state: ClusterState) -> bool:
        return self.step.rule.done(state, self.context, self.step.target) is Tristate.YES

    def check_guard(self, state: ClusterState) -> Tristate:
        return self.step.rule.guard(state, self.context, self.step.target)


def run_step(
    step: PlanStep, context: PlanContext, action: BoundAction, observe: ObserveState, state: ClusterState | None = None
) -> StepResult:
    """Run one plan step and wait for as long as it makes progress. `state` is a fresh observation, if available.

    A completed step is not repeated. Nothing is changed if the step's precondition stays unmet for GUARD_WAIT_S, or if
    the step would violate a safety invariant.
    """
    run = _StepRun(step, context, action, observe, time.monotonic())
    state = _wait_for_guard(run, state or observe())
    if run.is_done(state):
        return run.build_result(Tristate.YES, ALREADY_DONE_TEXT, state, acted=False)
    if run.check_guard(state) is not Tristate.YES:
        why = describe_unmet_conditions(step, state, context)
        what = Text(f"precondition not met: {why.en}", f"前提条件不满足：{why.zh}")
        return run.build_result(Tristate.NO, what, state, acted=False)
    if violations := find_violations(state, context, step, before=True):
        return run.build_result(Tristate.NO, _describe_violations(violations), state, acted=False)
    return _act_until_done(run, state)


def _wait_for_guard(run: _StepRun, state: ClusterState) -> ClusterState:
    """Poll until the step is complete, its precondition is met, or the wait times out; return the last state."""
    timeout_s = min(GUARD_WAIT_S, run.step.rule.timeout_s / 2)
    while not run.is_done(state) and run.check_guard(state) is not Tristate.YES:
        if run.idle_s > timeout_s:
            break
        time.sleep(POLL_INTERVAL_S)
        state = run.observe()
    return state


def _act_until_done(run: _StepRun, state: ClusterState) -> StepResult:
    detail, tried = Text("", ""), False
    while run.remaining_s > 0:
        if run.action.repeats or not tried:
            error = _act_once(run, state)
            if isinstance(error, Refused):
                refused = run.build_result(Tristate.NO, error.what, run.observe(), acted=tried)
                return replace(refused, is_final=isinstance(error, NeedsOperator))
            detail, tried = error.what if error else detail, True
        state = run.observe()
        if violations := find_violations(state, run.context, run.step, before=False):
            return run.build_result(Tristate.NO, _describe_violations(violations), state, acted=True)
        if run.is_done(state):
            detail, facts = run.action.describe_success()
            return replace(run.build_result(Tristate.YES, detail, state, acted=True), facts=facts)
        time.sleep(POLL_INTERVAL_S)
    return _report_stall(run, state, detail)


def _report_stall(run: _StepRun, state: ClusterState, detail: Text) -> StepResult:
    idle_s, is_preparation = run.idle_s, run.step.rule.action is StepAction.PREPARE_MOVE
    texts = [Text(f"no progress for {idle_s:.0f} s", f"{idle_s:.0f} 秒内没有进展")]
    if is_preparation:  # The action's error already names the standby.
        texts += [detail, Text("the primary was not stopped", "主库未被停止")]
    else:
        texts += [detail, run.action.progress.describe_stall()]
    result = run.build_result(Tristate.UNKNOWN, join_texts(*texts), state, acted=True)
    is_futile = is_preparation or (run.action.progress.is_paused and run.step.rule.serves)
    return replace(result, is_final=is_futile or idle_s >= FINAL_STALL_S)


def _act_once(run: _StepRun, state: ClusterState) -> GovcloudError | None:
    """Perform the action once and wait while the step makes progress; return its error, if any."""
    calls = BackgroundCalls({"action": partial(run.action.perform, state)})
    while (finished := calls.take_next(max(POLL_INTERVAL_S, 0.1))) is None:
        if run.remaining_s <= 0:
            return None
    _, error = finished
    if error is None or isinstance(error, GovcloudError):
        return error
    return OutcomeUnknown(describe_unexpected(error), code="step-outcome-unknown")


def _describe_violations(violations: tuple[InvariantViolation, ...]) -> Text:
    rows = [(v.invariant.id, v.invariant.reason, v.answer) for v in violations]
    return Text(
        "; ".join(f"{id_} {reason.en} ({answer})" for id_, reason, answer in rows),
        "；".join(f"{id_} {reason.zh}({answer})" for id_, reason, answer in rows),
    )
