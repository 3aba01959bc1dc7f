"""The metrics that describe the backups."""

import os
import time
from pathlib import Path
from typing import Any

import pytest

from playbooks.host.backup.backup_report import format_archive_metrics, format_backup_metrics, needs_backup


def kept(label: str, kind: str, stop: int, *, error: bool = False) -> dict[str, Any]:
    return {"label": label, "type": kind, "timestamp": {"start": stop - 1, "stop": stop}, "error": error}


def test_latest_backup_of_each_kind_is_exported() -> None:
    """The age that counts is that of the newest backup of a kind."""
    stanza = {"name": "db", "backup": [kept("1F", "full", 100), kept("1F_2I", "incr", 200), kept("3F", "full", 300)]}

    assert list(format_backup_metrics(stanza)) == [
        'govcloud_backup_timestamp_seconds{stanza="db",kind="full"} 300\n',
        'govcloud_backup_timestamp_seconds{stanza="db",kind="incremental"} 200\n',
    ]


def test_backups_with_errors_are_not_exported() -> None:
    """A backup with a damaged page is not a good one."""
    stanza = {"name": "db", "backup": [kept("1F", "full", 100), kept("2F", "full", 200, error=True)]}

    assert list(format_backup_metrics(stanza)) == ['govcloud_backup_timestamp_seconds{stanza="db",kind="full"} 100\n']


def test_archive_metric_has_the_time_of_the_newest_segment(tmp_path: Path) -> None:
    """The newest segment counts, whatever its timeline and folder."""
    folder = tmp_path / "archive/db/15-1"
    for name, when in (("0000000100000000/a", 50), ("0000000100000001/b", 70), ("0000000200000000/c", 90)):
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        (folder / name).touch()
        os.utime(folder / name, (when, when))
    stanza = {"name": "db", "archive": [{"id": "15-1"}]}

    assert list(format_archive_metrics(tmp_path, stanza)) == ['govcloud_archive_timestamp_seconds{stanza="db"} 90\n']


def test_empty_archive_exports_no_metric(tmp_path: Path) -> None:
    """A timestamp of zero would look like an archive from 1970."""
    (tmp_path / "archive/db").mkdir(parents=True)

    assert list(format_archive_metrics(tmp_path, {"name": "db", "archive": [{"id": "15-1"}]})) == []


@pytest.mark.parametrize(
    ("segments", "backed_up", "age", "needed"),
    [
        ([(1, 255), (1, 256), (2, 257)], True, 60, False),
        ([(1, 255), (1, 257)], True, 60, True),
        ([(1, 255), (1, 257)], True, 0, False),
        ([(1, 255), (3, 256)], True, 60, True),
        ([(2, 9)], False, 0, True),
        ([(2, 9)], False, 900, False),
    ],
)
def test_wal_that_cannot_be_replayed_triggers_a_backup(tmp_path: Path, segments, backed_up, age, needed) -> None:
    """A gap, a failback and a takeover trigger one; a failover, a standby cluster or a batch in transit does not."""
    names = [f"{timeline:08X}{segment >> 8:08X}{segment & 255:08X}" for timeline, segment in segments]
    for name in names:
        file = tmp_path / "archive/db/15-1" / name[:16] / f"{name}-abc.zst"
        file.parent.mkdir(parents=True, exist_ok=True)
        file.touch()
    stanza = {"name": "db", "archive": [{"id": "15-1"}], "backup": [{"archive": {"stop": names[0]}}] * backed_up}

    assert needs_backup(tmp_path, stanza, time.time() + age) is needed
