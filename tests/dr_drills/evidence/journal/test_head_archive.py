"""Tests append-only archives of journal heads on a real directory, PostgreSQL table and S3 bucket."""

import os
import subprocess
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

import psycopg
import pytest

from dr_drills.evidence.journal.event import EventKind, build_next_event, encode_events
from dr_drills.evidence.journal.file import HEAD, Journal
from dr_drills.evidence.journal.head_archive import HeadArchive
from dr_drills.evidence.journal.head_replicator import put_head
from dr_drills.evidence.journal.heads import build_head, write_json_atomically
from dr_drills.evidence.journal.local import JOURNAL
from dr_drills.evidence.journal.replication import ReplicationTargets
from dr_drills.evidence.journal.verify import JournalHead
from dr_drills.evidence.report.files import verify_run
from govcloud.errors import OutsideFailed
from health.verdicts import Verdict
from stacks.store.address import open_replica
from tests.dr_drills.pretence import certified
from tests.dr_drills.workloads.server import DATABASE, running
from tests.stacks.store.places import bucket, put_bucket

RUN = "host-crash-20261122T020000Z"
FACTS = {"run": RUN, "cloud": "quanzhou"}


@contextmanager
def append_only(folder: Path) -> Iterator[None]:
    """Make a directory append-only, as the server that exports it can."""
    if subprocess.run(["chattr", "+a", str(folder)], capture_output=True, timeout=20, check=False).returncode:
        pytest.skip("this file system, or this account, cannot make a directory append-only")
    try:
        yield
    finally:
        subprocess.run(["chattr", "-a", str(folder)], timeout=20, check=True)


def record_failed_run(folder: Path, archive: HeadArchive) -> None:
    """Journal a failed run and store its heads in an archive."""
    with Journal.begin(folder, RUN, FACTS, targets=ReplicationTargets.from_clusters((), [archive])) as journal:
        journal.append(EventKind.PHASE_ENDED, "gate", phase="gate")
        assert journal.flush() == (archive.name,)
        journal.append(EventKind.RUN_ENDED, "", verdict="fail")
        assert journal.flush() == (archive.name,)


def forge(folder: Path) -> JournalHead:
    """Replace the journal and its head with a consistent forgery of a passed run."""
    first = build_next_event(None, "2026-11-22T02:00:00.000Z", 1.0, EventKind.RUN_BEGAN, "", FACTS)
    forged = [first, build_next_event(first, first.at, 2.0, EventKind.RUN_ENDED, "", {"verdict": "pass"})]
    (folder / JOURNAL).write_bytes(encode_events(forged))
    write_json_atomically(folder / HEAD, build_head(forged).document())
    return build_head(forged)


def test_archived_heads_expose_a_rewritten_journal(tmp_path: Path) -> None:
    """The original passes, and the forgery fails even after its head is added to the archive."""
    (tmp_path / "mail").mkdir()
    archive = HeadArchive(f"file://{tmp_path}/mail", "quanzhou")
    record_failed_run(tmp_path / "run", archive)
    assert [head.seq for head in archive.list_heads(RUN)] == [1, 2]
    assert verify_run(tmp_path / "run", remote_heads=archive.list_heads(RUN)) == ()

    forged = forge(tmp_path / "run")
    assert [finding.verdict for finding in verify_run(tmp_path / "run")] == [Verdict.UNKNOWN]
    assert put_head(archive, forged) is None
    assert Verdict.FAIL in {
        finding.verdict for finding in verify_run(tmp_path / "run", remote_heads=archive.list_heads(RUN))
    }


def test_heads_in_an_append_only_folder_cannot_be_removed(tmp_path: Path) -> None:
    """Not even root can delete or rename them."""
    (tmp_path / "mail").mkdir()
    archive = HeadArchive(f"file://{tmp_path}/mail", "quanzhou")
    with append_only(tmp_path / "mail"):
        record_failed_run(tmp_path / "run", archive)
        for file in (tmp_path / "mail").iterdir():
            with pytest.raises(PermissionError):
                file.unlink()
            with pytest.raises(PermissionError):
                file.rename(tmp_path / "gone")

        assert verify_run(tmp_path / "run", remote_heads=archive.list_heads(RUN)) == ()


def test_heads_in_an_insert_only_table_cannot_be_changed(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """INSERT and SELECT are enough for a drill and allow no update or delete."""
    with running(certified("127.0.0.1")) as server:
        server.admin("CREATE ROLE drills LOGIN PASSWORD 'of a test'")
        server.admin("ALTER ROLE drills SET synchronous_commit = 'local'")
        server.admin(
            "CREATE TABLE govcloud_store"
            " (name text PRIMARY KEY, data bytea NOT NULL, at timestamptz NOT NULL DEFAULT clock_timestamp())"
        )
        server.admin("GRANT SELECT, INSERT ON govcloud_store TO drills")
        monkeypatch.setenv("PGPASSWORD", "of a test")
        address = f"postgresql://drills@127.0.0.1:{server.port}/{DATABASE}"
        archive = HeadArchive(address, "quanzhou")
        record_failed_run(tmp_path / "run", archive)
        with psycopg.connect(address, autocommit=True) as operator:
            for statement in (b"DELETE FROM govcloud_store", b"UPDATE govcloud_store SET name = 'x'"):
                with pytest.raises(psycopg.errors.InsufficientPrivilege):
                    operator.execute(statement)

        assert verify_run(tmp_path / "run", remote_heads=archive.list_heads(RUN)) == ()


@pytest.mark.slow
def test_versioned_bucket_still_lists_deleted_heads(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """An operator who may delete objects cannot hide a head from the verifier."""
    with bucket(tmp_path) as s3:
        for name, value in s3.settings.items():
            monkeypatch.setenv(name, value)
        versioned = f"{s3.settings['AWS_ENDPOINT_URL']}/govcloud?versioning="
        on = '<VersioningConfiguration xmlns="http://s3.amazonaws.com/doc/2006-03-01/"><Status>Enabled</Status>'
        assert put_bucket(versioned, f"{on}</VersioningConfiguration>")
        archive, store = (
            HeadArchive(f"{s3.address}?checksum=SHA256", "quanzhou"),
            open_replica(s3.address, os.environ),
        )
        record_failed_run(tmp_path / "run", archive)
        names = store.names("heads/")
        for name in names:
            store.delete(name)
        put_head(archive, forge(tmp_path / "run"))

        assert len(names) == 2
        assert len(store.names("heads/")) == 1
        assert Verdict.FAIL in {
            finding.verdict for finding in verify_run(tmp_path / "run", remote_heads=archive.list_heads(RUN))
        }


def test_missing_archive_folder_is_reported_and_not_created(tmp_path: Path) -> None:
    """It may be an unmounted share, and nobody would see heads written there."""
    failed = put_head(HeadArchive(f"file://{tmp_path}/away", "quanzhou"), JournalHead(RUN, 1, "a" * 64, ""))

    assert isinstance(failed, OutsideFailed)
    assert not (tmp_path / "away").exists()


def test_unmounted_state_backend_receives_no_heads(tmp_path: Path) -> None:
    """The mount point exists, so only the missing state shows that the share is not there."""
    archive, head = (
        HeadArchive(f"file://{tmp_path}", "quanzhou", is_state_backend=True),
        JournalHead(RUN, 1, "a" * 64, ""),
    )

    failed = put_head(archive, head)
    assert failed
    assert (failed.code, list(tmp_path.iterdir())) == ("backend-state-missing", [])

    open_replica(f"file://{tmp_path}", {}).create("keys/quanzhou", b"key")
    assert put_head(archive, head) is None
