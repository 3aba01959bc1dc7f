"""WAL is fetched from whichever archive has it, and one failed attempt is not the end."""

import json
from pathlib import Path

import pytest

from playbooks.host.database import patroni_fetch
from playbooks.host.database.patroni_fetch import ABSENT, FOUND, UNREACHABLE, fetch_segment


@pytest.fixture
def script(tmp_path: Path, monkeypatch: pytest.MonkeyPatch):
    """Give a function that sets the results of the next downloads, and returns the hosts that were asked."""
    (tmp_path / "archives.json").write_text(json.dumps([["far", "db"], ["near", "db"]]))
    for name, path in {"ARCHIVE_QUEUE": "queue", "ARCHIVES": "archives.json", "PREFERRED": "preferred"}.items():
        monkeypatch.setattr(patroni_fetch, name, tmp_path / path)
    monkeypatch.setattr(patroni_fetch, "PAUSE_SECONDS", 0)
    monkeypatch.setitem(patroni_fetch.RETRY_SECONDS, ABSENT, 0)

    def set_results(*results: int) -> list[str]:
        asked: list[str] = []

        def download(archive: list[str], _: str, target: Path) -> int:
            asked.append(archive[0])
            target.write_text("whole" if results[len(asked) - 1] == FOUND else "partial")
            return results[len(asked) - 1]

        monkeypatch.setattr(patroni_fetch, "download", download)
        return asked

    return set_results


def test_unreachable_repository_is_asked_again(script, tmp_path: Path) -> None:
    """The one that delivered is asked first for the next segment."""
    asked = script(ABSENT, UNREACHABLE, ABSENT, FOUND, FOUND)

    assert fetch_segment("1", tmp_path / "1")
    assert fetch_segment("2", tmp_path / "2")
    assert (asked, (tmp_path / "1").read_text()) == (["far", "near", "far", "near", "near"], "whole")


def test_segment_that_no_archive_has_leaves_no_file(script, tmp_path: Path) -> None:
    """PostgreSQL must never find a part of a segment."""
    script(ABSENT, ABSENT)

    assert not fetch_segment("1", tmp_path / "1")
    assert [path.name for path in tmp_path.iterdir()] == ["archives.json"]
