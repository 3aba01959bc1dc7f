"""Heads where an operator can add and not change: real places, and what he may try there."""

from __future__ import annotations

import os
import subprocess
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

import psycopg
import pytest
import requests

from dr_drills.evidence.journal.event import EventKind, build_next_event, encode_events
from dr_drills.evidence.journal.file import HEAD, JOURNAL, Journal
from dr_drills.evidence.journal.head_archive import HeadArchive
from dr_drills.evidence.journal.head_replicator import put_head
from dr_drills.evidence.journal.heads import build_head, write_json_atomically
from dr_drills.evidence.journal.replication import ReplicationTargets
from dr_drills.evidence.journal.verify import JournalHead
from dr_drills.evidence.report.files import audit
from govcloud.errors import OutsideFailed
from health.verdicts import Verdict
from stacks.store.address import open_state_backend
from tests.dr_drills.pretence import certified
from tests.dr_drills.workloads.server import DATABASE, running
from tests.stacks.store.places import bucket

RUN = "host-crash-20261122T020000Z"
FACTS = {"run": RUN, "cloud": "quanzhou"}


@contextmanager
def only_added_to(folder: Path) -> Iterator[None]:
    """Let nothing in a folder be removed or renamed, as the machine that serves it can."""
    if subprocess.run(["chattr", "+a", str(folder)], capture_output=True, timeout=20, check=False).returncode:
        pytest.skip("this file system, or this account, can't make a folder that is only added to")
    try:
        yield
    finally:
        subprocess.run(["chattr", "-a", str(folder)], timeout=20, check=True)


def begun(folder: Path, place: HeadArchive) -> None:
    """Leave a run that failed, its heads laid down at a place."""
    with Journal.begin(folder, RUN, FACTS, targets=ReplicationTargets.from_clusters((), [place])) as journal:
        journal.append(EventKind.PHASE_ENDED, "gate", phase="gate")
        assert journal.flush() == (place.name,)
        journal.append(EventKind.RUN_ENDED, "", verdict="fail")
        assert journal.flush() == (place.name,)


def forge(folder: Path) -> JournalHead:
    """Write the journal anew, whole in itself, with the head beside it."""
    first = build_next_event(None, "2026-11-22T02:00:00.000Z", 1.0, EventKind.RUN_BEGAN, "", FACTS)
    forged = [first, build_next_event(first, first.at, 2.0, EventKind.RUN_ENDED, "", {"verdict": "pass"})]
    (folder / JOURNAL).write_bytes(encode_events(forged))
    write_json_atomically(folder / HEAD, build_head(forged).document())
    return build_head(forged)


def test_folder_of_the_supervising_party_vouches_for_a_run(tmp_path: Path) -> None:
    """The honest run passes; written anew it fails, also after its forger has laid its head down there."""
    (tmp_path / "mail").mkdir()
    place = HeadArchive(f"file://{tmp_path}/mail", "quanzhou")
    begun(tmp_path / "run", place)
    assert [head.seq for head in place.list_heads(RUN)] == [1, 2]
    assert audit(tmp_path / "run", kept=place.list_heads(RUN)) == ()

    forged = forge(tmp_path / "run")
    assert [finding.verdict for finding in audit(tmp_path / "run")] == [Verdict.UNKNOWN]
    assert put_head(place, forged) is None
    assert Verdict.FAIL in {finding.verdict for finding in audit(tmp_path / "run", kept=place.list_heads(RUN))}


def test_folder_that_is_only_added_to_takes_heads_and_gives_none_back(tmp_path: Path) -> None:
    """Not even root can take one away while the machine that serves the folder says so."""
    (tmp_path / "mail").mkdir()
    place = HeadArchive(f"file://{tmp_path}/mail", "quanzhou")
    with only_added_to(tmp_path / "mail"):
        begun(tmp_path / "run", place)
        for file in (tmp_path / "mail").iterdir():
            with pytest.raises(PermissionError):
                file.unlink()
            with pytest.raises(PermissionError):
                file.rename(tmp_path / "gone")

        assert audit(tmp_path / "run", kept=place.list_heads(RUN)) == ()


def test_table_that_operators_may_only_insert_into_keeps_every_head(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """With INSERT and SELECT alone a drill lays its heads down, and its operator can neither change nor remove them."""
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
        place = HeadArchive(address, "quanzhou")
        begun(tmp_path / "run", place)
        with psycopg.connect(address, autocommit=True) as operator:
            for words in (b"DELETE FROM govcloud_store", b"UPDATE govcloud_store SET name = 'x'"):
                with pytest.raises(psycopg.errors.InsufficientPrivilege):
                    operator.execute(words)

        assert audit(tmp_path / "run", kept=place.list_heads(RUN)) == ()


@pytest.mark.slow
def test_bucket_with_versions_tells_heads_that_were_deleted(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """Who may delete, as operators of a shared store must, hides a head from a list and not from the one who verifies."""
    with bucket(tmp_path) as found:
        for name, value in found.settings.items():
            monkeypatch.setenv(name, value)
        versioned = f"{found.settings['AWS_ENDPOINT_URL']}/govcloud?versioning"
        on = '<VersioningConfiguration xmlns="http://s3.amazonaws.com/doc/2006-03-01/"><Status>Enabled</Status>'
        answer = requests.put(versioned, data=f"{on}</VersioningConfiguration>", timeout=20)
        assert answer.ok, answer.text
        place, store = (
            HeadArchive(f"{found.address}?checksum=SHA256", "quanzhou"),
            open_state_backend(found.address, os.environ),
        )
        begun(tmp_path / "run", place)
        names = store.names("heads/")
        for name in names:
            store.delete(name)
        put_head(place, forge(tmp_path / "run"))

        assert len(names) == 2
        assert len(store.names("heads/")) == 1
        assert Verdict.FAIL in {finding.verdict for finding in audit(tmp_path / "run", kept=place.list_heads(RUN))}


def test_folder_that_is_not_mounted_is_told_and_not_made(tmp_path: Path) -> None:
    """An empty folder in its place would take heads that nobody ever sees."""
    failed = put_head(HeadArchive(f"file://{tmp_path}/away", "quanzhou"), JournalHead(RUN, 1, "a" * 64, ""))

    assert isinstance(failed, OutsideFailed)
    assert not (tmp_path / "away").exists()
