"""Plans of several databases advance together, because they share fences, the store and the route."""

from __future__ import annotations

from dataclasses import replace

import pytest

from dr_drills.drills.forecast import predict_steps
from dr_drills.drills.resolution import PlanRequest
from dr_drills.evidence.run_log import RunLog
from dr_drills.failover.executor import PlanExecutor
from govcloud.errors import GateRefused
from tests.dr_drills.drills.stand import A_LOST, FAST, SERVICE, Done, Stand
from topology.planning.cluster_state import Tristate
from topology.planning.steps import PlanKind, StepAction


def fail_over(folder, done, **first):
    """Fail two databases over, each in a world that does what its steps expect; `first` changes the first one's."""
    cloud = Stand(folder, "b")
    worlds = {"one": replace(cloud.look()[SERVICE], **first), "two": cloud.look()[SERVICE]}
    foreseen = predict_steps(replace(FAST, services=tuple(worlds), afterwards=()), worlds)

    def act(service, step, case):
        done.append((step.rule.id, service))
        worlds[service] = step.rule.expect(worlds[service], case, step.target)
        return Done(Tristate.YES)

    ops = replace(cloud.operations(), observe=lambda: worlds, act=act)
    with cloud.begin(FAST) as journal:
        courses = PlanExecutor(RunLog(journal, ops.tell, ops.seconds), ops, approved=False)
        courses.execute_plans([PlanRequest(PlanKind.FAILOVER, A_LOST)], tuple(worlds))
    return [(one.step.rule.id, one.service) for one in foreseen]


def test_each_step_is_taken_for_all_databases_before_the_next(tmp_path):
    """The plan that is shown beforehand has the same order."""
    done = []
    foreseen = fail_over(tmp_path, done)

    assert done == [(rule, name) for rule in ("fence", "release-lease", "verify-write") for name in ("one", "two")]
    assert foreseen == done


def test_database_that_is_refused_does_not_hold_up_another(tmp_path):
    """The first has no synchronous copy; that is said once the second one serves."""
    done = []
    with pytest.raises(GateRefused, match="release-lease"):
        fail_over(tmp_path, done, copies=frozenset())

    assert done == [("fence", "two"), ("release-lease", "two"), ("verify-write", "two")]


def test_database_that_is_refused_holds_up_a_shared_step(tmp_path, monkeypatch):
    """The same plans, with a step of them counted as shared."""
    monkeypatch.setattr("dr_drills.failover.executor.SHARED_ACTIONS", {StepAction.RELEASE_LEASE})
    done = []
    with pytest.raises(GateRefused):
        fail_over(tmp_path, done, copies=frozenset())

    assert done == [("fence", "two")]
