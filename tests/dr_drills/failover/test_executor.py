"""The plan executor: several databases advance together, and waits and retries are bounded."""

from dataclasses import replace

import pytest

from commands.drill.events import format_event
from dr_drills.drills.forecast import predict_steps
from dr_drills.evidence.journal.event import EventKind
from dr_drills.evidence.run_log import RunLog
from dr_drills.failover.actions.errors import NeedsOperator
from dr_drills.failover.executor import GUARD_TIMEOUT_S, WAIT_NOTICE_S, PlanExecutor, PlanRequest
from dr_drills.failover.step import BoundAction, run_step
from govcloud.errors import GateRefused, OutcomeUnknown
from govcloud.parallel import NoAnswer
from govcloud.text import Text
from tests.dr_drills.drills.simulated_cloud import A_LOST, FAST, SERVICE, FakeStepResult, SimulatedCloud
from tests.dr_drills.failover.actions.scripted import Advancing
from topology.planning.cluster_state import Tristate
from topology.planning.steps import PlanKind, StepAction


def execute_failover(cloud, services=(SERVICE,)):
    with cloud.begin(FAST) as journal:
        executor = PlanExecutor(RunLog(journal, lambda _: None, cloud.monotonic), cloud, cloud, approved=False)
        executor.execute_plans([PlanRequest(PlanKind.FAILOVER, A_LOST)], services)
        return journal.events


def fail_over(folder, done, **first):
    """Fail over two databases whose steps all succeed; `first` overrides fields of the first one's state."""
    cloud = SimulatedCloud(folder, "b")
    states = {"one": replace(cloud.observe_services()[SERVICE], **first), "two": cloud.observe_services()[SERVICE]}
    predicted = predict_steps(replace(FAST, services=tuple(states), afterwards=()), states)

    def act(service, step, context):
        done.append((step.rule.id, service))
        states[service] = step.rule.expect(states[service], context, step.target)
        return FakeStepResult(Tristate.YES)

    cloud.observe_services, cloud.run_step = lambda: states, act
    execute_failover(cloud, tuple(states))
    return [(one.step.rule.id, one.service) for one in predicted]


def test_each_step_runs_for_all_databases_before_next(tmp_path):
    """The predicted plan has the same order."""
    done = []
    predicted = fail_over(tmp_path, done)

    assert done == [(rule, name) for rule in ("fence", "release-lease", "verify-write") for name in ("one", "two")]
    assert predicted == done


def test_blocked_database_does_not_delay_another(tmp_path):
    """The first has no synchronous standby, which is reported once the second has failed over."""
    done = []
    with pytest.raises(GateRefused, match="release-lease"):
        fail_over(tmp_path, done, copies=frozenset())

    assert done == [("fence", "two"), ("release-lease", "two"), ("verify-write", "two")]


def test_blocked_database_delays_shared_step(tmp_path, monkeypatch):
    """The plans are the same, but one of their actions is marked as shared."""
    monkeypatch.setattr("dr_drills.failover.executor.SHARED_ACTIONS", {StepAction.RELEASE_LEASE})
    done = []
    with pytest.raises(GateRefused):
        fail_over(tmp_path, done, copies=frozenset())

    assert done == [("fence", "two")]


@pytest.mark.parametrize("polls", [0, 20])
def test_unmet_guard_is_awaited_until_progress_ends(polls, tmp_path):
    """The timeout counts from the last progress."""
    cloud = SimulatedCloud(tmp_path, "b")
    states, began = {SERVICE: replace(cloud.observe_services()[SERVICE], copies=None)}, cloud.now

    def sleep(_seconds):
        cloud.now += 10

    cloud.observe_services, cloud.sleep, cloud.watch_step = lambda: states, sleep, lambda *_: Advancing(polls)
    with pytest.raises(GateRefused):
        execute_failover(cloud)
    assert cloud.now - began == pytest.approx(10 * polls + GUARD_TIMEOUT_S, abs=10)


@pytest.mark.parametrize(("blocked_s", "count"), [(WAIT_NOTICE_S / 2, 0), (WAIT_NOTICE_S * 5, 1)])
def test_long_wait_for_a_precondition_is_recorded_once(blocked_s, count, tmp_path):
    """A short wait is normal right after a fault, and leaves no event."""
    cloud = SimulatedCloud(tmp_path, "b")
    observe, until = cloud.observe_services, cloud.now + blocked_s
    cloud.observe_services = lambda: (
        {SERVICE: replace(observe()[SERVICE], copies=None)} if cloud.now < until else observe()
    )

    waits = [event for event in execute_failover(cloud) if event.kind == EventKind.STEP_WAITING]

    assert [(event.row, bool(event.data["reason"]["zh"])) for event in waits] == [("release-lease", True)] * count


@pytest.mark.parametrize(("is_final", "attempts"), [(True, 1), (False, 3)])
def test_step_with_final_failure_is_not_retried(is_final, attempts, tmp_path):
    """Any other failed step is attempted three times."""
    cloud, calls = SimulatedCloud(tmp_path, "b"), []
    cloud.run_step = lambda *_: calls.append(1) or FakeStepResult(Tristate.UNKNOWN, is_final=is_final)

    with pytest.raises(OutcomeUnknown):
        execute_failover(cloud)
    assert len(calls) == attempts


@pytest.mark.parametrize(("unanswered", "shown"), [(0, ": refused, "), (1, ": OUTCOME UNKNOWN, ")])
def test_refused_action_is_in_doubt_only_after_an_earlier_attempt(unanswered, shown, tmp_path):
    """The action repeats, as all of MySQL's do. An attempt without a response may still take effect."""
    cloud, events = SimulatedCloud(tmp_path, "b"), []
    errors = [NeedsOperator(Text("locked", "已锁定")), *[NoAnswer(Text("timed out", "超时"))] * unanswered]

    def fail(_state):
        raise errors.pop()

    action, state = BoundAction(fail, repeats=True), cloud.observe_services()[SERVICE]
    cloud.run_step = lambda _, step, context: run_step(step, context, action, lambda: state)
    with cloud.begin(FAST) as journal:
        executor = PlanExecutor(RunLog(journal, events.append, cloud.monotonic), cloud, cloud, approved=False)
        with pytest.raises(GateRefused, match="locked"):
            executor.execute_plans([PlanRequest(PlanKind.FAILOVER, A_LOST)], [SERVICE])

    assert shown in format_event(events[-1]).en
