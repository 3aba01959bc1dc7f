"""Tests of stacks.engine.journal."""

import errno
import os
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest

from govcloud.errors import InputInvalid, OutsideFailed
from stacks.engine.journal import StackJournal, read_journal


@pytest.fixture
def path(tmp_path: Path) -> Path:
    return tmp_path / "state" / "s.journal"


def _filled(path: Path, count: int = 3) -> None:
    book = StackJournal(path, 0)
    for number in range(count):
        book.append({"n": number})
    book.close()


def test_appended_records_are_read_in_order(path: Path) -> None:
    """Records are read back as written, and only the owner can access the file."""
    _filled(path)

    records, good = read_journal(path)

    assert [record["n"] for record in records] == [0, 1, 2]
    assert good == path.stat().st_size
    assert path.stat().st_mode & 0o777 == 0o600
    assert path.parent.stat().st_mode & 0o777 == 0o700


@pytest.mark.parametrize("cut", range(1, 20))
def test_truncated_last_line_is_ignored_and_overwritten(path: Path, cut: int) -> None:
    """An incomplete last line is not a record and does not corrupt the next one."""
    _filled(path)
    whole = path.read_bytes()
    path.write_bytes(whole[: len(whole) - min(cut, len(whole) // 3)])

    records, good = read_journal(path)
    book = StackJournal(path, good)
    book.append({"n": "next"})
    book.close()

    assert [record["n"] for record in records] == [0, 1]
    assert [record["n"] for record in read_journal(path)[0]] == [0, 1, "next"]


@pytest.mark.parametrize("line", [1, 2, 3])
def test_corrupt_line_is_reported_with_a_fix(path: Path, line: int) -> None:
    """The error names the file and line, and the file is not modified."""
    _filled(path)
    lines = path.read_bytes().splitlines(keepends=True)
    lines[line - 1] = lines[line - 1].replace(b'"n"', b'"m"')
    path.write_bytes(b"".join(lines))

    with pytest.raises(InputInvalid) as caught:
        read_journal(path)

    assert f"s.journal:{line}" in caught.value.say("en")
    assert f"head -n {line - 1}" in caught.value.say("en")
    assert path.read_bytes() == b"".join(lines)


def test_append_on_full_disk_leaves_no_partial_line(path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """The record is refused, the journal stays readable, and later appends succeed."""
    _filled(path, 1)
    book = StackJournal(path, read_journal(path)[1])
    real = os.write

    def half(fd: int, data: bytes) -> int:
        return real(fd, data[: len(data) // 2])

    with monkeypatch.context() as patched:
        patched.setattr(os, "write", half)
        with pytest.raises(OutsideFailed) as caught:
            book.append({"n": "lost"})
    book.append({"n": "later"})
    book.close()

    assert caught.value.code == "state-unwritable"
    assert "full" in caught.value.say("en")
    assert [record["n"] for record in read_journal(path)[0]] == [0, "later"]


def test_append_after_failed_fsync_is_always_refused(path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """After a failed fsync, the kernel may have dropped the written data."""

    def broken(_: int) -> None:
        raise OSError(errno.EIO, "Input/output error")

    book = StackJournal(path, 0)
    book.append({"n": 0})
    with monkeypatch.context() as patched:
        patched.setattr(os, "fdatasync", broken)
        with pytest.raises(OutsideFailed):
            book.append({"n": 1})

    with pytest.raises(OutsideFailed):
        book.append({"n": 2})
    book.close()


def test_concurrent_appends_share_fsyncs(path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """All records are durable, with fewer fsync calls than records."""
    syncs: list[int] = []
    real: Callable[[int], None] = os.fdatasync

    def counted(fd: int) -> None:
        syncs.append(fd)
        real(fd)

    monkeypatch.setattr(os, "fdatasync", counted)
    book = StackJournal(path, 0)
    with ThreadPoolExecutor(16) as pool:
        list(pool.map(lambda number: book.append({"n": number}), range(400)))
    book.close()

    assert sorted(record["n"] for record in read_journal(path)[0]) == list(range(400))
    assert len(syncs) < 400
