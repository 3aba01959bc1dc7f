"""Real Patroni at three sites: every commit of a strict database waits for a second site, and the DR site knows when."""

import json
import signal
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager

import psutil
import pytest

from dr_drills.failover.observe.postgresql_loss import IS_COMPLETE
from playbooks.host.database.patroni_leadership import WAIVER
from playbooks.host.database.patroni_partner import format_standby_names
from tests.playbooks.host.database.patroni_pair import three_sites

INSERT = "INSERT INTO acknowledged VALUES (1)"


def waits_for(node, names):
    return node.holds(f"current_setting('synchronous_standby_names') = '{names}'")


def is_proved_complete(dr):
    return dr.server.query(IS_COMPLETE.replace(":'member'", "'dr'")) == 1


@contextmanager
def blocked_commit(primary):
    """Start a commit that is not acknowledged until the block has made that possible."""
    pool = ThreadPoolExecutor(1)
    commit = pool.submit(primary.server.query, INSERT)
    pool.shutdown(wait=False)
    time.sleep(4)
    assert not commit.done()
    yield
    commit.result(60)


@pytest.mark.parametrize(
    ("picked", "other_site", "other_cluster", "expected"),
    [
        (["b"], ["b"], ["dr"], "b"),
        ([], ["b"], ["dr"], "dr"),
        ([], ["b"], [], "b"),
        ([], [], ["a", "b"], "1 (a,b)"),
        (["a2", "b2"], ["b1", "b2"], ["dr"], "2 (a2,b2)"),
        (["a2"], ["b1", "b2"], ["dr1", "dr2"], "2 (a2,dr1)"),
        ([], ["db-b-1"], ["db-dr-1"], '"db-dr-1"'),
    ],
)
def test_standby_names_always_need_another_site(picked, other_site, other_cluster, expected) -> None:
    """A standby at the primary's own site never suffices, and none that Patroni picked is optional."""
    assert format_standby_names(picked, other_site, other_cluster) == expected


@pytest.mark.slow
def test_commits_wait_for_the_dr_site_exactly_while_it_has_the_proof(etcd_port) -> None:
    """The returning standby does not end that while the DR standby cannot learn of it, unless a takeover waives it."""
    with three_sites(etcd_port) as (a, b, dr):
        assert waits_for(a, "b")
        assert not is_proved_complete(dr)

        b.kill()
        a.server.query(INSERT)
        dr.wait_for(lambda: is_proved_complete(dr))
        dr.signal_all(signal.SIGSTOP)
        b.start()
        b.wait_for(lambda: b.holds("count(*) = 1 FROM acknowledged"))
        with blocked_commit(a):
            dr.signal_all(signal.SIGCONT)
        b.wait_for(lambda: b.passes("sync"))
        assert waits_for(a, "b")
        assert not is_proved_complete(dr)

        b.kill()
        dr.wait_for(lambda: is_proved_complete(dr))
        dr.kill()
        with blocked_commit(a):
            a.patch_config(**{WAIVER: True})
        b.start()
        b.wait_for(lambda: b.passes("sync"))
        assert WAIVER not in json.loads(a.read_key("config"))

        dr.start()
        dr.wait_for(lambda: dr.holds("count(*) = 3 FROM acknowledged") and not is_proved_complete(dr))


@pytest.mark.slow
def test_restarted_primary_keeps_waiting_for_the_dr_site(etcd_port) -> None:
    """The record is in the data, so it outlives Patroni. A restarted DR standby may be older, and proves nothing."""
    with three_sites(etcd_port) as (a, b, dr):
        b.kill()
        dr.wait_for(lambda: is_proved_complete(dr))
        dr.stop()
        a.kill()
        a.expire_lease()
        a.start()
        a.wait_for(lambda: a.holds("NOT pg_is_in_recovery()"))
        b.start()
        b.wait_for(lambda: b.passes("replica"))
        with blocked_commit(a):
            a.signal_all(signal.SIGSTOP)
            dr.start()
            dr.wait_for(lambda: dr.holds("pg_is_in_recovery()"))
            assert not is_proved_complete(dr)
            a.signal_all(signal.SIGCONT)


@pytest.mark.slow
def test_dr_site_commits_alone_only_with_a_waiver(etcd_port) -> None:
    """After a planned move its commits wait for an active site, also when its settings are loaded again."""
    with three_sites(etcd_port) as (a, b, dr):
        a.kill()
        b.kill()
        dr.patch_config(standby_cluster=None)
        dr.wait_for(lambda: dr.holds("NOT pg_is_in_recovery()"))
        dr.patch_config(loop_wait=2)
        with blocked_commit(dr):
            dr.patch_config(**{WAIVER: True})


@pytest.mark.slow
def test_primary_without_etcd_or_a_standby_steps_down(etcd_port) -> None:
    """Patroni's failsafe mode would keep it. A database that is not strict commits alone until then."""
    with three_sites(etcd_port, is_strict=False) as (a, b, dr):
        dr.kill()
        b.kill()
        b.expire_lease()
        a.server.query(INSERT)
        a.wait_for(lambda: list(json.loads(a.read_key("failsafe"))) == ["a"])

        url = f"--listen-client-urls=http://127.0.0.1:{etcd_port}"
        (etcd,) = (one for one in psutil.Process().children() if one.is_running() and url in one.cmdline())
        etcd.suspend()
        try:
            a.wait_for(lambda: a.holds("pg_is_in_recovery()"))
        finally:
            etcd.resume()
