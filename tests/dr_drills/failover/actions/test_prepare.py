"""A planned move is prepared only when the standby that takes over replays and is close."""

from __future__ import annotations

import pytest

from dr_drills.failover.actions import prepare
from dr_drills.failover.observe.progress import ReplayStatus
from govcloud.parallel import NoAnswer
from tests.dr_drills import city
from tests.dr_drills.failover.actions.hostlike import Said
from tests.dr_drills.failover.actions.scripted import WELL, step, tools
from topology.planning.dr_rules import CITY_SWITCHOVER
from topology.planning.steps import PlanContext

TO_DR = PlanContext((), "changle")
CLOSE, FAR = ReplayStatus(100, 4096), ReplayStatus(100, 1 << 30)


def attempt(made, replays, monkeypatch):
    """Try the step once; the DR server gives these answers in turn, and None is no answer."""
    answers = iter(replays)
    monkeypatch.setattr(prepare, "CATCH_UP_TIMEOUT_S", -1)
    monkeypatch.setattr(prepare, "read_replays", lambda *_: {city.REMOTE: one} if (one := next(answers)) else {})
    prepare.prepare_switchover(made, WELL, TO_DR, step(CITY_SWITCHOVER[0], "changle"))


@pytest.mark.parametrize("replay", [FAR, ReplayStatus(100, 0, paused=True), None])
def test_move_is_not_prepared_for_a_standby_that_is_behind_paused_or_down(replay, monkeypatch):
    """The error names the host, and the primary is not touched."""
    made = tools()
    made.hosts = Said()

    with pytest.raises(NoAnswer, match=city.REMOTE):
        attempt(made, [replay], monkeypatch)
    assert (made.service_evidence.prepared, made.hosts.ran) == ("", [])


def test_primary_is_checkpointed_once_and_the_lag_checked_after_it(monkeypatch):
    """A standby that falls behind during the checkpoint is waited for without another checkpoint."""
    made = tools()
    made.hosts = Said()
    with pytest.raises(NoAnswer):
        attempt(made, [CLOSE, FAR], monkeypatch)
    assert not made.service_evidence.prepared

    attempt(made, [CLOSE], monkeypatch)

    assert (made.service_evidence.prepared, made.hosts.ran) == ("changle", [(city.PRIMARY, "CHECKPOINT")])
