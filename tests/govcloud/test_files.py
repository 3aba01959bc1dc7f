"""Atomic file writes."""

import errno
import stat
from pathlib import Path

import pytest

from govcloud.files import write_atomically


def test_written_file_is_private_unless_a_mode_is_given(tmp_path: Path) -> None:
    """Missing directories are created, and no temporary file remains."""
    secret, ledger = tmp_path / "new" / "secret", tmp_path / "new" / "ledger"
    write_atomically(secret, "口令")
    write_atomically(ledger, b"1", 0o644)

    assert secret.read_text(encoding="utf-8") == "口令"
    assert {p.name: stat.S_IMODE(p.stat().st_mode) for p in secret.parent.iterdir()} == {
        "secret": 0o600,
        "ledger": 0o644,
    }


def test_failed_write_keeps_the_old_content_and_names_the_file(tmp_path: Path, monkeypatch) -> None:
    """A full disk is reported at the flush, by an error that has no file name of its own."""
    path = tmp_path / "state"
    write_atomically(path, "old")

    def fail(_descriptor: int) -> None:
        raise OSError(errno.ENOSPC, "No space left on device")

    monkeypatch.setattr("os.fsync", fail)
    with pytest.raises(OSError, check=lambda error: error.filename == str(path)):
        write_atomically(path, "new")

    assert [(p.name, p.read_text()) for p in tmp_path.iterdir()] == [("state", "old")]


def test_missing_directory_is_an_error_if_it_may_not_be_created(tmp_path: Path) -> None:
    """Nothing is left behind, and the same call succeeds in a directory that exists."""
    with pytest.raises(FileNotFoundError):
        write_atomically(tmp_path / "gone" / "key", "text", create_parents=False)
    write_atomically(tmp_path / "key", "text", create_parents=False)

    assert [path.name for path in tmp_path.iterdir()] == ["key"]
