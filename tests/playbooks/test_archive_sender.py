"""The WAL queues between archive_command and the repositories."""

from __future__ import annotations

import subprocess
from pathlib import Path

import pytest

import archive_sender
from archive_sender import CONFLICT, drain, metrics, queued, size_of, trim
from health.probes.exporter import parsed

NAMES = ["00000002.history", "000000020000000000000001", "000000020000000000000002"]


@pytest.fixture
def queue(tmp_path: Path) -> Path:
    (tmp_path / "repositories").write_text("near far\n")
    script = Path(archive_sender.__file__).with_name("pgbackrest-archive")
    for name in (*NAMES, NAMES[-1]):
        (tmp_path / name).write_bytes(b"x" * 8192)
        subprocess.run(["sh", script, name, "queue", "repositories"], cwd=tmp_path, check=True, timeout=30)
    return tmp_path / "queue"


def test_repository_that_is_away_keeps_only_its_own_queue(queue: Path) -> None:
    """The other one gets everything, in order; status sees which one waits."""
    sent = []

    assert not drain(queue / "far", lambda _: 103)
    assert drain(queue / "near", lambda file: sent.append(file.name) or 0)

    assert sent == NAMES == [file.name for file in queued(queue / "far")]
    now = queue.stat().st_mtime + 400
    page = f"node_time_seconds {now}\n" + metrics(queue / "near", now) + metrics(queue / "far", now)
    assert parsed(page, now).queued == pytest.approx({"near": 0, "far": 400}, abs=60)


def test_conflicting_file_is_kept_and_blocks_nothing(queue: Path) -> None:
    """Two histories may have used the same name."""
    assert drain(queue / "far", lambda file: CONFLICT * (file.name == NAMES[0]))
    assert [file.name for file in (queue / "far").iterdir()] == [f"conflict-{NAMES[0]}"]


@pytest.mark.parametrize(("limit", "left"), [("16GiB", NAMES), ("16KB", NAMES[::2])])
def test_full_queue_drops_its_oldest_segments(queue: Path, limit: str, left: list[str]) -> None:
    """History files stay: later restores need them."""
    trim(queue / "far", size_of(limit), 1 << 40)

    assert [file.name for file in queued(queue / "far")] == left
