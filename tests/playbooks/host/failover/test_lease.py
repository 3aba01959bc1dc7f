"""The holder of the leader lease is followed on a real etcd, by watching it and by reading it."""

import http.client
import queue
import socket
import threading
import time
from contextlib import closing, contextmanager

import pytest

from govcloud.polling import wait_until
from playbooks.host.etcd import EtcdUnavailable, Transaction
from playbooks.host.failover import lease as lease_module
from playbooks.host.failover.lease import Lease, LeaseReading, Member
from tests.ports import free_port

SCOPE, KEY = "town", "/service/town/leader"


class CountingMember(Member):
    def __init__(self, port):
        super().__init__(SCOPE, str(port), lambda _: http.client.HTTPConnection("127.0.0.1", port, timeout=60))
        self.reads = 0

    def read_lease(self):
        self.reads += 1
        return super().read_lease()


@contextmanager
def follow(*members, is_watching):
    """Yield a lease that is followed through these members, and the queue of the holders that it publishes."""
    holders, stop = queue.Queue(), threading.Event()
    lease = Lease(SCOPE, 0.02, lambda _, holder: holders.put(holder))
    for member in members:
        for job in (lease.follow, lease.watch)[: 1 + is_watching]:
            threading.Thread(target=job, args=(member, stop), daemon=True).start()
    try:
        yield lease, holders
    finally:
        stop.set()
        for member in members:
            member.has_news.set()


def wait_for_holder(holders, name):
    while holders.get(timeout=30) != name:
        pass


def test_reading_names_the_leader_or_nobody(agents):
    """A response without a leader key is a valid reading."""
    with closing(CountingMember(agents.port)) as member:
        assert member.read_lease().holder is None
        agents.put({KEY: "db-a"})
        assert member.read_lease().holder == "db-a"


def test_member_that_is_down_gives_no_reading_and_no_watch():
    """An unknown holder differs from no holder."""
    member = CountingMember(free_port())

    assert list(member.watch_lease()) == []
    with pytest.raises(EtcdUnavailable):
        member.read_lease()


def test_watched_lease_is_read_only_when_it_changes(agents, monkeypatch):
    """The periodic read is too rare here to explain that the changes are noticed."""
    monkeypatch.setattr(lease_module, "QUIET_INTERVAL_S", 600)
    monkeypatch.setattr(lease_module, "ALERT_SECONDS", 0)
    member = CountingMember(agents.port)
    with follow(member, is_watching=True) as (_, holders):
        agents.put({KEY: "db-a"})
        wait_for_holder(holders, "db-a")
        assert wait_until(lambda: member.is_watched, 30, 0.02)
        before = member.reads
        time.sleep(0.5)
        assert member.reads - before <= 2

        agents.etcd.commit(Transaction({}, deletes=(KEY,)))
        wait_for_holder(holders, None)


def test_member_that_hangs_does_not_delay_the_others(agents):
    """The preferred member accepts a request and never answers, and no member offers a watch."""
    agents.put({KEY: "db-a"})
    with socket.create_server(("127.0.0.1", 0)) as hanging:
        members = CountingMember(hanging.getsockname()[1]), CountingMember(agents.port)
        with follow(members[0], is_watching=False) as (lease, holders):
            lease.accept(members[0], LeaseReading("old", 1, time.monotonic()))
            stop = threading.Event()
            reader = threading.Thread(target=lease.follow, args=(members[1], stop))
            reader.start()
            try:
                wait_for_holder(holders, "db-a")
            finally:
                stop.set()
                reader.join()


def test_member_that_keeps_failing_is_asked_less_often(monkeypatch):
    """Otherwise an overloaded etcd would get a TLS handshake from every proxy several times a second."""
    monkeypatch.setattr(lease_module, "RETRY_SECONDS", 600)
    member = CountingMember(free_port())
    with follow(member, is_watching=False):
        assert wait_until(lambda: member.reads > lease_module.QUICK_RETRIES, 30, 0.02)
        time.sleep(0.3)

        assert member.reads == lease_module.QUICK_RETRIES + 1


def test_late_answer_does_not_bring_back_the_old_holder():
    """A lower revision counts only from a later request, as after etcd was rebuilt."""
    holders = []
    lease, sent = Lease(SCOPE, 1, lambda _, holder: holders.append(holder)), time.monotonic() - 1
    fast, slow = CountingMember(1), CountingMember(2)

    lease.accept(fast, LeaseReading("db-b", 9, sent))
    lease.accept(slow, LeaseReading("db-a", 8, sent))
    lease.accept(slow, LeaseReading(None, 1, time.monotonic()))

    assert holders == ["db-b", None]
