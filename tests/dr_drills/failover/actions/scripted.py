"""Worlds in a row, one for each look, and steps with their time cut short."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from contextlib import contextmanager
from dataclasses import dataclass, replace
from itertools import chain, repeat

import pytest

from dr_drills.failover.actions.registry import ACTION_SPECS, ActionSpec
from dr_drills.failover.actions.tools import ActionTools
from dr_drills.failover.observe.evidence import StepEvidence
from tests.dr_drills import city
from tests.dr_drills.pretence import KEYS
from topology.planning.cluster_state import ClusterState, NodeRole, ObservedNode, ObservedSite, Tristate
from topology.planning.steps import PlanContext, PlanStep, StepAction, StepRule

SITES = ("donghai", "anxi", "changle")
CASE = PlanContext(("donghai",), "anxi")
NODES = {
    "donghai": ObservedNode(NodeRole.PRIMARY),
    "anxi": ObservedNode(),
    "changle": ObservedNode(NodeRole.STANDBY_LEADER),
}
WELL = ClusterState(
    {site: ObservedSite() for site in SITES}, NODES, ("donghai", "anxi"), "changle", "donghai", frozenset({"anxi"})
)
LOST = replace(WELL, nodes={**NODES, "donghai": ObservedNode(NodeRole.UNKNOWN)}).with_site(
    "donghai", reached=Tristate.NO, off=Tristate.UNKNOWN
)
TAKEN = replace(LOST, holder="anxi", nodes={**LOST.nodes, "anxi": ObservedNode(NodeRole.PRIMARY)}, copies=frozenset())


def step(rule: StepRule, target: str = "anxi", timeout_s: float = 1.0) -> PlanStep:
    return PlanStep(replace(rule, timeout_s=timeout_s), target)


def tools() -> ActionTools:
    made = ActionTools.for_service(city.everyone(), "citizen-db", KEYS)
    made.record_evidence(StepEvidence())
    return made


def looks(*worlds: ClusterState) -> Callable[[], ClusterState]:
    """Return what sees these worlds, the last one for ever."""
    row: Iterator[ClusterState] = chain(worlds, repeat(worlds[-1]))
    return lambda: next(row)


@dataclass
class Calls:
    """Counts what an action does instead of its own; raises what it is given."""

    failure: Exception | None = None
    count: int = 0

    def __call__(self, *_: object) -> None:
        self.count += 1
        if self.failure:
            raise self.failure


@contextmanager
def acting(patch: pytest.MonkeyPatch, action: StepAction, failure: Exception | None = None) -> Iterator[Calls]:
    """Put a counter in the place of an action."""
    calls = Calls(failure)
    with patch.context() as inner:
        inner.setitem(ACTION_SPECS, action, ActionSpec(calls, repeats=ACTION_SPECS[action].repeats))
        yield calls
