"""What cannot be done is said before anything is."""

from __future__ import annotations

from dataclasses import replace

import pytest

from dr_drills.failover.actions.registry import ACTION_SPECS, check_action_requirements
from dr_drills.failover.actions.tools import ActionTools
from govcloud.errors import GateRefused
from tests.dr_drills.failover.actions.scripted import tools
from tests.dr_drills.pretence import KEYS
from topology.planning.city_rules import FORCE_ETCD, SWITCH, SWITCHOVER
from topology.planning.shared_rules import FENCE
from topology.planning.steps import PlanStep, StepAction, StepRule


def able() -> ActionTools:
    made = tools()
    made.keys = replace(KEYS, passwords={"restapi": "x"})
    return made


def test_require_of_a_plan_that_can_be_done_is_silent() -> None:
    """All of a switchover can be done with an operator's keys."""
    check_action_requirements([PlanStep(rule, "anxi") for rule in SWITCHOVER], able())


def test_require_without_a_way_into_hosts_names_what_needs_one() -> None:
    """What could be done of the plan does not begin either."""
    with pytest.raises(GateRefused, match="force-store cannot be done: no way into the hosts"):
        check_action_requirements([PlanStep(SWITCH, "anxi"), PlanStep(FORCE_ETCD, "anxi")], able())


def test_every_action_can_be_done() -> None:
    """A plan has no step that this program cannot do."""
    assert set(ACTION_SPECS) == set(StepAction)


@pytest.mark.parametrize(("rule", "reason"), [(FENCE, "no way to shut"), (SWITCH, "no password for Patroni")])
def test_require_without_the_means_names_what_lacks(rule: StepRule, reason: str) -> None:
    """What an action cannot do without is looked for first."""
    with pytest.raises(GateRefused, match=reason):
        check_action_requirements([PlanStep(rule, "donghai")], tools())
