"""Tests the journal file: it is durable, hash-chained, has one writer and is never overwritten."""

import json
import os
import signal
import subprocess
import sys
from pathlib import Path

import pytest

from dr_drills.evidence.journal.event import EventKind
from dr_drills.evidence.journal.file import HEAD, Journal, read_events
from dr_drills.evidence.journal.heads import read_head
from dr_drills.evidence.journal.local import JOURNAL
from dr_drills.evidence.journal.replication import ReplicationTargets
from dr_drills.evidence.journal.verify import verify_journal
from govcloud.errors import GateRefused, InputInvalid, OutsideFailed
from tests.dr_drills.error_codes import raises_code
from tests.dr_drills.evidence.journal.destination import FolderDestination
from tests.repository.sources import ROOT

KILLED_CONTROLLER = """
import os, sys
from pathlib import Path
from dr_drills.evidence.journal.event import EventKind
from dr_drills.evidence.journal.file import Journal
journal = Journal.begin(Path(sys.argv[1]), "run-1", {})
journal.append(EventKind.FAULT_INTENT, "cut-site", fault="cut", target={"kind": "site", "name": "donghai"})
os.kill(os.getpid(), 9)
"""


def begin_journal(folder: Path) -> Journal:
    return Journal.begin(folder, "run-1", {"cloud": "quanzhou"})


def test_appended_event_survives_a_killed_process(tmp_path: Path) -> None:
    """The event is on disk after SIGKILL, and the lock is free."""
    died = subprocess.run([sys.executable, "-c", KILLED_CONTROLLER, tmp_path], cwd=ROOT, timeout=60, check=False)

    with Journal.resume(tmp_path, {"operator": "lin"}) as journal:
        kinds = [event.kind for event in journal.events]
    assert died.returncode == -signal.SIGKILL
    assert kinds == [EventKind.RUN_BEGAN, EventKind.FAULT_INTENT, EventKind.RESUMED]


def test_append_reads_back_as_the_same_events(tmp_path: Path) -> None:
    """This includes Chinese text and lone surrogates, and the head names the last event."""
    with begin_journal(tmp_path) as journal:
        journal.append(EventKind.PHASE_BEGAN, "gate", phase="gate", title={"zh": "门禁\u2028", "en": "half \udc80"})
        written = journal.events

    assert read_events(tmp_path) == written
    assert read_head(tmp_path / HEAD) == journal.head
    assert verify_journal((tmp_path / JOURNAL).read_bytes(), journal.head) == ()


def test_begin_over_an_existing_journal_is_refused(tmp_path: Path) -> None:
    """Evidence is never written over."""
    begin_journal(tmp_path).close()
    before = (tmp_path / JOURNAL).read_bytes()

    with raises_code(GateRefused, "journal-already-exists"):
        begin_journal(tmp_path)
    assert (tmp_path / JOURNAL).read_bytes() == before


def test_resume_is_refused_while_the_controller_is_alive(tmp_path: Path) -> None:
    """The error names the controller that holds the lock."""
    with begin_journal(tmp_path), pytest.raises(GateRefused, match=f"drill run-1.*pid {os.getpid()}"):
        Journal.resume(tmp_path, {})


def test_resume_removes_and_records_an_incomplete_line(tmp_path: Path) -> None:
    """The event gives the line's size and its first bytes."""
    begin_journal(tmp_path).close()
    with (tmp_path / JOURNAL).open("ab") as file:
        file.write(b'{"at":"2026-')

    with Journal.resume(tmp_path, {}) as journal:
        torn = journal.events[1]
    assert (torn.kind, torn.data["bytes"], torn.data["begins_with"]) == (EventKind.TORN_TAIL, 12, '{"at":"2026-')
    assert [event.kind for event in read_events(tmp_path)][-1] == EventKind.RESUMED


def test_resume_of_a_changed_journal_names_the_line(tmp_path: Path) -> None:
    """A modified journal cannot be resumed."""
    with begin_journal(tmp_path) as journal:
        journal.append(EventKind.APPROVAL, "", who="chen")
    changed = (tmp_path / JOURNAL).read_bytes().replace(b"chen", b"wang")
    (tmp_path / JOURNAL).write_bytes(changed)

    with pytest.raises(InputInvalid) as caught:
        Journal.resume(tmp_path, {})
    assert caught.value.where == f"{tmp_path / JOURNAL}:2"


@pytest.mark.parametrize("content", [None, b"", b'{"at'])
def test_resume_without_a_first_event_is_invalid(content: bytes | None, tmp_path: Path) -> None:
    """A missing, empty or truncated file contains no run."""
    if content is not None:
        (tmp_path / JOURNAL).write_bytes(content)

    with raises_code(InputInvalid, "journal-missing"):
        Journal.resume(tmp_path, {})


def test_append_to_a_full_disk_fails_and_keeps_whole_lines(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """The partial line is removed, and every later append fails too."""
    journal, real = begin_journal(tmp_path), os.write

    def write_partly(fd: int, raw: bytes) -> int:
        if len(raw) < 200:
            raise OSError(28, "No space left on device")
        return real(fd, raw[: len(raw) - 100])

    monkeypatch.setattr("dr_drills.evidence.journal.local.os.write", write_partly)
    with pytest.raises(OutsideFailed, match="disk is full"):
        journal.append(EventKind.APPROVAL, "", who="chen" * 50)
    monkeypatch.undo()
    with pytest.raises(OutsideFailed):
        journal.append(EventKind.APPROVAL, "", who="chen")
    journal.close()
    assert len(read_events(tmp_path)) == 1


def test_failing_head_destination_does_not_block_the_others(tmp_path: Path) -> None:
    """Only destinations that received the head are reported."""
    unwritable, writable = FolderDestination(tmp_path / "file" / "below"), FolderDestination(tmp_path / "open")
    (tmp_path / "file").write_text("", encoding="utf-8")
    targets = ReplicationTargets(copies=(unwritable, writable))
    with Journal.begin(tmp_path / "run", "run-1", {}, targets=targets) as journal:
        journal.append(EventKind.PHASE_ENDED, "gate", phase="gate")
        replicated = journal.flush()

    assert replicated == (str(tmp_path / "open"),)
    assert read_head(tmp_path / "open" / "run-1.head.json") == journal.head


def test_malformed_head_file_is_invalid(tmp_path: Path) -> None:
    """A malformed head is not treated as a missing one."""
    (tmp_path / HEAD).write_text(json.dumps({"seq": 1}), encoding="utf-8")

    assert read_head(tmp_path / "none.json") is None
    with raises_code(InputInvalid, "journal-head-malformed"):
        read_head(tmp_path / HEAD)
