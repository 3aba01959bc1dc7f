"""Real Patroni: a node's data directory returns from an earlier snapshot, or empty."""

import json
import shutil
import signal
import subprocess
import time

import httpx
import psutil
import psycopg
import pytest

from playbooks.host.database.patroni_leadership import ENDED_BEFORE, is_reverted
from playbooks.host.paths import PROGRAMS
from tests.playbooks.host.database.database_host import check_as_postgres
from tests.playbooks.host.database.patroni_pair import patroni_pair
from tests.playbooks.host.database.test_patroni_guard import HAS_ROWS, STREAMS, count_saved_rows

pytestmark = pytest.mark.slow

IS_PRIMARY = "NOT pg_is_in_recovery()"


@pytest.fixture
def pair(etcd_port):
    with patroni_pair(etcd_port) as (a, b):
        a.server.query("CREATE TABLE acknowledged (n int)")
        b.wait_for(lambda: b.holds("count(*) = 0 FROM acknowledged"))
        yield a, b


def insert_rows(primary, wal_files=1):
    """Insert 100 rows, and wait until etcd has recorded that both nodes have them."""
    for index in range(wal_files):
        switch = ["SELECT pg_switch_wal()"] if index else []
        primary.server.query(*switch, f"INSERT INTO acknowledged SELECT generate_series(1, {100 // wal_files})")
    end = primary.server.query("SELECT pg_current_wal_flush_lsn() - '0/0'")
    primary.wait_for(lambda: min(json.loads(primary.read_key("status"))["slots"].values()) >= end)


def wait_until_refused(node):
    key = f"members/{node.name}"
    node.wait_for(lambda: is_reverted({key: node.read_key(key)}, node.name) or node.holds(IS_PRIMARY))
    node.wait_for(lambda: node.holds("true"))
    assert not node.holds(IS_PRIMARY)
    node.wait_for(lambda: not node.read_key("leader"))


def assert_rows_are_live(primary, standby):
    primary.wait_for(lambda: primary.holds(IS_PRIMARY))
    assert primary.holds(HAS_ROWS)
    primary.server.query("CREATE TABLE later ()")
    standby.wait_for(lambda: standby.holds("count(*) = 0 FROM later") and standby.holds(STREAMS))
    assert standby.holds(HAS_ROWS)
    assert not primary.list_copies() + standby.list_copies()


def test_reverted_primary_waits_for_the_standby_that_it_had_dropped(pair) -> None:
    """The sync key names only the primary."""
    a, b = pair
    a.take_snapshot()
    insert_rows(a, wal_files=4)
    b.stop()
    a.wait_for(lambda: not json.loads(a.read_key("sync"))["sync_standby"])
    a.server.query("CHECKPOINT")  # This is WAL that the standby lacks, but no transaction.
    a.stop()
    a.revert()

    a.start()
    wait_until_refused(a)
    b.start()

    assert_rows_are_live(b, a)


@pytest.mark.extended
def test_standby_that_missed_a_commit_does_not_succeed_a_reverted_primary(pair) -> None:
    """The DR replica may have that commit. The primary returns before its leader key expires."""
    a, b = pair
    a.take_snapshot()
    insert_rows(a)
    b.stop()
    missed = a.server.query("INSERT INTO acknowledged VALUES (0) RETURNING xmin::text::int")
    a.wait_for(lambda: json.loads(a.read_key("status"))[ENDED_BEFORE] > missed)
    a.kill()
    a.revert()

    a.start()
    b.start()

    wait_until_refused(a)
    b.wait_for(lambda: b.holds(HAS_ROWS))
    time.sleep(4)
    assert not a.read_key("leader")


@pytest.mark.extended
def test_reverted_primary_yields_to_its_standby_although_the_record_lags(pair) -> None:
    """The rows are in the snapshot's last WAL file, which a crash recovery would move past."""
    a, b = pair
    a.take_snapshot()
    record = json.loads(a.read_key("status"))
    insert_rows(a)
    a.kill()
    a.revert()
    a.write_key("status", record)

    a.start()

    a.wait_for(lambda: a.holds(IS_PRIMARY) or b.holds(IS_PRIMARY))
    assert not a.holds(IS_PRIMARY)
    assert_rows_are_live(b, a)


def test_reverted_standby_leads_only_by_force_and_the_rows_are_saved(pair) -> None:
    """The sync key names it, but its promotion is no evidence that the rows were never acknowledged."""
    a, b = pair
    b.take_snapshot()
    insert_rows(a)
    a.kill()
    b.kill()
    b.revert()
    a.expire_lease()

    b.start()
    wait_until_refused(b)
    httpx.post(f"http://127.0.0.1:{b.api_port}/failover", json={"candidate": "b"}, timeout=60)
    b.wait_for(lambda: b.holds("timeline_id = 2 FROM pg_control_checkpoint()"))
    a.start()

    a.wait_for(a.list_copies)
    assert b.holds(IS_PRIMARY)
    assert count_saved_rows(a) == 100


@pytest.mark.extended
def test_standby_saves_the_rows_of_a_revert_that_nobody_could_notice(pair) -> None:
    """The record lags and the standby is down, so the primary cannot tell this from a power cut."""
    a, b = pair
    a.take_snapshot()
    record = json.loads(a.read_key("status"))
    insert_rows(a)
    a.kill()
    b.stop()
    a.revert()
    a.write_key("status", record)

    a.start()
    a.wait_for(lambda: a.holds("timeline_id = 2 FROM pg_control_checkpoint()"))
    b.start()

    b.wait_for(b.list_copies)
    assert count_saved_rows(b) == 100


