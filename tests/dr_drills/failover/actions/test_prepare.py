"""A switchover is prepared only when the target standby is replaying and nearly caught up."""

import pytest

from dr_drills.failover.actions import prepare
from dr_drills.failover.observe.progress import ReplayStatus
from govcloud.parallel import NoAnswer
from tests.dr_drills import city
from tests.dr_drills.failover.actions.fakes import FakeCommandRunner
from tests.dr_drills.failover.actions.scripted import HEALTHY, step, tools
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
