"""A former primary is rewound with archived WAL, and failures are recorded; tests/lab/test_year.py kills a real one."""

import fcntl
import os
import subprocess

import pytest

from playbooks.host.database import patroni_rewind
from playbooks.host.database.patroni_rewind import main, was_interrupted
from tests.playbooks.host.database.database_host import check_as_postgres, replicated_pair, run_as_postgres, wait_for

COPIES = "echo 'pg_rewind: need to copy 9 MB' >&2; "


@pytest.fixture
def rewind(tmp_path, monkeypatch):
    monkeypatch.setattr(patroni_rewind, "DATA", tmp_path)
    monkeypatch.setattr(patroni_rewind, "PROGRAMS", tmp_path)
    monkeypatch.setattr(patroni_rewind, "REWIND_MARKER", tmp_path / "rewinding")
    monkeypatch.setattr(patroni_rewind, "FAILED_MARKER", tmp_path / "rewind-failed")
    monkeypatch.setattr(patroni_rewind, "save_before_rewind", lambda _: True)

    def run(script, *words):
        (tmp_path / "pg_rewind").write_text(f"#!/bin/sh\n{script}\n")
        (tmp_path / "pg_rewind").chmod(0o755)
        return main(list(words or ("--source-server", "")))

    return run


@pytest.mark.parametrize(
    ("script", "code", "damaged"),
    [(COPIES + "exit 0", 0, False), ("exit 1", 1, False), (COPIES + "exit 1", 1, True), (COPIES + "kill $$", 1, True)],
)
def test_only_a_failure_while_copying_damages_the_data(rewind, script, code, damaged) -> None:
    """Damaged data are not rewound again; Patroni's check for the program still passes."""
    assert (rewind(script), was_interrupted()) == (code, damaged)
    assert patroni_rewind.FAILED_MARKER.exists() is (code == 1 and not damaged)
    assert rewind("exit 0") == int(damaged)
    assert (rewind("exit 0", "--help"), was_interrupted()) == (0, damaged)


def test_rewind_whose_data_cannot_be_flushed_counts_as_interrupted(rewind, tmp_path, monkeypatch) -> None:
    """pg_rewind runs with --no-sync, so its success alone must not clear the marker."""
    (tmp_path / "sync").symlink_to("/bin/false")
    monkeypatch.setenv("PATH", f"{tmp_path}:{os.environ['PATH']}")

    with pytest.raises(subprocess.CalledProcessError):
        rewind(COPIES + "exit 0")
    assert was_interrupted()


def test_running_rewind_is_recorded_but_not_interrupted(rewind) -> None:
    """The marker is there and locked before pg_rewind starts."""
    path = patroni_rewind.REWIND_MARKER
    assert rewind(f"test -e {path} && ! flock -n {path} true") == 0
    with path.open("w") as marker:
        fcntl.flock(marker, fcntl.LOCK_EX)
        assert not was_interrupted()
    assert was_interrupted()


@pytest.mark.slow
def test_former_primary_rejoins_after_its_shutdown_recycled_wal() -> None:
    """Without the archive queue the same rewind fails, and the failure is recorded."""
    archive = "archive_mode = on\narchive_command = 'mkdir -p {root}/archived && cp %p {root}/archived/%f'"
    with replicated_pair(archive) as (old, new):
        old.query("CREATE TABLE t (what text)", "CHECKPOINT")
        old.query(*["INSERT INTO t VALUES ('acknowledged')", "SELECT pg_switch_wal()"] * 2)
        old.query("INSERT INTO t VALUES ('acknowledged')")
        wait_for(new, f"pg_last_wal_replay_lsn() >= '{old.query('SELECT pg_current_wal_flush_lsn()')}'")
        new.query("SELECT pg_promote()", "INSERT INTO t VALUES ('after')", "CHECKPOINT")
        new.query("SELECT pg_create_physical_replication_slot('replica')")
        wait_for(old, "SELECT NOT active FROM pg_replication_slots")
        old.query("SELECT pg_drop_replication_slot('replica')", "INSERT INTO t VALUES ('diverged')")
        last = old.query("SELECT pg_walfile_name(pg_switch_wal())")
        wait_for(old, f"SELECT pg_stat_file('pg_wal/archive_status/{last}.done', true) IS DISTINCT FROM NULL")
        old.stop()
        rewind = ["python3", str(old.root / "patroni_rewind.py"), "-N", "-D", str(old.data)]

        assert run_as_postgres(*rewind, "--source-server", new.conninfo).returncode == 1
        assert old.data.with_name("rewind-failed").exists()

        check_as_postgres("mkdir", old.root / "archive-queue")
        (old.root / "archived").rename(old.root / "archive-queue/repository")
        check_as_postgres(*rewind, "--source-server", new.conninfo, "-R")
        old.start()

        wait_for(old, "SELECT count(*) = 1 FROM t WHERE what = 'after'")
        assert old.query("SELECT array_agg(what ORDER BY what) FROM t") == ["acknowledged"] * 3 + ["after"]
        assert not old.data.with_name("rewind-failed").exists()