@pytest.mark.extended
def test_reverted_primary_that_resumed_on_its_timeline_is_stopped_and_saved(pair) -> None:
    """Somebody started it without Patroni, and it acknowledged a write that the standby lacks."""
    a, b = pair
    a.take_snapshot()
    insert_rows(a, wal_files=2)
    a.kill()
    b.stop()
    a.revert()
    check_as_postgres("pg_ctl", "start", "-D", a.server.data, "-l", a.root / "manual.log")
    a.server.query("SET synchronous_commit = local", "INSERT INTO acknowledged VALUES (0)")

    a.start()
    a.wait_for(lambda: a.holds("pg_is_in_recovery()"))
    b.start()

    a.wait_for(a.server.data.with_name("rewinding").exists)
    assert b.holds(IS_PRIMARY)
    assert b.holds(HAS_ROWS)
    assert count_saved_rows(a) == 1
    a.wait_for(lambda: a.holds("pg_is_in_recovery()"))


@pytest.mark.extended
def test_emptied_primary_is_cloned_from_its_standby(pair) -> None:
    """It starts first and still holds the leader key, but must not create a new cluster."""
    a, b = pair
    insert_rows(a)
    a.kill()
    b.stop()
    shutil.rmtree(a.server.data)

    a.start()
    a.wait_for(lambda: not a.read_key("leader"))
    b.start()

    assert_rows_are_live(b, a)


@pytest.mark.parametrize("subtransactions", [0, pytest.param(100, marks=pytest.mark.extended)])
def test_primary_leads_again_after_a_power_cut(pair, subtransactions) -> None:
    """Negative control. With many open subtransactions, it cannot open as a standby first."""
    a, b = pair
    insert_rows(a)
    with psycopg.connect(a.server.conninfo) as unfinished:
        for _ in range(subtransactions):
            unfinished.execute("SAVEPOINT s; INSERT INTO acknowledged VALUES (0)")
        a.server.query("CHECKPOINT")
        b.kill()
        a.kill()
        unfinished.close()

    a.start()

    a.wait_for(lambda: a.holds(IS_PRIMARY))
    b.start()
    assert_rows_are_live(a, b)


def test_failover_under_load_leaves_no_copy(pair) -> None:
    """Negative control: the old primary has commits that its standby never confirmed."""
    a, b = pair
    insert_rows(a)
    a.server.query("CREATE TABLE load (n int)")
    (script := a.root / "load.sql").write_text("INSERT INTO load VALUES (1)")
    argv = [PROGRAMS / "pgbench", "-n", "-c4", "-T60", "-R200", "-f", script, a.server.conninfo]
    with subprocess.Popen(argv, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL) as load:
        b.wait_for(lambda: b.holds("count(*) > 200 FROM load"))
        sender = psutil.Process(a.server.query("SELECT pid FROM pg_stat_replication"))
        sender.suspend()
        a.wait_for(lambda: a.holds("count(*) = 4 FROM pg_stat_activity WHERE wait_event = 'SyncRep'"))
        a.kill()
        load.kill()
    a.expire_lease()
    b.wait_for(lambda: b.holds("timeline_id = 2 FROM pg_control_checkpoint()"))

    a.start()

    assert_rows_are_live(b, a)
    assert "running pg_rewind" in (a.root / "log").read_text()


def test_former_primary_cannot_make_its_successor_look_reverted(pair) -> None:
    """After a handover its lease is still valid, so it resumes its cycle and publishes the end of its own WAL."""
    a, b = pair
    insert_rows(a)
    psutil.Process(a.server.query("SELECT pid FROM pg_stat_replication")).suspend()
    a.server.query("SELECT pg_switch_wal()", "CHECKPOINT")
    a.signal_server(signal.SIGSTOP)
    time.sleep(3)  # Patroni's next cycle reads etcd and then waits for PostgreSQL.
    b.write_key("failover", {"leader": "a", "member": "b"})
    b.delete_key("leader")
    b.wait_for(lambda: b.holds("timeline_id = 2 FROM pg_control_checkpoint()"))
    started = b.server.query("SELECT pg_postmaster_start_time()")

    a.signal_server(signal.SIGCONT)

    a.wait_for(lambda: a.holds("pg_is_in_recovery()"))
    assert b.holds("pg_postmaster_start_time()") == started
    assert_rows_are_live(b, a)

    # During an upgrade, the former primary may still run a guard that lets this write through.
    for _ in range(3):
        b.write_key("status", {"optime": 1 << 40})
        b.wait_for(lambda: ENDED_BEFORE in b.read_key("status") or not b.holds(IS_PRIMARY))
    assert b.holds("pg_postmaster_start_time()") == started


@pytest.mark.extended
def test_reinit_saves_only_what_the_primary_lacks(pair) -> None:
    """The second time, the standby was promoted by hand while Patroni was paused."""
    a, b = pair

    def reinitialize():
        (marker := b.server.data / "before").touch()
        url = f"http://127.0.0.1:{b.api_port}/reinitialize"
        b.wait_for(lambda: httpx.post(url, json={}, timeout=60).is_success)
        b.wait_for(lambda: not marker.exists() and b.holds(STREAMS))

    reinitialize()
    assert not b.list_copies()

    a.write_key("config", {**json.loads(a.read_key("config")), "pause": True})
    b.wait_for(lambda: json.loads(b.read_key("members/b")).get("pause"))
    b.server.query("SELECT pg_promote()", "SET synchronous_commit = local", "INSERT INTO acknowledged VALUES (0)")
    reinitialize()
    assert count_saved_rows(b) == 1
