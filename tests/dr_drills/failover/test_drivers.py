"""A cloud with two kinds of database: each service gets the steps and the driver of its kind."""

from __future__ import annotations

from dataclasses import replace
from types import SimpleNamespace

import pytest

from dr_drills.evidence.run_log import RunLog
from dr_drills.failover.drivers import ServiceDrivers
from dr_drills.failover.executor import PlanExecutor, PlanRequest
from tests.dr_drills.drills.simulated_cloud import A_LOST, FAST, SERVICE, FakeStepResult, SimulatedCloud
from topology.planning.cluster_state import Tristate
from topology.planning.plan import RULES_BY_PLAN_KIND
from topology.planning.steps import PlanKind

KINDS = {"one": "postgresql", "two": "other"}


def fail_over(folder):
    """Fail over one service of each kind, and return each step with the kind of the driver that ran it."""
    cloud, done = SimulatedCloud(folder, "b"), []

    def build_driver(name, kind):
        states = {name: replace(cloud.observe_services()[SERVICE], kind=kind)}

        def run_step(service, step, context):
            done.append((step.rule.id, kind))
            states[service] = step.rule.expect(states[service], context, step.target)
            return FakeStepResult(Tristate.YES)

        return SimpleNamespace(observe_services=lambda: states, run_step=run_step)

    drivers = ServiceDrivers({kind: build_driver(name, kind) for name, kind in KINDS.items()}, KINDS)
    with cloud.begin(FAST) as journal:
        executor = PlanExecutor(RunLog(journal, lambda _: None, cloud.monotonic), drivers, cloud, approved=False)
        executor.execute_plans([PlanRequest(PlanKind.FAILOVER, A_LOST)], tuple(KINDS))
    return done


def test_services_run_their_own_steps_in_one_order(tmp_path, monkeypatch):
    """The other kind takes only the fence, and both are fenced before a standby is promoted."""
    rules = RULES_BY_PLAN_KIND[PlanKind.FAILOVER]
    shared = [replace(rule, kinds=frozenset(KINDS.values())) if rule.id == "fence" else rule for rule in rules]
    monkeypatch.setitem(RULES_BY_PLAN_KIND, PlanKind.FAILOVER, tuple(shared))

    assert fail_over(tmp_path) == [
        ("fence", "postgresql"),
        ("fence", "other"),
        ("release-lease", "postgresql"),
        ("verify-write", "postgresql"),
    ]


def test_kind_without_steps_does_not_count_as_recovered(tmp_path):
    """An empty plan would mean that nothing is left to do."""
    with pytest.raises(LookupError, match="other"):
        fail_over(tmp_path)
