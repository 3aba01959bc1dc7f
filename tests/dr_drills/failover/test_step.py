"""Running one step: its guard, its action, and the wait for its effect."""

from collections.abc import Callable
from dataclasses import replace

import pytest

from dr_drills.failover.actions.errors import Refused
from dr_drills.failover.actions.safety import find_violations
from dr_drills.failover.postgresql import bind_action
from dr_drills.failover.step import BoundAction, StepResult, run_step
from govcloud.parallel import NoAnswer
from govcloud.text import Text
from tests.dr_drills.failover.actions.scripted import (
    CONTEXT,
    FAILED_OVER,
    HEALTHY,
    LOST,
    NODES,
    Advancing,
    observe_in_turn,
    replace_action,
    step,
    tools,
)
from topology.planning.city_rules import AWAIT_LEASE, RELEASE_LEASE, SWITCH
from topology.planning.cluster_state import UNKNOWN_SITE, ClusterState, NodeRole, ObservedNode, Tristate
from topology.planning.dr_rules import STOP_CITY, UNFENCE_STOPPED
from topology.planning.steps import PlanContext, PlanStep, StepAction

PLANNED = PlanContext((), "anxi")
LED = replace(
    HEALTHY, holder="anxi", nodes={**NODES, "donghai": ObservedNode(), "anxi": ObservedNode(NodeRole.PRIMARY)}
)


