"""Tests that maintenance moves a primary only after the planner's guards, or a check of the candidate, allow it."""

from dataclasses import replace
from itertools import chain, repeat
from types import SimpleNamespace
from unittest.mock import Mock

import pytest

from dr_drills.failover import postgresql, step
from dr_drills.failover.observe.progress import ProgressWatch
from govcloud.errors import GateRefused
from govcloud.parallel import NoAnswer
from govcloud.text import Text
from inventories.fleet import Fleet
from operations.maintenance import switchover
from tests.dr_drills import city
from tests.dr_drills.city import PRIMARY, STANDBY
from tests.dr_drills.error_codes import raises_code
from tests.dr_drills.pretence import KEYS
from topology.planning.cluster_state import UNKNOWN_SITE, ClusterState, NodeRole, ObservedNode, ObservedSite, Tristate
from topology.planning.steps import StepAction

REFUSED = "maintenance-switchover-refused"
REMOVED = "citizen-db-donghai-2"
NODES = {
    "donghai": ObservedNode(NodeRole.PRIMARY),
    "anxi": ObservedNode(),
    "changle": ObservedNode(NodeRole.STANDBY_LEADER),
}
HEALTHY = ClusterState(
    dict.fromkeys(NODES, ObservedSite()), NODES, ("donghai", "anxi"), "changle", "donghai", frozenset({"anxi"})
)
SWITCHED = replace(HEALTHY, holder="anxi").with_nodes({"donghai": NodeRole.STANDBY, "anxi": NodeRole.PRIMARY})
UNSAFE = {
    "no-sync-standby": replace(HEALTHY, copies=frozenset()),
    "no-etcd-quorum": replace(HEALTHY, quorum=Tristate.NO),
    "lease-unknown": replace(HEALTHY, holder=UNKNOWN_SITE),
    "dr-is-primary-too": HEALTHY.with_nodes({"changle": NodeRole.PRIMARY}),
}


def build_cloud(**variables):
    """Return the deployed Quanzhou cloud, with some variables of every host replaced and one host removed."""
    hosts = {name: {**host_vars, **variables} for name, host_vars in city.variables().items()}
    configured = SimpleNamespace(read=lambda: dict.fromkeys((*hosts, REMOVED)))
    fleet = Fleet.from_variables(hosts)
    return SimpleNamespace(
        operator=Mock(),
        configured_fleet=fleet,
        configured_variables=hosts,
        configured=configured,
        inventory=None,
        note=Mock(),
    )


@pytest.fixture(autouse=True)
def patroni(monkeypatch):
    """Replace all network access; `switch` is the planned action, `request` the direct call, `members` its input."""
    mocks = SimpleNamespace(switch=Mock(return_value=None), request=Mock(), members=[])
    spec = replace(postgresql.ACTION_SPECS[StepAction.SWITCH], act=mocks.switch)
    monkeypatch.setitem(postgresql.ACTION_SPECS, StepAction.SWITCH, spec)
    monkeypatch.setattr(postgresql, "watch_servers", lambda *_: ProgressWatch())
    monkeypatch.setattr(step, "GUARD_WAIT_S", 0.0)
    for name, value in {
        "PLAN_TIMEOUT_S": 0.0,
        "connect_hosts": Mock(),
        "build_probe_credentials": lambda _: KEYS,
        "ClusterObserver": None,
        "send_patroni_request": mocks.request,
        "read_cluster_members": lambda *_: mocks.members,
    }.items():
        monkeypatch.setattr(switchover, name, value)
    return mocks


def observe_in_turn(monkeypatch, *states):
    """Make the observer return these states in turn, and then repeat the last one."""
    remaining = chain(states, repeat(states[-1]))
    observer = SimpleNamespace(
        evidence={},
        observe_service=lambda _: next(remaining),
        observe_unless_fresh=lambda: {"citizen-db": next(remaining)},
    )
    monkeypatch.setattr(switchover, "ClusterObserver", lambda *_, **__: observer)


def member(name, role, state="streaming", lag=0):
    return {"name": name, "role": role, "state": state, "lag": lag}


def test_move_to_the_other_site_runs_the_planned_step(patroni, monkeypatch):
    """No request bypasses the step runner."""
    observe_in_turn(monkeypatch, HEALTHY, HEALTHY, SWITCHED)

    assert switchover.switch_over_from(build_cloud(), PRIMARY)
    assert [call.args[2].to for call in patroni.switch.call_args_list] == ["anxi"]
    patroni.request.assert_not_called()


@pytest.mark.parametrize("name", UNSAFE)
@pytest.mark.parametrize("before", [(), (HEALTHY,)], ids=["when-planning", "after-planning"])
def test_unmet_guard_refuses_the_move(patroni, monkeypatch, before, name):
    """The state is checked both by the planner and again just before the step."""
    observe_in_turn(monkeypatch, *before, UNSAFE[name])

    with raises_code(GateRefused, REFUSED):
        switchover.switch_over_from(build_cloud(), PRIMARY)
    patroni.switch.assert_not_called()
    patroni.request.assert_not_called()


def test_asynchronous_cluster_switches_to_a_streaming_replica(patroni):
    """A request without a response is reported as unconfirmed."""
    cloud = build_cloud(patroni_synchronous=False)
    patroni.members = [member(PRIMARY, "leader", "running"), member(STANDBY, "replica")]

    assert switchover.switch_over_from(cloud, PRIMARY)
    assert patroni.request.call_args.args[4] == {"leader": PRIMARY, "candidate": STANDBY}
    patroni.request.side_effect = NoAnswer(Text("timeout", "超时"))
    assert not switchover.switch_over_from(cloud, PRIMARY)


def test_removed_primary_hands_over_to_the_synchronous_standby(patroni):
    """An asynchronous replica is not chosen, even with less lag."""
    patroni.members = [member(REMOVED, "leader"), member(PRIMARY, "replica"), member(STANDBY, "sync_standby", lag=9)]

    switchover.switch_over_removed_primaries(build_cloud(), services=("of-another-department",))
    patroni.request.assert_not_called()
    switchover.switch_over_removed_primaries(build_cloud())

    assert [call.args[4] for call in patroni.request.call_args_list] == [{"leader": REMOVED, "candidate": STANDBY}]


@pytest.mark.parametrize(
    "standby",
    [member(STANDBY, "replica"), member(STANDBY, "sync_standby", "stopped"), member("unknown-1", "sync_standby")],
    ids=["asynchronous", "stopped", "not-in-topology"],
)
def test_removed_primary_without_a_ready_standby_is_refused(patroni, standby):
    """The deployment stops before it deletes the primary's server."""
    patroni.members = [member(REMOVED, "leader"), standby]

    with raises_code(GateRefused, REFUSED):
        switchover.switch_over_removed_primaries(build_cloud())
    patroni.request.assert_not_called()
