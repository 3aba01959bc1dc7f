"""What `recover` takes for the state of a cloud."""

from __future__ import annotations

from types import SimpleNamespace

import pytest

from dr_drills.drills.recovery import observe_stable_states
from tests.topology.planning.sites import OPERATOR
from tests.topology.planning.truth import Truth
from topology.planning.cluster_state import NodeRole, Tristate
from topology.planning.recovery import diagnose_service


def test_primary_that_is_slow_to_answer_is_not_taken_for_lost():
    """Two looks agree that nobody leads, and both are wrong."""
    well = Truth().observe(OPERATOR)
    slow = well.with_nodes({well.holder: NodeRole.UNKNOWN})
    worlds = iter({"db": world} for world in (slow, slow, well, well))
    opened = SimpleNamespace(observer=SimpleNamespace(look=lambda: next(worlds)), borders=None)

    assert diagnose_service(slow).situation == "nobody-leads"
    assert diagnose_service(observe_stable_states(opened, lambda _: None)["db"]).is_healthy


@pytest.mark.parametrize(
    ("hosts", "situation"),
    [
        ({"db-b": False, "etcd-c": None}, "well"),
        ({"db-b": True, "etcd-c": None}, "take-over-left"),
        ({"db-b": False, "etcd-c": True}, "take-over-left"),
    ],
)
def test_host_that_is_down_is_not_taken_for_a_fence(hosts, situation):
    """A fence that only some hosts list still counts."""
    world = Truth().observe(OPERATOR).with_site("a", fenced=Tristate.UNKNOWN)
    borders = SimpleNamespace(fenced=lambda: {"a": hosts})
    opened = SimpleNamespace(observer=SimpleNamespace(look=lambda: {"db": world}), borders=borders)

    assert diagnose_service(observe_stable_states(opened, lambda _: None)["db"]).situation == situation
