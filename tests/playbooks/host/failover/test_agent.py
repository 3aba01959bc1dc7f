"""Agents against a real etcd: the handover, its limit and record, and an agent that stops at each of its requests."""

import json
import time

import pytest

from health.probes.exporter import parse_host_metrics
from playbooks.host.failover.agent import format_metrics
from playbooks.host.failover.policy import MAX_HANDOVERS, PLAN_LOCK
from tests.playbooks.host.failover.states import CLUSTER, CONFIG, FAILOVER, HEALTHY, LEADER, LOST_AFTER, SYNC

pytestmark = pytest.mark.slow

REQUESTS_OF_A_HANDOVER = 6


def test_second_site_completes_the_handover_and_status_sees_the_record(agents) -> None:
    """One site alone changes nothing; afterwards the sync key has its old value at a new revision."""
    before = agents.read()
    assert agents.start("b")[0].check_primary() == "not-confirmed"
    assert agents.read()[LEADER] == before[LEADER]

    second = agents.start("c")[0]
    assert second.check_primary() == "handed-over"

    after = agents.read()
    assert LEADER not in after
    assert json.loads(after[FAILOVER].text) == {"leader": "db-a", "member": "db-b"}
    assert after[SYNC].text == before[SYNC].text
    assert after[SYNC].revision > before[SYNC].revision
    second.refresh_metrics()
    reading = parse_host_metrics(
        f"node_time_seconds {time.time()}\n" + "".join(format_metrics([second])), time.time()
    ).failover
    count = reading.counts["db"]
    assert (count.total, count.remaining, count.last.source, count.last.target) == (1, 2, "db-a", "db-b")
    assert reading.silent_seconds < 5


def test_flapping_link_never_adds_up_to_two_votes(agents) -> None:
    """The two sites lose the primary in turn, and each withdraws its vote when the primary answers again."""
    for observer, network in [agents.start("b"), agents.start("c")] * 3:
        network.missed = {"db-a": LOST_AFTER}
        assert observer.check_primary() == "not-confirmed"
        network.missed = {"db-a": 0}
        assert observer.check_primary() == "reachable"

    assert agents.count_events() == 0


def test_lost_standby_is_no_reason_to_vote(agents) -> None:
    """Only the holder of the lease is voted against."""
    observer, network = agents.start("c")
    network.missed = {"db-b": LOST_AFTER}

    assert observer.check_primary() == "primary-not-lost"
    assert not agents.read(CLUSTER.agent_key("votes/"))


def test_repeated_failovers_stop_at_the_limit(agents) -> None:
    """Each time the primary gets the lease back and is lost again."""
    first, second, outcomes = agents.start("b")[0], agents.start("c")[0], []
    for _ in range(MAX_HANDOVERS + 1):
        agents.put(HEALTHY)
        first.check_primary()
        outcomes.append(second.check_primary())

    assert outcomes == ["handed-over"] * MAX_HANDOVERS + ["rate-limit"]
    assert agents.count_events() == MAX_HANDOVERS


def run_at_request(number, action):
    """Return a hook that runs an action before the request of that number, and the list of the requests so far."""
    requests = []

    def hook():
        requests.append(None)
        if len(requests) == number:
            action()

    return hook, requests


@pytest.mark.parametrize("request_number", range(1, REQUESTS_OF_A_HANDOVER + 1))
def test_agent_killed_at_any_request_leaves_the_handover_to_another(agents, request_number) -> None:
    """Nothing is half done, so the other host of its site can take over."""

    def kill():
        raise SystemExit

    agents.start("b")[0].check_primary()
    with pytest.raises(SystemExit):
        agents.start("c", run_at_request(request_number, kill)[0])[0].check_primary()
    assert LEADER in agents.read()

    assert agents.start("c")[0].check_primary() == "handed-over"
    assert agents.count_events() == 1


@pytest.mark.parametrize("request_number", range(1, REQUESTS_OF_A_HANDOVER + 1))
@pytest.mark.parametrize(
    "meanwhile",
    [
        {SYNC: json.dumps({"leader": "db-a", "sync_standby": None})},
        {LEADER: "db-b", SYNC: json.dumps({"leader": "db-b", "sync_standby": "db-a"})},
        {CONFIG: json.dumps({"synchronous_mode": True, "pause": True})},
        {PLAN_LOCK: "a controller"},
    ],
    ids=["standby-dropped", "failed-over", "paused", "plan-started"],
)
def test_agent_frozen_at_any_request_does_not_act_on_what_it_read_before(agents, request_number, meanwhile) -> None:
    """The cluster changes while the agent is stopped."""
    agents.start("b")[0].check_primary()
    hook, requests = run_at_request(request_number, lambda: agents.put(meanwhile))

    assert agents.start("c", hook)[0].check_primary() != "handed-over"

    assert len(requests) >= request_number
    assert {key: agents.read()[key].text for key in (LEADER, *meanwhile)} == {LEADER: "db-a", **meanwhile}
    assert agents.count_events() == 0