@pytest.fixture(autouse=True)
def _fast(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("dr_drills.failover.step.POLL_INTERVAL_S", 0.005)
    monkeypatch.setattr("dr_drills.failover.step.GUARD_WAIT_S", 0.1)


def run_bound_step(plan_step: PlanStep, context: PlanContext, observe: Callable[[], ClusterState]) -> StepResult:
    return run_step(plan_step, context, bind_action(tools(), plan_step, context), observe)


def test_waiting_step_ends_when_effect_is_observed() -> None:
    """The lease expires by itself, and the step ends when the new primary is observed."""
    result = run_bound_step(step(AWAIT_LEASE), CONTEXT, observe_in_turn(LOST, LOST, LOST, FAILED_OVER))

    assert (result.answer, result.state) == (Tristate.YES, FAILED_OVER)


def test_completed_step_is_not_repeated(monkeypatch: pytest.MonkeyPatch) -> None:
    """Running a step again after an interruption is harmless."""
    with replace_action(monkeypatch, StepAction.SWITCH) as calls:
        result = run_bound_step(step(SWITCH), PLANNED, observe_in_turn(LED))

    assert (result.answer, result.acted, calls.count) == (Tristate.YES, False, 0)


def test_step_with_unmet_guard_does_not_act(monkeypatch: pytest.MonkeyPatch) -> None:
    """The target is not a synchronous standby, so it may lack acknowledged writes."""
    with replace_action(monkeypatch, StepAction.SWITCH) as calls:
        result = run_bound_step(step(SWITCH), PLANNED, observe_in_turn(replace(HEALTHY, copies=frozenset())))

    assert (result.answer, result.acted, calls.count) == (Tristate.NO, False, 0)


@pytest.mark.parametrize("unknown", [replace(HEALTHY, copies=None), replace(HEALTHY, holder=UNKNOWN_SITE)])
def test_step_with_unknown_guard_does_not_act(unknown: ClusterState, monkeypatch: pytest.MonkeyPatch) -> None:
    """An unknown guard never counts as met."""
    with replace_action(monkeypatch, StepAction.SWITCH) as calls:
        result = run_bound_step(step(SWITCH), PLANNED, observe_in_turn(unknown))

    assert (result.answer, result.acted, calls.count) == (Tristate.NO, False, 0)


def test_step_waits_for_briefly_unknown_guard() -> None:
    """The state is unknown during an etcd election."""
    electing = replace(LOST, quorum=Tristate.UNKNOWN, holder=UNKNOWN_SITE, copies=None)

    assert (
        run_bound_step(step(AWAIT_LEASE), CONTEXT, observe_in_turn(electing, electing, LOST, FAILED_OVER)).answer
        is Tristate.YES
    )


def test_non_repeating_action_runs_once(monkeypatch: pytest.MonkeyPatch) -> None:
    """A change in progress is not requested again."""
    with replace_action(monkeypatch, StepAction.SWITCH) as calls:
        result = run_bound_step(step(SWITCH), PLANNED, observe_in_turn(HEALTHY, HEALTHY, HEALTHY, HEALTHY, LED))

    assert (result.answer, calls.count) == (Tristate.YES, 1)


def test_timed_out_step_has_unknown_outcome(monkeypatch: pytest.MonkeyPatch) -> None:
    """The action may or may not have taken effect."""
    with replace_action(monkeypatch, StepAction.SWITCH):
        result = run_bound_step(step(SWITCH, timeout_s=0.05), PLANNED, observe_in_turn(HEALTHY))

    assert (result.answer, result.acted) == (Tristate.UNKNOWN, True)


def test_refused_step_ends_immediately(monkeypatch: pytest.MonkeyPatch) -> None:
    """It does not wait for its timeout."""
    with replace_action(monkeypatch, StepAction.SWITCH, Refused(Text("no candidate", "没有候选"))):
        result = run_bound_step(step(SWITCH, timeout_s=30), PLANNED, observe_in_turn(HEALTHY))

    assert (result.answer, result.detail.en) == (Tristate.NO, "no candidate")
    assert result.seconds < 5


def test_step_with_lost_response_is_judged_by_observation(monkeypatch: pytest.MonkeyPatch) -> None:
    """The action took effect although it raised NoAnswer."""
    with replace_action(monkeypatch, StepAction.SWITCH, NoAnswer(Text("timed out", "超时"))):
        result = run_bound_step(step(SWITCH), PLANNED, observe_in_turn(HEALTHY, HEALTHY, LED))

    assert result.answer is Tristate.YES


def test_step_that_causes_split_brain_fails(monkeypatch: pytest.MonkeyPatch) -> None:
    """Both clusters have a primary, which violates invariant X01."""
    both = replace(LED, nodes={**LED.nodes, "changle": ObservedNode(NodeRole.PRIMARY)})
    with replace_action(monkeypatch, StepAction.SWITCH):
        result = run_bound_step(step(SWITCH), PLANNED, observe_in_turn(HEALTHY, both))

    assert (result.answer, result.acted) == (Tristate.NO, True)
    assert "X01" in result.detail.en


def test_only_stopping_databases_is_allowed_during_split_brain() -> None:
    """The active sites regained power while the DR site was primary."""
    both = replace(LED, nodes={**LED.nodes, "changle": ObservedNode(NodeRole.PRIMARY)})
    found = {
        rule.id: [one.invariant.id for one in find_violations(both, PLANNED, step(rule, "donghai"), before=True)]
        for rule in (STOP_CITY, UNFENCE_STOPPED)
    }

    assert found == {"stop-city": [], "unfence-stopped": ["X01"]}


@pytest.mark.parametrize(("fenced", "acts"), [(Tristate.YES, 1), (Tristate.NO, 0), (Tristate.UNKNOWN, 0)])
def test_lease_release_requires_fenced_lost_site(fenced: Tristate, acts: int, monkeypatch: pytest.MonkeyPatch) -> None:
    """No standby is promoted while the old primary may be reachable."""
    lost, taken = LOST.with_site("donghai", fenced=fenced), FAILED_OVER.with_site("donghai", fenced=fenced)
    with replace_action(monkeypatch, StepAction.RELEASE_LEASE) as calls:
        run_bound_step(step(RELEASE_LEASE), CONTEXT, observe_in_turn(lost, taken) if acts else observe_in_turn(lost))

    assert calls.count == acts


@pytest.mark.parametrize(("polls", "completes"), [(10**6, True), (0, False)])
@pytest.mark.parametrize("before", [LOST, replace(LOST, copies=None)], ids=["action", "guard"])
def test_step_outlasts_its_timeout_only_with_progress(before, polls, completes, monkeypatch):
    """Promoting the standby takes many times the step's timeout."""
    monkeypatch.setattr("dr_drills.failover.step.POLL_INTERVAL_S", 0.02)
    action = BoundAction(lambda _: None, progress=Advancing(polls))

    result = run_step(step(AWAIT_LEASE, timeout_s=0.05), CONTEXT, action, observe_in_turn(*[before] * 20, FAILED_OVER))

    assert (result.answer is Tristate.YES) == completes
