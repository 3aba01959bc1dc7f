"""One step: guarded, done once, watched until it is done."""

from __future__ import annotations

from dataclasses import replace

import pytest

from dr_drills.failover.actions import execute
from dr_drills.failover.actions.errors import Refused
from dr_drills.failover.actions.execute import run_step
from dr_drills.failover.actions.safety import find_violations
from govcloud.parallel import NoAnswer
from govcloud.text import Text
from tests.dr_drills.failover.actions.scripted import CASE, LOST, NODES, TAKEN, WELL, acting, looks, step, tools
from topology.planning.city_rules import AWAIT_LEASE, RELEASE_LEASE, SWITCH
from topology.planning.cluster_state import UNKNOWN_SITE, ClusterState, NodeRole, ObservedNode, Tristate
from topology.planning.dr_rules import STOP_CITY, UNFENCE_STOPPED
from topology.planning.steps import PlanContext, StepAction

PLANNED = PlanContext((), "anxi")
LED = replace(WELL, holder="anxi", nodes={**NODES, "donghai": ObservedNode(), "anxi": ObservedNode(NodeRole.PRIMARY)})


@pytest.fixture(autouse=True)
def _fast(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(execute, "POLL_INTERVAL_S", 0.005)
    monkeypatch.setattr(execute, "GUARD_WAIT_S", 0.1)


def test_step_that_waits_ends_when_it_is_seen_done() -> None:
    """The lease runs out by itself; the step ends with the look that shows the new primary."""
    told = run_step(step(AWAIT_LEASE), CASE, tools(), looks(LOST, LOST, LOST, TAKEN))

    assert (told.answer, told.world) == (Tristate.YES, TAKEN)


def test_step_that_is_done_already_is_not_done_again(monkeypatch: pytest.MonkeyPatch) -> None:
    """After an interruption the same step is harmless."""
    with acting(monkeypatch, StepAction.SWITCH) as calls:
        told = run_step(step(SWITCH), PLANNED, tools(), looks(LED))

    assert (told.answer, told.acted, calls.count) == (Tristate.YES, False, 0)


def test_step_whose_guard_does_not_hold_touches_nothing(monkeypatch: pytest.MonkeyPatch) -> None:
    """The other site is no copy: it may lack an acknowledged write."""
    with acting(monkeypatch, StepAction.SWITCH) as calls:
        told = run_step(step(SWITCH), PLANNED, tools(), looks(replace(WELL, copies=frozenset())))

    assert (told.answer, told.acted, calls.count) == (Tristate.NO, False, 0)


@pytest.mark.parametrize("unknown", [replace(WELL, copies=None), replace(WELL, holder=UNKNOWN_SITE)])
def test_step_whose_guard_stays_unknown_touches_nothing(unknown: ClusterState, monkeypatch: pytest.MonkeyPatch) -> None:
    """Not known is never a pass."""
    with acting(monkeypatch, StepAction.SWITCH) as calls:
        told = run_step(step(SWITCH), PLANNED, tools(), looks(unknown))

    assert (told.answer, told.acted, calls.count) == (Tristate.NO, False, 0)


def test_step_waits_for_a_guard_that_is_open_for_a_moment() -> None:
    """While the store elects, nothing is known; a moment later it is."""
    electing = replace(LOST, quorum=Tristate.UNKNOWN, holder=UNKNOWN_SITE, copies=None)

    assert run_step(step(AWAIT_LEASE), CASE, tools(), looks(electing, electing, LOST, TAKEN)).answer is Tristate.YES


def test_step_acts_once_however_long_it_takes(monkeypatch: pytest.MonkeyPatch) -> None:
    """A change that is under way is not asked for again."""
    with acting(monkeypatch, StepAction.SWITCH) as calls:
        told = run_step(step(SWITCH), PLANNED, tools(), looks(WELL, WELL, WELL, WELL, LED))

    assert (told.answer, calls.count) == (Tristate.YES, 1)


def test_step_that_is_not_seen_done_in_time_is_unknown(monkeypatch: pytest.MonkeyPatch) -> None:
    """It may have happened; nobody may count on either."""
    with acting(monkeypatch, StepAction.SWITCH):
        told = run_step(step(SWITCH, timeout_s=0.05), PLANNED, tools(), looks(WELL))

    assert (told.answer, told.acted) == (Tristate.UNKNOWN, True)


def test_step_that_was_refused_ends_at_once(monkeypatch: pytest.MonkeyPatch) -> None:
    """What will not happen is not waited for."""
    with acting(monkeypatch, StepAction.SWITCH, Refused(Text("no candidate", "没有候选"))):
        told = run_step(step(SWITCH, timeout_s=30), PLANNED, tools(), looks(WELL))

    assert (told.answer, told.detail.en) == (Tristate.NO, "no candidate")
    assert told.seconds < 5


def test_step_without_an_answer_is_judged_by_what_is_seen(monkeypatch: pytest.MonkeyPatch) -> None:
    """The answer was lost, the deed was not."""
    with acting(monkeypatch, StepAction.SWITCH, NoAnswer(Text("timed out", "超时"))):
        told = run_step(step(SWITCH), PLANNED, tools(), looks(WELL, WELL, LED))

    assert told.answer is Tristate.YES


def test_step_that_leaves_two_sides_writing_is_a_failure(monkeypatch: pytest.MonkeyPatch) -> None:
    """Both clusters have a primary: whatever else is done, that is not."""
    both = replace(LED, nodes={**LED.nodes, "changle": ObservedNode(NodeRole.PRIMARY)})
    with acting(monkeypatch, StepAction.SWITCH):
        told = run_step(step(SWITCH), PLANNED, tools(), looks(WELL, both))

    assert (told.answer, told.acted) == (Tristate.NO, True)
    assert "X01" in told.detail.en


def test_only_what_stops_a_side_may_be_done_while_two_write() -> None:
    """The city got its power back while the DR site led: its databases are stopped first, nothing else is touched."""
    both = replace(LED, nodes={**LED.nodes, "changle": ObservedNode(NodeRole.PRIMARY)})
    found = {
        rule.id: [one.invariant.id for one in find_violations(both, PLANNED, step(rule, "donghai"), before=True)]
        for rule in (STOP_CITY, UNFENCE_STOPPED)
    }

    assert found == {"stop-city": [], "unfence-stopped": ["X01"]}


@pytest.mark.parametrize(("fenced", "acts"), [(Tristate.YES, 1), (Tristate.NO, 0), (Tristate.UNKNOWN, 0)])
def test_step_that_takes_the_lease_needs_the_lost_site_shut_out(
    fenced: Tristate, acts: int, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Nobody is promoted beside a primary that may still be heard."""
    lost, taken = LOST.with_site("donghai", fenced=fenced), TAKEN.with_site("donghai", fenced=fenced)
    with acting(monkeypatch, StepAction.RELEASE_LEASE) as calls:
        run_step(step(RELEASE_LEASE), CASE, tools(), looks(lost, taken) if acts else looks(lost))

    assert calls.count == acts
