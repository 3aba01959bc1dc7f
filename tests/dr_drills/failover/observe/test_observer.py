"""The observer falls back to reading etcd members one by one when etcd has no quorum."""

from __future__ import annotations

from dr_drills.failover.observe import keys, observer
from govcloud.parallel import NoAnswer
from govcloud.text import Text
from health.probes.credentials import ProbeCredentials
from tests.dr_drills import city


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
