"""Scripted cluster states, fake actions, and steps with short timeouts."""

from collections.abc import Callable, Iterator
from contextlib import contextmanager
from dataclasses import dataclass, replace
from itertools import chain, repeat

import pytest

from dr_drills.failover.actions.tools import ActionTools
from dr_drills.failover.observe.evidence import StepEvidence
from dr_drills.failover.observe.progress import ProgressWatch
from dr_drills.failover.postgresql import ACTION_SPECS, ActionSpec
from tests.dr_drills import city
from tests.dr_drills.pretence import KEYS
from topology.planning.cluster_state import ClusterState, NodeRole, ObservedNode, ObservedSite, Tristate
from topology.planning.steps import PlanContext, PlanStep, StepAction, StepRule

SITES = ("donghai", "anxi", "changle")
CONTEXT = PlanContext(("donghai",), "anxi")
NODES = {
    "donghai": ObservedNode(NodeRole.PRIMARY),
    "anxi": ObservedNode(),
    "changle": ObservedNode(NodeRole.STANDBY_LEADER),
}
HEALTHY = ClusterState(
    {site: ObservedSite() for site in SITES}, NODES, ("donghai", "anxi"), "changle", "donghai", frozenset({"anxi"})
)
LOST = replace(HEALTHY, nodes={**NODES, "donghai": ObservedNode(NodeRole.UNKNOWN)}).with_site(
    "donghai", reached=Tristate.NO, off=Tristate.UNKNOWN
)
FAILED_OVER = replace(
    LOST, holder="anxi", nodes={**LOST.nodes, "anxi": ObservedNode(NodeRole.PRIMARY)}, copies=frozenset()
)


def step(rule: StepRule, target: str = "anxi", timeout_s: float = 1.0) -> PlanStep:
    return PlanStep(replace(rule, timeout_s=timeout_s), target)


def tools() -> ActionTools:
    action_tools = ActionTools.for_service(city.everyone(), "citizen-db", KEYS)
    action_tools.record_evidence(StepEvidence())
    return action_tools


def observe_in_turn(*states: ClusterState) -> Callable[[], ClusterState]:
    """Return an observe function that yields these states in order, then repeats the last."""
    row: Iterator[ClusterState] = chain(states, repeat(states[-1]))
    return lambda: next(row)


class Advancing(ProgressWatch):
    """Reports progress for a number of polls, and none after that."""

    def __init__(self, polls: int) -> None:
        super().__init__()
        self.polls = polls

    def has_advanced(self) -> bool:
        self.polls -= 1
        return self.polls >= 0


@dataclass
class Calls:
    """A fake action that counts its calls and raises `failure`, if set."""

    failure: Exception | None = None
    count: int = 0

    def __call__(self, *_: object) -> None:
        self.count += 1
        if self.failure:
            raise self.failure


@contextmanager
def replace_action(patch: pytest.MonkeyPatch, action: StepAction, failure: Exception | None = None) -> Iterator[Calls]:
    """Replace an action with a call counter."""
    calls = Calls(failure)
    with patch.context() as inner:
        inner.setitem(ACTION_SPECS, action, ActionSpec(calls, repeats=ACTION_SPECS[action].repeats))
        yield calls
