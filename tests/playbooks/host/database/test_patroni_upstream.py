"""The DR standby follows a failover at once, because the commits of a strict database then wait for it."""

import signal

import psutil
import pytest

from playbooks.host.database.patroni_upstream import UpstreamServer, choose_upstream
from tests.playbooks.host.database.patroni_pair import three_sites

NOW = 100.0
PRIMARY, STANDBY = UpstreamServer(is_up=True, timeline=1), UpstreamServer(is_up=True)
SILENT = UpstreamServer(is_up=True, timeline=1, asked_at=NOW - 1)


@pytest.mark.parametrize(
    ("a", "b", "expected"),
    [
        (PRIMARY, STANDBY, "a"),
        (SILENT, STANDBY, "b"),
        (UpstreamServer(timeline=1), STANDBY, "b"),
        (UpstreamServer(is_up=True, timeline=1, late_at=NOW - 1), STANDBY, "b"),
        (SILENT, UpstreamServer(is_up=True, asked_at=NOW - 1), "a"),
        (UpstreamServer(is_up=True, timeline=1, asked_at=NOW - 1, waits_for_us=True), STANDBY, "a"),
        (PRIMARY, UpstreamServer(is_up=True, timeline=2, late_at=NOW), "b"),
        (PRIMARY, UpstreamServer(timeline=2), ""),
        (STANDBY, STANDBY, "a"),
        (UpstreamServer(), STANDBY, ""),
    ],
)
def test_upstream_is_the_newest_primary_or_its_standby(a, b, expected) -> None:
    """A primary that waits for the DR standby is never left for a standby, nor a newer one for an older one."""
    assert choose_upstream({"a": a, "b": b}, "a", NOW) == expected


@pytest.mark.slow
def test_dr_standby_gets_the_last_writes_from_the_other_active_site(etcd_port) -> None:
    """No promotion is needed for that, so they survive if that site is lost moments later."""
    with three_sites(etcd_port) as (a, _, dr):
        dr.wait_for(lambda: dr.holds("conninfo !~ ',' FROM pg_stat_wal_receiver WHERE status = 'streaming'"))
        psutil.Process(a.server.query("SELECT pid FROM pg_stat_replication WHERE application_name = 'dr'")).suspend()
        a.server.query("INSERT INTO acknowledged VALUES (1)")

        a.signal_all(signal.SIGSTOP)

        dr.wait_for(lambda: dr.holds("count(*) = 1 FROM acknowledged"))
        assert a.read_key("leader") == "a"


@pytest.mark.slow
def test_dr_standby_that_is_ahead_follows_the_successor_without_a_rewind(etcd_port) -> None:
    """The successor takes its WAL first, here across the end of a segment."""
    with three_sites(etcd_port) as (a, b, dr):
        started = dr.server.query("SELECT pg_postmaster_start_time()")
        psutil.Process(a.server.query("SELECT pid FROM pg_stat_replication WHERE application_name = 'b'")).suspend()
        insert = "INSERT INTO acknowledged VALUES (1)"
        a.server.query("SET synchronous_commit = local", insert, "SELECT pg_switch_wal()", insert)
        dr.wait_for(lambda: dr.holds("count(*) = 2 FROM acknowledged"))
        assert b.holds("count(*) = 0 FROM acknowledged")

        a.kill()
        a.expire_lease()

        b.wait_for(lambda: b.holds("NOT pg_is_in_recovery()"))
        b.server.query(insert)
        dr.wait_for(lambda: dr.holds("count(*) = 3 FROM acknowledged"))
        assert dr.server.query("SELECT pg_postmaster_start_time()") == started


@pytest.mark.slow
def test_dr_standby_behind_its_last_position_leads_again_once_it_streams(etcd_port) -> None:
    """A rewind or a re-seed takes it behind the position in etcd, which a quiet primary may not reach for hours."""
    with three_sites(etcd_port) as (a, b, dr):
        dr.patch_config(maximum_lag_on_failover=1 << 20)
        dr.stop()
        dr.write_key("status", {"optime": 1 << 40})
        for node in (a, b):
            node.signal_server(signal.SIGSTOP)

        dr.start()
        dr.wait_for(lambda: "exceeds maximum replication lag" in (dr.root / "log").read_text())
        assert dr.read_key("leader") == ""
        for node in (a, b):
            node.signal_server(signal.SIGCONT)

        dr.wait_for(lambda: dr.passes("standby-leader"))
