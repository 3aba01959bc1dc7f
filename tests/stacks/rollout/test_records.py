"""Tests of the build records."""

from dataclasses import replace
from pathlib import Path

import pytest

from stacks.rollout.records import BuildRecord, BuildRecordStore, BuildResult

RECORD = BuildRecord(
    "c.east.a", "east", "department", "d1", "p1", "embedded", BuildResult.DONE, "2026-01-01T00:00:00+00:00"
)


def test_finished_record_is_read_back(tmp_path: Path) -> None:
    """A record is read exactly as it was written."""
    BuildRecordStore(tmp_path).finish(RECORD)
    assert BuildRecordStore(tmp_path).read() == {"c.east.a": RECORD}


def test_begin_makes_the_record_unfinished(tmp_path: Path) -> None:
    """A stack whose build started but did not finish must not look unchanged."""
    records = BuildRecordStore(tmp_path)
    records.finish(RECORD)
    records.begin(replace(RECORD, digest="d2"))
    assert records.read()["c.east.a"].result is BuildResult.IN_PROGRESS


@pytest.mark.parametrize("text", ["", "{", '{"stack": "c.east.a"}', "[]", '{"result": "fine"}'])
def test_corrupt_record_is_omitted(tmp_path: Path, text: str) -> None:
    """A stack with an unreadable record is planned again instead of skipped."""
    records = BuildRecordStore(tmp_path)
    records.finish(RECORD)
    records.finish(replace(RECORD, stack="c.east.b"))
    (tmp_path / "c.east.a.json").write_text(text)
    assert list(records.read()) == ["c.east.b"]


def test_read_of_a_missing_folder_is_empty(tmp_path: Path) -> None:
    """A cloud that was never deployed has no records."""
    assert BuildRecordStore(tmp_path / "none").read() == {}


def test_forget_removes_the_record(tmp_path: Path) -> None:
    """A destroyed stack leaves no file behind."""
    records = BuildRecordStore(tmp_path)
    records.finish(RECORD)
    records.forget("c.east.a")
    assert list(tmp_path.iterdir()) == []
