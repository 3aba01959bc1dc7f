"""Rule S29 and the switchover's guard, against three real etcd members."""

from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from dataclasses import replace
from threading import Event

import pytest

from dr_drills.drills.guards.etcd import require_equal_etcd_members
from dr_drills.evidence.journal.etcd_store import DRILLS_PREFIX
from govcloud.errors import GateRefused
from govcloud.parallel import NoAnswer, Unknown
from govcloud.text import Text
from health.findings import HealthFinding
from health.kinds.etcd import EtcdView, check_member_data, list_etcd_views
from health.probes.etcd import EtcdReading, call_etcd, get, put, read_etcd
from health.probes.etcd_hashes import JOURNALS_START, read_member_hashes
from health.probes.http_client import ProbeClient
from health.probing import probe_fleet
from inventories.fleet import Fleet
from tests.dr_drills.error_codes import raises_code
from tests.dr_drills.failover.actions.test_etcd import EtcdCluster, store
from tests.dr_drills.pretence import KEYS

__all__ = ["store"]
TIMEOUT = Unknown(Text("timeout", "超时"))


def build_fleet(store: EtcdCluster) -> Fleet:
    return Fleet(tuple(replace(host, address=store.address(site)) for site, host in store.places.items()))


def list_findings(store: EtcdCluster) -> list[HealthFinding]:
    fleet = build_fleet(store)
    readings = probe_fleet(fleet, ProbeClient(KEYS, 20), 20, readers=(read_etcd, read_member_hashes))
    (view,) = list_etcd_views(fleet, readings)
    assert view.hashes
    return list(check_member_data(view))


@pytest.mark.slow
def test_member_with_a_changed_value_fails_and_refuses_a_switchover(store: EtcdCluster) -> None:
    """The value is changed in one member's file, so its revisions still equal the others'."""
    web = ProbeClient(KEYS, 20)
    put(web, store.address("changle"), "/service/test", "original-value")
    assert not list_findings(store)
    require_equal_etcd_members(build_fleet(store), KEYS)

    call_etcd(web, store.address("changle"), "maintenance/hash", {})  # This flushes the data.
    store.systemctl("changle", "stop")
    file = store.folder("changle") / "data/member/snap/db"
    file.write_bytes(file.read_bytes().replace(b"original-value", b"modified-value"))
    store.systemctl("changle", "start")
    assert get(web, store.address("changle"), "/service/test") == "modified-value"

    (finding,) = list_findings(store)
    assert (finding.verdict, finding.where) == ("fail", "quorum-changle-1")
    assert "govcloud recover" in finding.message.en
    with raises_code(GateRefused, "etcd-members-differ", "differs from the majority"):
        require_equal_etcd_members(build_fleet(store), KEYS)


@pytest.mark.slow
def test_writes_compactions_and_a_stopped_member_raise_no_alarm(store: EtcdCluster) -> None:
    """Each compaction removes all history, which is far more than etcd's hourly one does."""
    web, address, stop = ProbeClient(KEYS, 20), store.address("anxi"), Event()

    def write() -> int:
        count = 0
        while not stop.wait(0.002):
            count += 1
            put(web, address, f"{('/service/', DRILLS_PREFIX)[count % 2]}{count % 50}", str(count))
            if not count % 25:
                with suppress(NoAnswer):
                    call_etcd(web, address, "kv/compaction", {"revision": read_etcd(web, address).revision})
        return count

    with ThreadPoolExecutor(1) as pool:
        writes = pool.submit(write)
        try:
            while read_etcd(web, address).revision < 150 and not writes.done():
                assert not list_findings(store)
        finally:
            stop.set()
    assert writes.result() > 100

    follower = next(site for site in store.places if (one := read_etcd(web, store.address(site))).member != one.leader)
    store.systemctl(follower, "stop")
    assert not list_findings(store)
    assert JOURNALS_START == DRILLS_PREFIX


@pytest.mark.parametrize(
    ("hashes", "expected"),
    [
        ({"a": "1", "b": "2", "c": "3"}, [("fail", "")]),
        ({"a": "1", "b": "2", "c": TIMEOUT}, [("fail", "")]),
        ({"a": "1", "b": "1", "c": TIMEOUT}, [("unknown", "c")]),
        ({"a": "1", "b": "1"}, [("unknown", "c")]),
        (TIMEOUT, [("unknown", host) for host in "abc"]),
    ],
)
def test_no_member_is_blamed_or_passed_without_evidence(hashes, expected) -> None:
    """Only a majority can say which member is wrong, and a member that was not hashed is unknown."""
    members = {host: EtcdReading(host, "a", 1, "3.4.23", 0, learner=False, alarms=()) for host in "abc"}

    findings = check_member_data(EtcdView("quorum", members, hashes=hashes))

    assert [(one.verdict, one.where) for one in findings] == expected
