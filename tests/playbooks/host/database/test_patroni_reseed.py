"""When and how the catch-up service re-seeds a real standby."""

import os
import signal

import pytest

from playbooks.host.database.patroni_diverged_calls import CountDiverged, MarkSaved
from playbooks.host.database.patroni_wal import LOSSLESS_FOLDER
from playbooks.host.paths import PROGRAMS
from playbooks.host.wal_names import parse_forks
from tests.playbooks.host.database.database_host import (
    Instance,
    check_as_postgres,
    replicated_pair,
    run_as_postgres,
    wait_for,
)
from tests.playbooks.host.database.test_patroni_diverged import call_on_data

pytestmark = pytest.mark.slow

WITHOUT_PATRONI = """
import sys, types
sys.path.insert(0, sys.argv[1])
from playbooks.host.database import patroni_wal
patroni_wal.AS_POSTGRES = ("env", "PGHOST=" + sys.argv[1], "PGPORT=1", "PGUSER=postgres")
from playbooks.host.database import patroni_catchup as c
c.BASEBACKUP, c.STOPPED_MARKER, c.RESERVE = "pg_basebackup", c.DATA.with_name("stopped"), 0
c.systemctl = lambda verb, *_: verb == "stop" and c.run("pg_ctl", "stop", "-D", c.DATA)
node = types.SimpleNamespace(status=lambda: {"state": "starting"})
"""
RESEED = "try: c.reseed_after_failed_rewind(node, '')\nfinally: c.clean_up()"


def run_catchup(server: Instance, code: str = RESEED) -> str:
    """Run code of the catch-up service, and return its error output."""
    return run_as_postgres("python3", "-c", WITHOUT_PATRONI + code, server.root).stderr


def diverge(old: Instance, new: Instance) -> dict:
    """Promote `new`, crash `old` after one more commit, and return the marker for its data."""
    new.query("SELECT pg_promote()")
    old.query("CREATE TABLE diverged ()")
    old.stop("immediate")
    reference = [[1, 0], [2, parse_forks((new.data / "pg_wal/00000002.history").read_text())[1]]]
    return {"reference": reference, "tails": [call_on_data(old.data, CountDiverged(reference)).tail]}


def follow_after_failed_rewind(old: Instance, new: Instance, *statements: str) -> None:
    old.start()  # Patroni runs crash recovery first.
    old.query("SELECT 1", *statements)
    old.stop()
    check_as_postgres("touch", old.data / "standby.signal", old.data.with_name("rewind-failed"))
    old.configure(f"primary_conninfo = '{new.conninfo}'")
    old.start()


def test_saved_standby_with_a_tablespace_is_reseeded() -> None:
    """Only the marker for this WAL and this upstream counts. A failed attempt leaves the old tablespace alone."""
    with replicated_pair("wal_keep_size = 512MB") as (old, new):
        marker = diverge(old, new)
        spaces = old.root / "old-space", old.root / "new=space"
        check_as_postgres("mkdir", *spaces)
        new.query(f"CREATE TABLESPACE s LOCATION '{spaces[1]}'", "CREATE TABLE t TABLESPACE s AS SELECT 7")
        follow_after_failed_rewind(old, new)
        check_as_postgres("cp", "-a", f"{spaces[1]}/.", spaces[0])
        (old.data / "pg_tblspc/9").symlink_to(spaces[0])

        assert "left unchanged" in run_catchup(old)
        for wrong in ({"reference": [[1, 0], [2, 8]]}, {"tails": [marker["tails"][0] | {"sha256": "0"}]}):
            call_on_data(old.data, MarkSaved(**marker | wrong))
            assert "left unchanged" in run_catchup(old)
        call_on_data(old.data, MarkSaved(**marker))
        streams_from_diverged_peer = "c.is_healthy = c.keeps_streaming = lambda *_: True\n"
        assert not run_catchup(old, streams_from_diverged_peer + RESEED)
        assert "did not stop" in run_catchup(old, "c.systemctl = print\n" + RESEED)
        assert list(spaces[0].iterdir())
        assert not list(old.data.parent.glob("*tablespaces*"))

        assert not run_catchup(old)

        old.start()
        new.query("INSERT INTO t VALUES (8)")
        wait_for(old, "SELECT count(*) = 2 FROM t")
        assert not list(spaces[0].iterdir())


