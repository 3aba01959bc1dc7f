"""Real Patroni: PostgreSQL hangs on the primary, and resumes when its successor has acknowledged writes and is down."""

import json
import signal
import time
from importlib.metadata import version
from pathlib import Path

import httpx
import pytest

import playbooks
from tests.playbooks.host.database.database_host import run_as_postgres
from tests.playbooks.host.database.patroni_pair import patroni_pair, three_sites

pytestmark = pytest.mark.slow

HAS_ROWS = "count(*) = 100 FROM acknowledged"
STREAMS = "count(*) = 1 FROM pg_stat_wal_receiver WHERE status = 'streaming'"


def miss_promotion(old, new):
    old.server.query("CREATE TABLE acknowledged (n int)")
    new.wait_for(lambda: new.holds("count(*) = 0 FROM acknowledged"))
    old.signal_server(signal.SIGSTOP)
    time.sleep(3)  # Patroni's next cycle reads etcd and then waits for PostgreSQL.
    old.expire_lease()
    new.wait_for(lambda: new.holds("NOT pg_is_in_recovery()"))
    new.server.query("INSERT INTO acknowledged SELECT generate_series(1, 100)")
    new.kill()
    new.expire_lease()
    old.signal_server(signal.SIGCONT)


def force_failover(old):
    old.wait_for(lambda: old.passes("replica"))
    time.sleep(2)
    httpx.post(f"http://127.0.0.1:{old.api_port}/failover", json={"candidate": "a"}, timeout=60)
    old.wait_for(lambda: old.holds("timeline_id = 3 FROM pg_control_checkpoint()"))


def count_saved_rows(node):
    (copy,) = node.list_copies()
    assert json.loads((copy / "diverged.json").read_text())["transactions"] >= 1
    return int(run_as_postgres(copy / "query", "-Atc", "SELECT count(*) FROM acknowledged").stdout)


def test_tests_run_the_version_of_patroni_that_hosts_get() -> None:
    """The guard depends on Patroni's internals, so a new version must pass these tests first."""
    locks = "".join(file.read_text() for file in Path(playbooks.__file__).with_name("locks").glob("patroni*"))

    assert f"\npatroni=={version('patroni')} " in locks


@pytest.mark.parametrize("is_synchronous", [True, False])
def test_resumed_primary_waits_for_the_newer_node(etcd_port, is_synchronous) -> None:
    """Both end with every acknowledged row, and nothing had to be saved."""
    with patroni_pair(etcd_port, is_synchronous=is_synchronous) as (old, new):
        miss_promotion(old, new)
        old.wait_for(lambda: old.passes("replica"))
        time.sleep(3)
        assert old.holds("pg_is_in_recovery()")

        new.start()

        old.wait_for(lambda: old.holds(HAS_ROWS))
        assert new.passes("primary")
        assert not list(old.root.glob("diverged/timeline-*"))
        assert (new.server.data / "govcloud-lossless/2").exists() is is_synchronous


def test_forced_failover_skips_the_missed_timeline_and_its_writes_are_saved(etcd_port) -> None:
    """With the same timeline number, Patroni would never rewind the returning node."""
    with patroni_pair(etcd_port) as (old, new):
        miss_promotion(old, new)
        force_failover(old)

        new.start()

        old.server.query("CREATE TABLE later ()")
        new.wait_for(lambda: new.holds("count(*) = 0 FROM later") and new.holds(STREAMS))
        assert count_saved_rows(new) == 100


@pytest.mark.parametrize("way", ["rewind", "reinitialize"])
def test_node_keeps_its_own_cluster_settings_after_copying_data(etcd_port, way) -> None:
    """The source of a DR standby belongs to another cluster, and only the DR cluster's settings keep it a standby."""
    with patroni_pair(etcd_port) as (source, node):
        settings = node.server.data / "patroni.dynamic.json"
        if way == "rewind":
            miss_promotion(source, node)
            force_failover(source)
        own = json.loads(settings.read_text())
        (source.server.data / settings.name).write_text('{"ttl": 99}')
        (source.server.data / "copied").touch()

        if way == "rewind":
            node.start()
        else:
            httpx.post(f"http://127.0.0.1:{node.api_port}/reinitialize", json={"force": True}, timeout=60)

        node.wait_for(lambda: (node.server.data / "copied").exists() and node.holds(STREAMS))
        node.wait_for(lambda: json.loads(settings.read_text()) == own)


def test_rewind_saves_the_writes_that_an_unguarded_patroni_discards(etcd_port) -> None:
    """This is the negative control for the leader guard, and shows that the rewind does not depend on that guard."""
    with patroni_pair(etcd_port, is_guarded=False) as (old, new):
        miss_promotion(old, new)
        old.wait_for(lambda: old.holds("current_setting('synchronous_standby_names') = ''") and old.passes("primary"))

        new.start()

        new.wait_for(lambda: list(new.root.glob("diverged/timeline-*/automatic")))
        assert not old.holds(HAS_ROWS)
        assert count_saved_rows(new) == 100


def test_failed_write_of_the_settings_is_repeated(etcd_port) -> None:
    """A read-only data directory refuses a new postgresql.conf, as a full volume does."""
    with three_sites(etcd_port) as (a, b, dr):
        for node in (b, dr):
            node.server.data.chmod(0o500)
        a.kill()
        a.expire_lease()
        dr.patch_config(postgresql={"parameters": {"work_mem": "7MB"}})
        for node in (b, dr):
            node.wait_for(lambda node=node: "PermissionError" in (node.root / "log").read_text())

        for node in (b, dr):
            node.server.data.chmod(0o700)

        b.wait_for(lambda: b.holds("NOT pg_is_in_recovery()"))
        assert b.server.query("SHOW synchronous_standby_names") == "dr"
        dr.wait_for(lambda: dr.holds("current_setting('work_mem') = '7MB'"))
