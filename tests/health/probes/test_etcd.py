"""The etcd probes, against a fake JSON gateway."""

from base64 import b64decode, b64encode
from collections.abc import Iterator
from typing import Any

import pytest

from govcloud.parallel import NoAnswer
from health.probes import etcd
from health.probes.http_client import ProbeClient
from tests.dr_drills.pretence import KEYS, Answer, certified, serving

STATUS = {
    "header": {"cluster_id": "1", "member_id": "10501334649042878790", "revision": "5", "raft_term": "3"},
    "version": "3.4.23",
    "dbSize": "40960",
    "leader": "10501334649042878790",
    "raftTerm": "3",
}


class Member:
    """A fake etcd gateway that keeps keys in a dictionary; `status` overrides fields of its status response."""

    def __init__(self, **status: Any) -> None:
        self.status, self.held = {**STATUS, **status}, dict[str, str]()

    def __call__(self, _method: str, path: str, body: Any) -> Answer:
        key = b64decode(body.get("key", "")).decode()
        if path == "/v3/maintenance/status":
            return 200, self.status
        if path == "/v3/kv/put":
            self.held[key] = body["value"]
            return 200, {"header": {}}
        if path == "/v3/kv/range":
            entries = [{"key": b64encode(key.encode()).decode(), "value": self.held[key]}] if key in self.held else []
            return 200, {"header": {}, **({"kvs": entries} if entries else {})}
        return 200, {"header": {}, **({"deleted": "1"} if self.held.pop(key, None) else {})}


@pytest.fixture
def member(monkeypatch: pytest.MonkeyPatch) -> Iterator[Member]:
    gateway = Member()
    with serving(gateway, certified("127.0.0.1"), client=True) as port:
        monkeypatch.setattr(etcd, "PORT", port)
        yield gateway


def test_leader_reports_its_own_id_as_leader(member: Member) -> None:
    """The reading also has the term, version, size and alarms."""
    reading = etcd.read_etcd(ProbeClient(KEYS, 5), "127.0.0.1")

    assert reading.member == reading.leader == "10501334649042878790"
    assert (reading.term, reading.version, reading.size_bytes, reading.alarms) == (3, "3.4.23", 40960, ())


def test_missing_leader_is_not_an_alarm(member: Member) -> None:
    """A fenced member has no leader, and `recover` must not advise a deployment for that."""
    member.status["errors"] = ["etcdserver: no leader", "memberID:1 alarm:NOSPACE "]

    assert etcd.read_etcd(ProbeClient(KEYS, 5), "127.0.0.1").alarms == ("memberID:1 alarm:NOSPACE ",)


@pytest.mark.parametrize("leader", [{"leader": "0"}, {"leader": None}])
def test_member_without_a_leader_reports_an_empty_leader(member: Member, leader: dict[str, Any]) -> None:
    """The gateway either omits a zero id or sends it."""
    member.status |= leader

    assert etcd.read_etcd(ProbeClient(KEYS, 5), "127.0.0.1").leader == ""


def test_key_can_be_written_read_and_deleted(member: Member) -> None:
    """Deleting a missing key deletes nothing."""
    web = ProbeClient(KEYS, 5)
    etcd.put(web, "127.0.0.1", "/k", "值")

    assert etcd.get(web, "127.0.0.1", "/k") == "值"
    assert etcd.delete(web, "127.0.0.1", "/k") == 1
    assert etcd.get(web, "127.0.0.1", "/k") is None
    assert etcd.delete(web, "127.0.0.1", "/k") == 0


def test_member_without_quorum_raises_with_the_etcd_error(monkeypatch: pytest.MonkeyPatch) -> None:
    """The message includes etcd's own error text."""
    body_with_error = {"error": "etcdserver: request timed out", "code": 14}
    with serving(lambda *_: (503, body_with_error), certified("127.0.0.1")) as port:
        monkeypatch.setattr(etcd, "PORT", port)
        with pytest.raises(NoAnswer, match="request timed out") as caught:
            etcd.get(ProbeClient(KEYS, 5), "127.0.0.1", "/k")
        assert caught.value.code == "etcd-request-rejected"
