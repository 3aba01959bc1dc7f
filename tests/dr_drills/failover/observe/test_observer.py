"""The observer adapts its polls to an etcd that has no quorum or responds slowly."""

import time

import pytest

from dr_drills.failover.observe import keys, observer
from govcloud.parallel import NoAnswer
from govcloud.polling import wait_until
from govcloud.text import Text
from health.probes.credentials import ProbeCredentials
from health.probes.patroni import read_patroni
from tests.dr_drills import city
from tests.dr_drills.failover.observe.test_cluster_state import CITY, DR, build_dr_keys, build_keys
from topology.planning.cluster_state import Tristate


def test_members_are_read_without_a_quorum_after_a_failed_poll(monkeypatch) -> None:
    """The first poll makes only linearizable reads. The second adds serializable ones, which need no quorum."""
    reads = []

    def read_keys(*_, serializable):
        reads.append(serializable)
        raise NoAnswer(Text("no quorum", "没有多数派"))

    monkeypatch.setattr(keys, "read_patroni_keys", read_keys)
    monkeypatch.setattr(observer, "probe_fleet", lambda *_: city.well())
    monkeypatch.setattr(observer, "ProbeClient", lambda *_: None)
    cluster_observer = observer.ClusterObserver(city.everyone(), ProbeCredentials(""))

    cluster_observer.observe_all()
    assert set(reads) == {False}
    cluster_observer.observe_all()
    assert set(reads) == {False, True}


@pytest.mark.slow
@pytest.mark.parametrize(("extended_s", "is_seen"), [(2.0, True), (0.1, False)])
def test_overloaded_etcd_is_awaited_once_the_primary_is_missing(monkeypatch, extended_s, is_seen) -> None:
    """Every read takes three times the normal timeout. Without a longer timeout, etcd is never seen."""

    def read_keys(_client, _address, scope, **_):
        time.sleep(0.3)
        return keys.PatroniKeys(scope, 1)

    monkeypatch.setattr(keys, "read_patroni_keys", read_keys)
    monkeypatch.setattr(observer, "probe_fleet", lambda *_: city.well())
    monkeypatch.setattr(observer, "ProbeClient", lambda *_: None)
    monkeypatch.setattr(observer, "EXTEND_AFTER_S", 0.2)
    monkeypatch.setattr(observer, "EXTENDED_POLL_TIMEOUT_S", extended_s)
    cluster_observer = observer.ClusterObserver(city.everyone(), ProbeCredentials(""), seconds=0.1)

    def has_quorum():
        return all(state.quorum is Tristate.YES for state in cluster_observer.observe_all().values())

    assert bool(wait_until(has_quorum, 5.0 if is_seen else 1.5, 0.02)) is is_seen


def build_observer(monkeypatch, *readings):
    """Return an observer whose polls give these readings, and then repeat the last."""
    remaining = iter(readings)
    monkeypatch.setattr(observer, "probe_fleet", lambda *_: next(remaining, readings[-1]))
    monkeypatch.setattr(observer, "read_from_all_members", lambda *_: {CITY: build_keys(), DR: build_dr_keys()})
    monkeypatch.setattr(observer, "ProbeClient", lambda *_: None)
    monkeypatch.setattr(observer, "SETTLE_INTERVAL_S", 0.01)
    return observer.ClusterObserver(city.everyone(), ProbeCredentials(""))


@pytest.mark.parametrize("cause", ["slow host", "clients write"])
def test_planning_waits_for_what_one_poll_cannot_show(monkeypatch, cause) -> None:
    """Polling stops at the first complete state, so the lost site of the third poll is never seen."""
    trailing = city.swapped(read_patroni, {city.REMOTE: city.patroni(city.REMOTE, replayed=900)})
    polls = (city.dark("changle") if cause == "slow host" else trailing, city.well(), city.dark("changle"))

    once = build_observer(monkeypatch, *polls).observe_all()[CITY]
    settled = build_observer(monkeypatch, *polls).observe_until_settled()[CITY]

    assert (once.nodes["changle"].streaming, settled.nodes["changle"].streaming) == (Tristate.UNKNOWN, Tristate.YES)


def test_planning_reports_a_site_that_stays_unreachable(monkeypatch) -> None:
    """The wait has a time limit."""
    monkeypatch.setattr(observer, "SETTLE_TIMEOUT_S", 0.05)

    state = build_observer(monkeypatch, city.dark("changle")).observe_until_settled()[CITY]

    assert state.sites["changle"].reached is Tristate.NO
