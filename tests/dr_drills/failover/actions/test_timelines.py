"""Finding where the timelines of two clusters diverge."""

import pytest

from dr_drills.failover.actions.attach import build_attach_transaction
from dr_drills.failover.actions.lease import run_transaction
from dr_drills.failover.actions.timelines import (
    TimelineHistory,
    compare_timelines,
    has_diverged,
    parse_timeline_history,
)
from govcloud.parallel import NoAnswer
from health.probes.http_client import ProbeClient
from tests.dr_drills import city
from tests.dr_drills.failover.actions.conftest import LOOPBACK
from tests.dr_drills.failover.actions.fakes import FakeCommandRunner, FakePower
from tests.dr_drills.failover.actions.scripted import CONTEXT, LOST, step, tools
from tests.dr_drills.failover.actions.test_lease import held, hold, local_tools
from topology.planning.cluster_state import Tristate
from topology.planning.dr_rules import COMPARE_FORKS

FIRST = (1, "0/3000060")
TEXT = """## 00000002.history
1\t0/3000060\tno recovery target specified

## 00000003.history
1\t0/3000060\tno recovery target specified

2\t0/5000148\tno recovery target specified

pg_control version number:            1300
Latest checkpoint's TimeLineID:       {now}
Latest checkpoint's PrevTimeLineID:   2
"""
DR = TimelineHistory(3, {2: (FIRST,), 3: (FIRST, (2, "0/5000148"))})


def test_history_files_give_timeline_switch_points() -> None:
    """The files are valid before the first checkpoint on a new timeline."""
    assert parse_timeline_history(TEXT.format(now=2)) == DR


def test_server_without_data_has_no_history() -> None:
    """A wiped server cannot have diverged."""
    assert parse_timeline_history("") == TimelineHistory(0, {})
    assert not has_diverged(TimelineHistory(0, {}), DR)


@pytest.mark.parametrize(
    ("server", "wanted"),
    [
        (TimelineHistory(2, {2: (FIRST,)}), False),
        (TimelineHistory(2, {2: ((1, "0/3000110"),)}), True),
        (TimelineHistory(3, {2: (FIRST,), 3: (FIRST, (2, "0/5000200"))}), True),
        (TimelineHistory(3, {2: (FIRST,), 3: (FIRST, (2, "0/5000148"))}), True),
        (TimelineHistory(4, {2: (FIRST,), 4: (FIRST, (2, "0/5000148"))}), True),
    ],
)
def test_divergence_is_found_by_position_and_timeline(server: TimelineHistory, *, wanted: bool) -> None:
    """A server that is behind can be rewound; one that reuses the DR site's timeline number cannot."""
    assert has_diverged(server, DR) is wanted


@pytest.mark.parametrize(("now", "wanted"), [(2, Tristate.NO), (3, Tristate.YES)])
def test_compared_forks_are_recorded_as_evidence(now: int, wanted: Tristate) -> None:
    """The next observation includes the result."""
    action_tools = tools()
    behind = "".join(TEXT.partition("## 00000003")[0]) + f"Latest checkpoint's TimeLineID:       {now}\n"
    action_tools.hosts = FakeCommandRunner(
        {city.PRIMARY: behind, city.STANDBY: behind, city.REMOTE: TEXT.format(now=3)}
    )
    compare_timelines(action_tools, LOST, CONTEXT, step(COMPARE_FORKS, "changle"))

    assert action_tools.service_evidence.forked is (wanted is Tristate.YES)


@pytest.mark.parametrize("hosts", [FakeCommandRunner(unreachable=frozenset({city.PRIMARY})), FakeCommandRunner()])
def test_comparison_without_history_files_is_no_answer(hosts: FakeCommandRunner) -> None:
    """An unreachable server or an empty DR response leaves the result unknown."""
    action_tools = tools()
    action_tools.hosts = hosts

    with pytest.raises(NoAnswer):
        compare_timelines(action_tools, LOST, CONTEXT, step(COMPARE_FORKS, "changle"))
    assert action_tools.service_evidence.forked is None


def test_powered_off_server_starts_with_cluster_paused(store: ProbeClient) -> None:
    """A paused Patroni starts no database, which prevents a second primary."""
    action_tools, cloud = local_tools(), FakePower(is_off=True)
    action_tools.hosts, action_tools.power = (
        FakeCommandRunner(unreachable=frozenset({city.PRIMARY, city.STANDBY})),
        cloud,
    )
    hold(store, config={"ttl": 20})
    with pytest.raises(NoAnswer):
        compare_timelines(action_tools, LOST, CONTEXT, step(COMPARE_FORKS))

    assert held(store).get_json("config") == {"ttl": 20, "pause": True}
    assert not cloud.is_off
    assert run_transaction(store, LOOPBACK, build_attach_transaction(held(store), {"host": "10.0.0.3"}))
    assert held(store).get_json("config") == {"ttl": 20, "standby_cluster": {"host": "10.0.0.3"}}
