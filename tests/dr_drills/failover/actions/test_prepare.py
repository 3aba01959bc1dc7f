"""A switchover is prepared only when the target standby is replaying and nearly caught up."""

from __future__ import annotations

from dataclasses import replace

import pytest

from dr_drills.failover.actions import patroni, prepare
from dr_drills.failover.observe.progress import ReplayStatus
from govcloud.parallel import NoAnswer
from tests.dr_drills import city
from tests.dr_drills.failover.actions.fakes import FakeCommandRunner
from tests.dr_drills.failover.actions.scripted import HEALTHY, step, tools
from topology.planning.cluster_state import NodeRole
from topology.planning.dr_rules import CITY_SWITCHOVER
from topology.planning.steps import PlanContext

TO_DR = PlanContext((), "changle")
CLOSE, FAR = ReplayStatus(100, 4096), ReplayStatus(100, 1 << 30)


def attempt(action_tools, replays, monkeypatch):
    """Run the action once. The DR server gives these responses in order; None means no response."""
    answers = iter(replays)
    monkeypatch.setattr(prepare, "CATCH_UP_TIMEOUT_S", -1)
    monkeypatch.setattr(prepare, "read_replays", lambda *_: {city.REMOTE: one} if (one := next(answers)) else {})
    prepare.prepare_switchover(action_tools, HEALTHY, TO_DR, step(CITY_SWITCHOVER[0], "changle"))


@pytest.mark.parametrize("replay", [FAR, ReplayStatus(100, 1 << 20), ReplayStatus(100, 0, paused=True), None])
def test_preparation_fails_for_lagging_stalled_paused_or_down_standby(replay, monkeypatch):
    """The error names the host, and the primary is not changed."""
    action_tools = tools()
    action_tools.hosts = FakeCommandRunner()

    with pytest.raises(NoAnswer, match=city.REMOTE):
        attempt(action_tools, [replay], monkeypatch)
    assert (action_tools.service_evidence.prepared, action_tools.hosts.ran) == ("", [])


def test_primary_is_checkpointed_once_and_the_lag_checked_after_it(monkeypatch):
    """A standby that falls behind during the checkpoint is waited for without another checkpoint."""
    action_tools = tools()
    action_tools.hosts = FakeCommandRunner()
    with pytest.raises(NoAnswer):
        attempt(action_tools, [CLOSE, FAR], monkeypatch)
    assert not action_tools.service_evidence.prepared

    attempt(action_tools, [CLOSE], monkeypatch)

    assert (action_tools.service_evidence.prepared, action_tools.hosts.ran) == (
        "changle",
        [(city.PRIMARY, "CHECKPOINT")],
    )


def test_small_lag_is_accepted_once_replay_advances(monkeypatch):
    """The same lag with a position that stays the same is refused by the first test of this file."""
    action_tools = tools()
    replays = iter(ReplayStatus(position, 1 << 20) for position in (100, 100, 200))
    monkeypatch.setattr(prepare, "read_replays", lambda *_: {city.REMOTE: next(replays)})

    prepare.prepare_switchover(action_tools, HEALTHY, TO_DR, step(CITY_SWITCHOVER[0], "changle"))

    assert (action_tools.service_evidence.prepared, list(replays)) == ("changle", [])


def test_failback_moves_the_standby_leader_while_the_dr_site_still_serves(monkeypatch):
    """It counts as prepared only once the leader is at the target site."""
    action_tools, moves, back = tools(), [], PlanContext(("donghai", "anxi"), "anxi")
    at_dr = HEALTHY.with_nodes({"donghai": NodeRole.STANDBY_LEADER, "changle": NodeRole.PRIMARY})
    monkeypatch.setattr(prepare, "read_replays", lambda _, servers: {host.name: CLOSE for host in servers})
    monkeypatch.setattr(patroni, "_move_leader", lambda _tools, _cluster, site, **_: moves.append(site))

    with pytest.raises(NoAnswer):
        prepare.prepare_switchover(action_tools, at_dr, back, step(CITY_SWITCHOVER[0]))
    assert (moves, action_tools.service_evidence.prepared) == (["anxi"], "")

    prepare.prepare_switchover(action_tools, replace(at_dr, holder="anxi"), back, step(CITY_SWITCHOVER[0]))
    assert (moves, action_tools.service_evidence.prepared) == (["anxi"], "anxi")
