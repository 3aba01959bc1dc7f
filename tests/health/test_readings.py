"""Probing a fleet waits for slow hosts, but not for unreachable ones."""

import re
import time
from typing import Any

import pytest

from govcloud.parallel import Unknown
from health.probes import exporter, gslb
from health.probes.exporter import HostReading, read_host
from health.probes.gslb import resolve_name
from health.probes.http_client import ProbeClient
from health.probing import probe_fleet
from health.status.hosts import HOSTS_RULES, HostsView, list_hosts_views
from inventories.fleet import Fleet, Host
from tests.dr_drills.pretence import Answer, serving, unreachable
from tests.ports import free_port

QUICK, LATE, UNREACHABLE = "127.0.0.3", "127.0.0.4", "127.0.0.5"
CONNECT_TIMEOUT_S = 0.5


def build_host(host: str, address: str) -> Host:
    return Host(host, "east", "quorum", "etcd", address, active=True, _variables={})


@pytest.mark.slow
def test_probe_waits_for_a_slow_host_and_reports_it_as_slow(monkeypatch: pytest.MonkeyPatch) -> None:
    """A response that takes three times the connect timeout is accepted, and does not count as clock skew."""

    def metrics(seconds: float) -> Any:
        def respond(*_: Any) -> Answer:
            now = time.time()
            time.sleep(seconds)
            return 200, f"node_time_seconds {now}\n"

        return respond

    monkeypatch.setattr(exporter, "PORT", free_port(QUICK, LATE, UNREACHABLE))
    fleet = Fleet((build_host("quick-1", QUICK), build_host("late-1", LATE), build_host("dark-1", UNREACHABLE)))
    with (
        serving(metrics(0), address=QUICK, port=exporter.PORT),
        serving(metrics(3 * CONNECT_TIMEOUT_S), address=LATE, port=exporter.PORT),
        unreachable(UNREACHABLE, exporter.PORT),
    ):
        readings = probe_fleet(fleet, ProbeClient(None, 20, CONNECT_TIMEOUT_S), 30)

    late = readings.of(read_host)["late-1"]
    assert isinstance(late, HostReading)
    assert abs(late.skew) < 1
    assert isinstance(readings.of(read_host)["dark-1"], Unknown)
    assert "late-1" in readings.slow
    assert "late-1" in next(list_hosts_views(fleet, readings)).summary().en


@pytest.mark.slow
def test_probe_of_an_unreachable_host_ends_at_the_connect_timeout(monkeypatch: pytest.MonkeyPatch) -> None:
    """The longer response timeout does not apply."""
    monkeypatch.setattr(exporter, "PORT", free_port(UNREACHABLE))
    with unreachable(UNREACHABLE, exporter.PORT):
        started = time.monotonic()
        readings = probe_fleet(
            Fleet((build_host("dark-1", UNREACHABLE),)), ProbeClient(None, 20, CONNECT_TIMEOUT_S), 30
        )

    assert isinstance(readings.of(read_host)["dark-1"], Unknown)
    assert time.monotonic() - started < 10


@pytest.mark.slow
def test_dns_query_to_an_unreachable_server_fails_fast(monkeypatch: pytest.MonkeyPatch) -> None:
    """The TCP response timeout does not apply if neither UDP nor a TCP connection gets through."""
    monkeypatch.setattr(gslb, "PORT", free_port(UNREACHABLE))
    with unreachable(UNREACHABLE, gslb.PORT):
        started = time.monotonic()
        with pytest.raises(gslb.NoAnswer):
            resolve_name(UNREACHABLE, "permits.city", CONNECT_TIMEOUT_S, tcp_timeout=20)

    assert time.monotonic() - started < 10


def test_hosts_summary_reports_data_on_the_root_disk() -> None:
    """The summary names the option that moves the data; no rule fails, so drills can still run."""
    view = HostsView({"db-1": 0.0, "db-2": 0.0}, on_root=("db-2",))
    assert re.search(r"; 1 .*deploy --move-data$", view.summary().en)
    assert not [finding for rule in HOSTS_RULES for finding in rule.evaluate(view)]
