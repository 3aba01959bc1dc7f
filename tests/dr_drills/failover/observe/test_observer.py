"""The observer adapts its polls to an etcd that has no quorum or responds slowly."""

from __future__ import annotations

import time

import pytest

from dr_drills.failover.observe import keys, observer
from govcloud.parallel import NoAnswer
from govcloud.polling import wait_until
from govcloud.text import Text
from health.probes.credentials import ProbeCredentials
from tests.dr_drills import city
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
