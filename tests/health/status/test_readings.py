"""A look at a cloud waits for who is slow, and not for who is dark."""

from __future__ import annotations

import time
from typing import Any

import pytest

from govcloud.parallel import Unknown
from health.probes import exporter, gslb
from health.probes.exporter import HostReading, read_host
from health.probes.fleet import Fleet, Host
from health.probes.gslb import resolve_name
from health.probes.http_client import ProbeClient
from health.status.links import HOSTS_RULES, HostsView, list_hosts_views
from health.status.readings import probe_fleet
from tests.dr_drills.pretence import Answer, serving, unreachable
from tests.ports import free_port

QUICK, LATE, DARK = "127.0.0.3", "127.0.0.4", "127.0.0.5"
REACH = 0.5


def place(host: str, address: str) -> Host:
    return Host(host, "east", "quorum", "etcd", address, active=True, variables={})


@pytest.mark.slow
def test_read_all_waits_for_a_slow_host_and_says_how_long_it_took(monkeypatch: pytest.MonkeyPatch) -> None:
    """It took three times what a connection may take, and is well; its clock is not off for that."""

    def metrics(seconds: float) -> Any:
        def tell(*_: Any) -> Answer:
            now = time.time()
            time.sleep(seconds)
            return 200, f"node_time_seconds {now}\n"

        return tell

    monkeypatch.setattr(exporter, "PORT", free_port(QUICK, LATE, DARK))
    fleet = Fleet((place("quick-1", QUICK), place("late-1", LATE), place("dark-1", DARK)))
    with (
        serving(metrics(0), address=QUICK, port=exporter.PORT),
        serving(metrics(3 * REACH), address=LATE, port=exporter.PORT),
        unreachable(DARK, exporter.PORT),
    ):
        readings = probe_fleet(fleet, ProbeClient(None, 20, REACH), 30)

    late = readings.of(read_host)["late-1"]
    assert isinstance(late, HostReading)
    assert abs(late.skew) < 1
    assert isinstance(readings.of(read_host)["dark-1"], Unknown)
    assert "late-1" in readings.slow
    assert "late-1 took " in next(list_hosts_views(readings)).summary().en


@pytest.mark.slow
def test_read_all_of_the_dark_is_over_when_no_connection_stands(monkeypatch: pytest.MonkeyPatch) -> None:
    """The time for slow answers is not waited for."""
    monkeypatch.setattr(exporter, "PORT", free_port(DARK))
    with unreachable(DARK, exporter.PORT):
        began = time.monotonic()
        found = probe_fleet(Fleet((place("dark-1", DARK),)), ProbeClient(None, 20, REACH), 30)

    assert isinstance(found.of(read_host)["dark-1"], Unknown)
    assert time.monotonic() - began < 10


@pytest.mark.slow
def test_resolve_with_patience_gives_a_dark_server_none(monkeypatch: pytest.MonkeyPatch) -> None:
    """Neither datagrams nor a connection: that is told soon."""
    monkeypatch.setattr(gslb, "PORT", free_port(DARK))
    with unreachable(DARK, gslb.PORT):
        began = time.monotonic()
        with pytest.raises(gslb.NoAnswer):
            resolve_name(DARK, "permits.city", REACH, tcp_timeout=20)

    assert time.monotonic() - began < 10


def test_hosts_say_whose_data_are_not_on_their_volumes_yet() -> None:
    """With the option that takes them there; it is no failure, so drills go on."""
    view = HostsView({"db-1": 0.0, "db-2": 0.0}, on_root=("db-2",))
    assert view.summary().en.endswith("data of 1 on the root disk: deploy --move-data")
    assert not [remark for rule in HOSTS_RULES for remark in rule.evaluate(view)]
