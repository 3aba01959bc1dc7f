"""When an object store server with a stalled volume withdraws its replica."""

import os
import time

import pytest

from playbooks.host.object_store import volume_watch
from playbooks.host.object_store.settings import Server, Settings
from playbooks.host.stall import STALL_SECONDS


@pytest.mark.parametrize(
    ("names", "writable", "expected"),
    [
        ("a1 b1 c1", "b1 c1", True),
        ("a1 b1 c1", "b1", False),
        ("a1 b1 c1", "", False),
        ("a1 b1", "b1", True),
        ("a1 b1", "", False),
        ("a1", "", False),
        ("a1 a2 b1", "a2", False),
        ("a1 b1 b2 c1", "b1 c1", False),
        ("a1 a2 b1 b2 c1", "b1 b2 c1", True),
    ],
)
def test_replica_is_dispensable_only_beside_a_quorum_of_whole_replicas(monkeypatch, names, writable, expected):
    """The volume of a1 has stalled. Servers with the same letter hold one replica together."""
    servers = tuple(Server(name, "", name[0], ord(name[0]), "") for name in names.split())
    settings = Settings("a1", servers, {"status": 0}, "", 5, {}, alone=False)
    monkeypatch.setattr(volume_watch, "is_peer_writable", lambda _, peer: peer.name in writable)

    assert volume_watch.have_others_quorum(settings) is expected


def test_volume_stops_counting_as_writable_before_it_counts_as_stalled(monkeypatch, tmp_path):
    """So servers that stall together all stay in service. A volume that nobody watches does not count either."""
    monkeypatch.setattr(volume_watch, "LAST_WRITE", tmp_path / "last-write")
    assert not volume_watch.is_volume_writable()

    volume_watch.LAST_WRITE.touch()
    assert volume_watch.is_volume_writable()

    os.utime(volume_watch.LAST_WRITE, (0, time.time() - STALL_SECONDS + 2))
    assert not volume_watch.is_volume_writable()
