"""All three kinds of restore, from a real repository whose WAL raises the server's limits after the base backup."""

from collections.abc import Iterator

import pytest

from playbooks.host.backup.restore_process import Stalled, count_bytes, run_while_progressing
from tests.playbooks.host.backup.backup_site import BackupSite, backup_site

RAISED = {"max_connections": 150, "max_prepared_transactions": 2, "max_locks_per_transaction": 128}


@pytest.fixture(scope="module")
def site() -> Iterator[BackupSite]:
    with backup_site() as site:
        site.run("mkdir", site.folder / "space")
        site.sql(
            f"CREATE TABLESPACE space LOCATION '{site.folder}/space'",
            "CREATE TABLE deeds TABLESPACE space AS SELECT 1 AS n",
            "CREATE MATERIALIZED VIEW summary AS SELECT count(*) FROM deeds",
        )
        site.pgbackrest("backup", "--type=full")
        site.sql(*(f"ALTER SYSTEM SET {name} = {value}" for name, value in RAISED.items()))
        site.stop()
        site.start()
        site.sql("BEGIN; INSERT INTO deeds VALUES (2); PREPARE TRANSACTION 'p'", "COMMIT PREPARED 'p'")
        yield site


@pytest.fixture(scope="module")
def order(site: BackupSite) -> dict:
    at = site.sql("SELECT now()", "INSERT INTO deeds VALUES (3)")
    site.pgbackrest("check")
    (backup,) = site.backups()
    return {
        "stanza": "db",
        "stanzas": ["db"],
        "label": backup["label"],
        "size": backup["info"]["size"],
        "at": at,
        "segment": "",
        "target_timeline": "current",
        "ended": 0,
        "timeline": 1,
        "lsn": backup["lsn"]["stop"],
    }


@pytest.mark.slow
def test_scratch_copy_follows_raised_limits(site: BackupSite, order: dict) -> None:
    """PostgreSQL pauses its replay at such a change until it is restarted."""
    state = site.python(f"""
from playbooks.host.backup import restore_scratch as scratch
scratch.ROOT, scratch.SETTINGS = Path("{site.folder}"), Path("{site.settings}")
scratch.ENCRYPTION_CONFIG_DIR = "{site.folder}/seals"
scratch.RESERVE_PERCENT = 0
scratch.build(Path(scratch.PrepareScratch("scratch", scratch.ReplayOrder(**{order})).run(None)))
result = scratch.RenewScratch("scratch", 60).run(None).phase
""")

    assert state == "ready"
    assert site.sql("SELECT sum(n) FROM deeds", "SHOW max_connections", socket=site.folder / "scratch") == "3\n150"


@pytest.mark.slow
def test_rebuild_restores_tablespaces_beside_the_old_ones(site: BackupSite, order: dict) -> None:
    """The old location still holds the data that are kept. A discarded attempt leaves no tablespace behind."""
    prepare = f"""
from playbooks.host import paths
paths.DATA = Path("{site.data}")
from playbooks.host.database import patroni_restore as restore
restore.LOCK = Path("{site.folder}/rebuild.lock")
restore.pgbackrest = lambda *_: ["pgbackrest", "--stanza=db", f"--pg1-path={{restore.COPY}}"]
"""
    site.python(f"{prepare}\nrestore.UnpackBackup('here', restore.ReplayOrder(**{order})).run(None)", as_root=True)
    copy = site.folder / "restore"
    site.start(copy / "data", "-o", f"-c unix_socket_directories={copy} -c archive_mode=off")

    assert site.sql("SELECT sum(n) FROM deeds", socket=copy) == "3"
    assert site.sql("SELECT sum(n) FROM deeds") == "6"
    assert count_bytes(*site.folder.glob("tablespaces-*"))
    site.python(f"{prepare}\nrestore.discard_copy()", as_root=True)
    assert not list(site.folder.glob("tablespaces-*"))


@pytest.mark.slow
def test_playbook_check_passes_with_a_materialized_view(site: BackupSite, order: dict) -> None:
    """PostgreSQL refuses to lock one."""
    report = site.python(f"""
from playbooks.host.backup import restore_check as check
check.ENCRYPTION_CONFIG_DIR, check.ARCHIVE_QUEUE = "{site.folder}/seals", Path("{site.folder}/queue")
result = check.restore("db", Path("{site.repository}"), Path("{site.folder}"), check.mark()["databases"])
""")

    assert (report["differences"], report["rows"]) == ([], 3)


@pytest.mark.slow
def test_replay_that_fetches_nothing_is_ended(site: BackupSite, order: dict) -> None:
    """A standby without further WAL waits for ever by itself."""
    data = site.folder / "stalled"
    site.pgbackrest("restore", f"--pg1-path={data}", f"--tablespace-map-all={data}-spaces", "--type=standby")

    error = site.python(f"""
from playbooks.host.backup import restore_process, restore_replay
restore_process.STALL_SECONDS = 2
try:
    restore_replay.replay_wal(Path("{data}"), Path("{data}.log"), {{"port": 5433}}, lambda: False)
except restore_process.Stalled as stalled:
    result = str(stalled)
""")

    assert error
    assert not (data / "postmaster.pid").exists()


def test_program_runs_for_as_long_as_it_advances(monkeypatch: pytest.MonkeyPatch) -> None:
    """The same program is ended when its measure stands still."""
    monkeypatch.setattr("playbooks.host.backup.restore_process.MEASURE_SECONDS", 0.02)
    monkeypatch.setattr("playbooks.host.backup.restore_process.STALL_SECONDS", 0.1)

    run_while_progressing(["sleep", "0.5"], object)

    with pytest.raises(Stalled):
        run_while_progressing(["sleep", "60"], lambda: 0)
