"""Tests which observers probe a site, and when a missing response counts as unreachable."""

import time
from collections.abc import Sequence
from dataclasses import replace

import pytest

from dr_drills.failover.detection.probes import build_site_observers, judge_reachability, list_probe_targets
from dr_drills.failover.detection.site_loss import is_site_lost
from dr_drills.failover.detection.watch import SiteMonitor, SiteProbe
from health.probes.http_client import ProbeClient
from inventories.fleet import Fleet
from playbooks.host.tcp_probe import ProbeEndpoints
from tests.dr_drills import city
from topology.planning.cluster_state import Tristate


def quanzhou() -> Fleet:
    return Fleet.from_variables(city.variables())


class FakeHosts:
    """A command runner whose probes reach exactly the endpoints in `seen`."""

    def __init__(self, seen: Sequence[str]) -> None:
        self.seen, self.asked = dict.fromkeys(seen, 0.001), set[str]()

    def call(self, host: str, probe: ProbeEndpoints, seconds: float) -> dict[str, float]:
        assert probe.counts_refusals
        self.asked.add(host)
        return self.seen


def test_observers_are_the_operator_and_one_host_per_other_site() -> None:
    """No observer is at the suspected site."""
    observers = build_site_observers(quanzhou(), ["donghai"], ProbeClient(None, 0.1), FakeHosts(()))

    assert [(observer.witness, observer.where) for observer in observers] == [
        ("outside", "operator"),
        ("inside", "anxi"),
        ("inside", "changle"),
    ]


def test_proxies_observe_when_there_is_no_ssh_access() -> None:
    """A proxy runs its own health checks on the databases."""
    observers = build_site_observers(quanzhou(), ["donghai"], ProbeClient(None, 0.1), None)

    assert {observer.witness for observer in observers} == {"outside", "proxy"}


def test_site_is_unreachable_only_if_the_observer_reaches_another() -> None:
    """An observer that is cut off itself reports unknown."""
    sites = {"a": ("a:1", "a:2"), "b": ("b:1",)}

    assert judge_reachability(sites, ["a"], {"b:1"}) == {"a": False}
    assert judge_reachability(sites, ["a"], {"a:2", "b:1"}) == {"a": True}
    assert judge_reachability(sites, ["a"], set()) == {"a": None}
    assert judge_reachability({"a": ("a:1",)}, ["a"], set()) == {"a": None}


@pytest.mark.slow
def test_two_observers_agree_on_a_lost_site_within_two_seconds() -> None:
    """Each probe takes as long as one to an unreachable site."""
    lost = "donghai"
    others = [
        target for site, endpoints in list_probe_targets(quanzhou()).items() if site != lost for target in endpoints
    ]
    hosts = FakeHosts(others)
    inside = [
        observer
        for observer in build_site_observers(quanzhou(), [lost], ProbeClient(None, 0.1), hosts)
        if observer.witness == "inside"
    ]
    began = time.monotonic()
    with SiteMonitor([replace(observer, probe=delay_probe(observer.probe)) for observer in inside]) as monitor:
        while is_site_lost(monitor.get_reports(lost)) is not Tristate.YES and time.monotonic() - began < 5:
            time.sleep(0.05)
        is_lost = is_site_lost(monitor.get_reports(lost))

    assert is_lost is Tristate.YES
    assert 0.8 <= time.monotonic() - began < 2.0
    assert len(hosts.asked) == 2


def delay_probe(probe: SiteProbe) -> SiteProbe:
    def wait() -> dict[str, bool | None]:
        time.sleep(0.3)
        return dict(probe())

    return wait