def test_commit_after_the_save_prevents_the_reseed() -> None:
    """Someone started the old primary by hand in between."""
    with replicated_pair("wal_keep_size = 512MB") as (old, new):
        call_on_data(old.data, MarkSaved(**diverge(old, new)))
        follow_after_failed_rewind(old, new, "CREATE TABLE unsaved ()")

        assert "left unchanged" in run_catchup(old)


def test_standby_rewound_from_an_idle_primary_starts_without_a_reseed() -> None:
    """Its point of consistency is in an empty WAL segment. The control shows that it is stuck without a new record."""
    with replicated_pair("wal_keep_size = 512MB") as (old, new):
        diverge(old, new)
        old.start()
        old.stop()
        # The background writer would otherwise log the running transactions within 15 s.
        writer = int(new.query("SELECT pid FROM pg_stat_activity WHERE backend_type = 'background writer'"))
        os.kill(writer, signal.SIGSTOP)
        try:
            new.query("SELECT pg_create_physical_replication_slot('replica')", "CHECKPOINT")
            rewind = (PROGRAMS / "pg_rewind", "-D", old.data, "--source-server", new.conninfo)
            check_as_postgres(*rewind, "--dry-run")  # Its first reads of the catalog write WAL for hint bits.
            new.query("SELECT pg_switch_wal()")
            check_as_postgres(*rewind, "--write-recovery-conf")
            old.start(wait=False)
            wait_for(new, "SELECT active FROM pg_replication_slots")
            check = "c.STUCK_SECONDS = 2\nupstream = c.Upstream('')\n{}\nsys.exit(str(c.is_stuck(upstream)))"

            assert run_catchup(old, check.format("upstream.write_wal_record = lambda: None")).strip() == "True"
            assert run_catchup(old, check.format("")).strip() == "False"
            assert old.query("SELECT pg_is_in_recovery()")
        finally:
            os.kill(writer, signal.SIGCONT)


def test_standby_that_crashed_beyond_a_fork_is_reseeded() -> None:
    """It is left unchanged without a known fork, after a clean shutdown, or if the failover was not synchronous."""
    with replicated_pair("wal_keep_size = 512MB") as (old, new):
        diverge(old, new)
        new.query("SELECT pg_create_physical_replication_slot('replica')", "CREATE TABLE kept ()")
        check_as_postgres("touch", old.data / "standby.signal")
        old.start()
        old.stop()
        old.start()
        old.stop("immediate")
        old.data.with_name("settings").write_text('{"superuser_password": ""}')
        catch_up = "c.SETTINGS = c.DATA.with_name('settings')\nc.catch_up(node)"
        assert not run_catchup(old, catch_up)
        assert not old.data.with_name("rewind-failed").exists()

        history = old.data / "pg_wal/00000002.history"
        old.start()
        old.stop()
        check_as_postgres("cp", new.data / "pg_wal" / history.name, history)
        assert not run_catchup(old, catch_up)
        history.unlink()

        old.start()
        old.stop("immediate")
        check_as_postgres("cp", new.data / "pg_wal" / history.name, history)
        old.configure(f"primary_conninfo = '{new.conninfo}'")
        with pytest.raises(AssertionError):
            old.start()
        assert "does not contain minimum recovery point" in (old.root / f"{old.port}.log").read_text()
        assert "left unchanged" in run_catchup(old, catch_up)

        check_as_postgres("install", "-D", "/dev/null", new.data / LOSSLESS_FOLDER / "2")
        assert not run_catchup(old, "c.systemctl = print\n" + catch_up)

        old.start()
        assert old.query("SELECT to_regclass('kept') IS NOT NULL AND to_regclass('diverged') IS NULL")
