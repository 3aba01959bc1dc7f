"""A cloud with two kinds of database: each service gets the steps and the driver of its kind."""

from dataclasses import replace
from datetime import UTC, datetime, timedelta
from types import SimpleNamespace

import pytest

from dr_drills.evidence.run_log import RunLog
from dr_drills.failover.drivers import ServiceDrivers
from dr_drills.failover.executor import PlanExecutor, PlanRequest
from dr_drills.failover.observe.loss import DataLossEstimate
from tests.dr_drills.drills.simulated_cloud import A_LOST, FAST, SERVICE, FakeStepResult, SimulatedCloud
from topology.planning.cluster_state import Tristate
from topology.planning.plan import RULES_BY_PLAN_KIND
from topology.planning.steps import PlanKind

KINDS = {"one": "postgresql", "two": "other"}
NOW = datetime(2026, 1, 1, tzinfo=UTC)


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


@pytest.mark.parametrize(
    ("services", "second", "expected"),
    [
        (("one", "two"), DataLossEstimate(NOW - timedelta(seconds=600), 1.0), (600, 101.0, 10 * 100 + 600 * 1)),
        (("one", "two"), DataLossEstimate(NOW - timedelta(seconds=600)), (600, None, None)),
        (("one", "two"), None, None),
        (("one",), None, (10, 100.0, 1000)),
    ],
)
def test_data_loss_adds_up_the_estimate_of_each_driver(services, second, expected):
    """Each service loses rows at its own rate for its own lag, and an unknown part makes the total unknown."""
    estimates = {"one": DataLossEstimate(NOW - timedelta(seconds=10), 100.0), "two": second}
    driver = SimpleNamespace(estimate_data_loss=lambda names, _site: estimates[names[0]])

    loss = ServiceDrivers(dict.fromkeys(KINDS.values(), driver), KINDS).estimate_data_loss(services, "c")

    assert (loss and (loss.seconds(NOW), loss.rows_per_s, loss.rows(NOW))) == expected
