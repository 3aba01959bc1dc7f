"""Failover agents on a real etcd that holds a healthy cluster."""

import http.client
import time

import pytest

from playbooks.host.etcd import EtcdUnavailable, Transaction
from playbooks.host.failover.agent import Observer, Reachability
from tests.playbooks.host.failover.states import CLUSTER, DESCRIPTION, HEALTHY, LOST_AFTER


class Agents:
    """Starts observers whose pings are set by the test; `before_request` runs before each of their requests."""

    def __init__(self, port):
        self.port, self.started = port, []
        self.etcd = self.start("test")[0].etcd

    def start(self, site, before_request=lambda: None):
        class Connection(http.client.HTTPConnection):
            def request(self, *arguments):
                before_request()
                super().request(*arguments)

        network = Reachability(LOST_AFTER, {"db-a": LOST_AFTER})
        settings = {"name": f"agent-{site}-{len(self.started)}", "site": site, "etcd_timeout_seconds": 10}
        self.started.append(Observer(settings, DESCRIPTION, network, lambda address: Connection(address, self.port)))
        return self.started[-1], network

    def put(self, keys):
        self.etcd.commit(Transaction({}, puts=tuple((key, value, "") for key, value in keys.items())))

    def read(self, prefix="/"):
        return self.etcd.read([prefix])

    def count_events(self):
        return len(self.read(CLUSTER.agent_key("events/")))


@pytest.fixture
def agents(etcd_port, monkeypatch):
    monkeypatch.setattr("playbooks.host.failover.agent.VOTE_SECONDS", 600)  # A busy machine must not let votes expire.
    made, deadline = Agents(etcd_port), time.monotonic() + 60
    while True:
        try:
            made.etcd.commit(Transaction({}, deletes=tuple(made.read())))
            break
        except EtcdUnavailable:
            assert time.monotonic() < deadline
            time.sleep(0.1)
    made.put(HEALTHY)
    yield made
    for observer in made.started:
        observer.etcd.close()
