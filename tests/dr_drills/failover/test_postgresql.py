"""The PostgreSQL driver: its action table, its requirement checks, and running a step."""

from dataclasses import replace
from types import SimpleNamespace

import pytest

from dr_drills.failover.actions.tools import ActionTools
from dr_drills.failover.postgresql import ACTION_SPECS, PatroniDriver, check_action_requirements
from govcloud.errors import GateRefused
from tests.dr_drills import city
from tests.dr_drills.error_codes import raises_code
from tests.dr_drills.failover.actions.fakes import FakeFencer
from tests.dr_drills.failover.actions.scripted import CONTEXT, LOST, step, tools
from tests.dr_drills.pretence import KEYS
from topology.planning.city_rules import FORCE_ETCD, SWITCH, SWITCHOVER
from topology.planning.cluster_state import Tristate
from topology.planning.shared_rules import FENCE
from topology.planning.steps import PlanStep, StepAction, StepRule


def tools_with_credentials() -> ActionTools:
    action_tools = tools()
    action_tools.credentials = replace(KEYS, passwords={"restapi": "x"})
    return action_tools


def test_plan_with_met_requirements_is_accepted() -> None:
    """A switchover needs only the operator's credentials."""
    check_action_requirements([PlanStep(rule, "anxi") for rule in SWITCHOVER], tools_with_credentials())


def test_plan_without_ssh_names_action_that_needs_it() -> None:
    """The whole plan is refused, including its possible steps."""
    with raises_code(GateRefused, "action-requirement-missing", "force-store.*SSH"):
        check_action_requirements([PlanStep(SWITCH, "anxi"), PlanStep(FORCE_ETCD, "anxi")], tools_with_credentials())


def test_every_action_has_an_implementation() -> None:
    """The table covers every action that a plan can contain."""
    assert set(ACTION_SPECS) == set(StepAction)


@pytest.mark.parametrize(("rule", "reason"), [(FENCE, "fence.*firewalls"), (SWITCH, "switch.*Patroni")])
def test_missing_requirement_is_named_in_error(rule: StepRule, reason: str) -> None:
    """The error names the action and what it lacks."""
    with raises_code(GateRefused, "action-requirement-missing", reason):
        check_action_requirements([PlanStep(rule, "donghai")], tools())


def test_driver_runs_step_with_its_fencer_and_observer():
    """The step starts from the shared observation, and ends when a new one shows the fence."""
    fencer = FakeFencer()

    def observe(_service):
        return LOST.with_site("donghai", fenced=Tristate.YES if fencer.refused else Tristate.NO)

    observer = SimpleNamespace(
        evidence={}, observe_service=observe, observe_unless_fresh=lambda: {"citizen-db": observe("")}
    )
    driver = PatroniDriver(city.everyone(), KEYS, observer, fencer)

    result = driver.run_step("citizen-db", step(FENCE, "donghai"), CONTEXT)

    assert (result.answer, result.acted) == (Tristate.YES, True)
    assert fencer.refused == {("anxi", "donghai"), ("changle", "donghai")}
