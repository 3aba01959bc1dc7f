"""How `recover` observes the state of a cloud."""

from __future__ import annotations

from types import SimpleNamespace

import pytest

from dr_drills.drills.recovery import observe_stable_states
from tests.topology.planning.sites import OPERATOR
from tests.topology.planning.truth import SimulatedCloud
from topology.planning.cluster_state import NodeRole, Tristate
from topology.planning.recovery import diagnose_service


def test_slow_primary_is_not_considered_lost():
    """Polling continues although two observations in a row show no primary."""
    well = SimulatedCloud().observe(OPERATOR)
    slow = well.with_nodes({well.holder: NodeRole.UNKNOWN})
    worlds = iter({"db": state} for state in (slow, slow, well, well))
    connection = SimpleNamespace(observer=SimpleNamespace(observe_all=lambda: next(worlds)), fencer=None)

    assert diagnose_service(slow).situation == "nobody-leads"
    assert diagnose_service(observe_stable_states(connection, lambda _: None)["db"]).is_healthy


@pytest.mark.parametrize(
    ("hosts", "situation"),
    [
        ({"db-b": False, "etcd-c": None}, "well"),
        ({"db-b": True, "etcd-c": None}, "take-over-left"),
        ({"db-b": False, "etcd-c": True}, "take-over-left"),
    ],
)
def test_unreachable_host_does_not_indicate_fence(hosts, situation):
    """A fence that only some hosts report still counts."""
    state = SimulatedCloud().observe(OPERATOR).with_site("a", fenced=Tristate.UNKNOWN)
    borders = SimpleNamespace(read_fences=lambda: {"a": hosts})
    connection = SimpleNamespace(observer=SimpleNamespace(observe_all=lambda: {"db": state}), fencer=borders)

    assert diagnose_service(observe_stable_states(connection, lambda _: None)["db"]).situation == situation
