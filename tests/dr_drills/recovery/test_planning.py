"""How `recover` observes the state of a cloud, and which databases `switchover` moves."""

from dataclasses import replace
from types import SimpleNamespace

import pytest

from dr_drills.recovery import planning
from dr_drills.recovery.planning import observe_stable_states
from govcloud.errors import WrongUsage
from tests.topology.planning.sites import OPERATOR
from tests.topology.planning.truth import SimulatedCloud
from topology.planning.cluster_state import NodeRole, Tristate
from topology.planning.recovery import diagnose_service


def test_slow_primary_is_not_considered_lost():
    """Polling continues although two observations in a row show no primary."""
    well = SimulatedCloud().observe(OPERATOR)
    slow = well.with_nodes({well.holder: NodeRole.UNKNOWN})
    worlds = iter({"db": state} for state in (slow, slow, well, well))
    tools = SimpleNamespace(observer=SimpleNamespace(observe_all=lambda: next(worlds)), fencer=None)

    assert diagnose_service(slow).situation == "nobody-leads"
    assert diagnose_service(observe_stable_states(tools, lambda _: None)["db"]).is_healthy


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
    tools = SimpleNamespace(observer=SimpleNamespace(observe_all=lambda: {"db": state}), fencer=borders)

    assert diagnose_service(observe_stable_states(tools, lambda _: None)["db"]).situation == situation


def list_moved_databases(monkeypatch, states, service):
    monkeypatch.setattr(planning, "observe_stable_states", lambda *_: states)
    monkeypatch.setattr(planning, "_plan_request", lambda _tools, _states, services, _request: services)
    return planning.plan_switchover(
        SimpleNamespace(deployed=SimpleNamespace(cloud=SimpleNamespace(name="city"))), service=service
    )


@pytest.mark.parametrize(("service", "moved"), [("", ("cases", "payments")), ("payments", ("payments",))])
def test_switchover_moves_the_chosen_databases(monkeypatch, service, moved):
    """Without --service, all of them move."""
    states = dict.fromkeys(("cases", "payments"), SimulatedCloud().observe(OPERATOR))

    assert list_moved_databases(monkeypatch, states, service) == moved


@pytest.mark.parametrize(("service", "where"), [("other", "city"), ("cases", "cases")])
def test_switchover_refuses_an_unknown_or_single_site_database(monkeypatch, service, where):
    """Both are usage errors."""
    state = SimulatedCloud().observe(OPERATOR)

    with pytest.raises(WrongUsage) as refusal:
        list_moved_databases(monkeypatch, {"cases": replace(state, city=(state.holder,))}, service)
    assert refusal.value.where == where
