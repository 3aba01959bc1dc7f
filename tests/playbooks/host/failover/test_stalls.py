"""The stall watch against a real etcd, and its probes against a real PostgreSQL whose processes are paused."""

import http.client
import json
import os
import signal
import time
from concurrent.futures import ThreadPoolExecutor, wait
from contextlib import closing, contextmanager
from types import SimpleNamespace

import pytest

from playbooks.host.failover.policy import PLAN_LOCK
from playbooks.host.failover.probes import REPLY_SECONDS, LocalPostgresql
from playbooks.host.failover.stalls import RECOVERED_SECONDS, SUSPECT_SECONDS, StallResponder
from playbooks.host.stall import CheckFailed, Stall
from tests.playbooks.host.database.database_host import replicated_pair, wait_for
from tests.playbooks.host.failover.states import CLUSTER, DESCRIPTION, FAILOVER, LEADER, SYNC

pytestmark = pytest.mark.slow

STALL = Stall("volume-stalled", 6.0)


@pytest.fixture
def hosts(agents, monkeypatch):
    """The responders of a primary and of a standby that is ready, and the standby's probe."""
    for name in ("READY_LEASE_SECONDS", "ETCD_TIMEOUT_SECONDS"):
        monkeypatch.setattr(f"playbooks.host.failover.stalls.{name}", 60)
    probe = SimpleNamespace(waiting_seconds=0.0)
    primary, standby = (
        StallResponder(
            {"name": f"db-{site}", "site": site, "cluster": DESCRIPTION},
            [probe],
            lambda address: http.client.HTTPConnection(address, agents.port),
        )
        for site in "ab"
    )
    agents.started += [primary, standby]
    standby.respond(None, 0)
    standby.respond(None, RECOVERED_SECONDS)
    return primary, standby, probe


def test_stalled_primary_hands_over_and_records_the_cause(agents, hosts) -> None:
    """A healthy primary and a stalled standby change nothing."""
    primary, standby, _ = hosts
    assert (primary.respond(None, 10), standby.respond(STALL, 10)) == ("healthy", "not-primary")
    assert LEADER in agents.read()

    assert primary.respond(STALL, 11) == "handed-over"

    (event,) = agents.read(CLUSTER.agent_key("events/")).values()
    assert json.loads(event.text)["cause"] == STALL.cause
    assert json.loads(agents.read()[FAILOVER].text) == {"leader": "db-a", "member": "db-b"}
    assert LEADER not in agents.read()


def test_stall_on_both_sides_moves_nothing_until_the_standby_has_recovered(hosts) -> None:
    """The standby's stall may end a moment before the primary's."""
    primary, standby, probe = hosts
    for now, probe.waiting_seconds in ((10, SUSPECT_SECONDS), (20, 0.0), (22, 0.0)):
        standby.respond(None, now)
        assert primary.respond(STALL, now) == "standby-not-ready"

    standby.respond(None, 20 + RECOVERED_SECONDS)
    assert primary.respond(STALL, 30) == "handed-over"


@pytest.mark.parametrize(
    ("keys", "outcome"), [({SYNC: '{"leader": "db-a"}'}, "no-synchronous-standby"), ({PLAN_LOCK: "x"}, "plan-running")]
)
def test_stalled_primary_keeps_the_lease_if_a_handover_is_not_permitted(agents, hosts, keys, outcome) -> None:
    """A false alarm must never cost a write."""
    agents.put(keys)

    assert hosts[0].respond(STALL, 10) == outcome
    assert LEADER in agents.read()


@contextmanager
def paused(pid):
    os.kill(pid, signal.SIGSTOP)
    try:
        yield
    finally:
        os.kill(pid, signal.SIGCONT)


def test_probes_notice_a_paused_wal_sender_and_a_paused_postmaster() -> None:
    """A server that runs, is a standby or is down passes them."""
    with (
        replicated_pair("synchronous_standby_names = '*'") as (primary, replica),
        closing(LocalPostgresql(primary.root, primary.port)) as probes,
        closing(LocalPostgresql(replica.root, replica.port)) as replica_probes,
        ThreadPoolExecutor() as pool,
    ):

        def check_twice():
            probes.check_commit()
            time.sleep(REPLY_SECONDS + 0.1)
            probes.check_commit()

        wait_for(primary, "SELECT sync_state = 'sync' FROM pg_stat_replication")
        check_twice()
        replica_probes.check_commit()
        assert replica_probes._connection
        with paused(primary.query("SELECT pid FROM pg_stat_replication")), pytest.raises(CheckFailed):
            check_twice()

        with paused(int((primary.data / "postmaster.pid").read_text().split()[0])):
            login = pool.submit(probes.check_login)
            assert not wait([login], 1).done
            assert not probes.measure_postmaster()
        login.result(30)
        assert probes.measure_postmaster()

        primary.stop("immediate")
        probes.check_commit()
