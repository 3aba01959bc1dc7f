"""Tests of the proof that a test network is isolated."""

import json
import socket

import pytest

from govcloud.errors import GovcloudError
from operations.isolated_failover import isolation
from operations.isolated_failover.isolation import list_outside_targets, verify_isolation
from operations.isolated_failover.on_hosts.try_connections import try_connections
from operations.isolated_failover.plan import ACCESS_SERVER
from operations.isolated_failover.planner import plan_isolated_failover
from tests.operations.isolated_failover.cloud import PORTAL, build_registry

REGISTRY = build_registry()
PLAN = plan_isolated_failover(REGISTRY, (), "replica")
COPY, TARGETS = PLAN.get_copy(PORTAL).name, list_outside_targets(REGISTRY, PLAN)
ONE_REACHED = [False] * (len(TARGETS) - 1) + [True]


class FakeHosts:
    """Answers as a closed network does, except that `host` reports `changes`."""

    def __init__(self, host: str = "", **changes) -> None:
        self._host, self._changes = host, changes

    def run(self, host, argv, seconds, stdin="") -> str:
        changes = self._changes if host == self._host else {}
        if argv[0] == "systemctl":
            return changes.get("timer", "active\n")
        request = json.loads(stdin)
        outside = [host == PLAN.neighbor.name] * len(request["outside"])
        reading = {"inside": [True] * len(request["inside"]), "outside": outside, "forwards": False}
        return json.dumps({**reading, "has_gateway": host == ACCESS_SERVER, **changes})


@pytest.mark.parametrize(
    ("hosts", "code"),
    [
        (FakeHosts(COPY, outside=ONE_REACHED), "test-failover-not-isolated"),
        (FakeHosts(ACCESS_SERVER, outside=ONE_REACHED), "test-failover-not-isolated"),
        (FakeHosts(ACCESS_SERVER, forwards=True), "test-failover-not-isolated"),
        (FakeHosts(COPY, has_gateway=True), "test-failover-not-isolated"),
        (FakeHosts(COPY, inside=[True, False]), "test-failover-isolation-unproved"),
        (FakeHosts(PLAN.neighbor.name, outside=[False] * len(TARGETS)), "test-failover-isolation-unproved"),
        (FakeHosts(COPY, timer="inactive\n"), "test-failover-deadline-unarmed"),
    ],
)
def test_leak_or_failed_control_stops_the_test(hosts: FakeHosts, code: str, monkeypatch: pytest.MonkeyPatch) -> None:
    """The same network without the one change passes."""
    monkeypatch.setattr(isolation, "TIMER_TIMEOUT_S", 0)
    verify_isolation(PLAN, TARGETS, FakeHosts(), FakeHosts())
    with pytest.raises(GovcloudError) as caught:
        verify_isolation(PLAN, TARGETS, hosts, hosts)
    assert caught.value.code == code


def test_probe_aims_only_at_hosts_of_the_cloud() -> None:
    """The DR site's database comes first."""
    assert {address for address, _ in TARGETS} <= {host.address for host in REGISTRY.hosts}
    assert TARGETS[0] == (REGISTRY.by_name["records-away-1"].address, 5432)


def test_probe_counts_an_accepted_or_refused_connection_as_reached() -> None:
    """A refusal means that the packet arrived."""
    with socket.create_server(("127.0.0.1", 0)) as listening, socket.socket() as closed:
        closed.bind(("127.0.0.1", 0))
        found = try_connections(
            {"inside": [], "outside": [listening.getsockname(), closed.getsockname()], "gateway": ""}
        )
    assert found["outside"] == [True, True]
