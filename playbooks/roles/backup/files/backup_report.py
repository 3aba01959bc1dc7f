#!/usr/bin/python3
"""Exports when each cluster was last backed up and archived; starts a backup where new WAL cannot be replayed."""

import json
import subprocess
import sys
import time
from collections.abc import Iterator
from pathlib import Path
from typing import Any

KINDS = {"full": "full", "diff": "incremental", "incr": "incremental"}
RECENT_SECONDS = 300
HELP = """\
# HELP govcloud_backup_timestamp_seconds When the last good backup of a kind ended.
# TYPE govcloud_backup_timestamp_seconds gauge
# HELP govcloud_archive_timestamp_seconds When the newest piece of the log was archived.
# TYPE govcloud_archive_timestamp_seconds gauge
"""


def backups(stanza: dict[str, Any]) -> Iterator[str]:
    ends = {}
    for backup in stanza["backup"]:
        if not backup["error"]:
            ends[KINDS[backup["type"]]] = backup["timestamp"]["stop"]
    for kind, end in ends.items():
        yield f'govcloud_backup_timestamp_seconds{{stanza="{stanza["name"]}",kind="{kind}"}} {end}'


def archived(home: Path, stanza: dict[str, Any]) -> Iterator[str]:
    """Look at the newest folder of each timeline alone: an archive has thousands."""
    newest = 0.0
    for database in stanza["archive"]:
        folders = [f for f in (home / "archive" / stanza["name"] / database["id"]).glob("*") if f.is_dir()]
        latest = {folder.name[:8]: folder for folder in sorted(folders)}
        newest = max([newest, *(file.stat().st_mtime for folder in latest.values() for file in folder.iterdir())])
    if newest:
        yield f'govcloud_archive_timestamp_seconds{{stanza="{stanza["name"]}"}} {newest:.0f}'


def needs_backup(home: Path, stanza: dict[str, Any], now: float) -> bool:
    """Tell whether WAL arrives that no backup leads to: after a take-over, a failback, or a gap in the archive."""
    if not stanza["archive"]:
        return False
    last = stanza["backup"][-1]["archive"]["stop"] if stanza["backup"] else ""
    archive = home / "archive" / stanza["name"] / stanza["archive"][-1]["id"]
    folders = [folder for folder in archive.glob("*/") if folder.name >= last[:16]]
    files = [file for folder in folders for file in folder.glob("?" * 24 + "-*.zst") if file.name >= last]
    if not files or now - max(files).stat().st_mtime > RECENT_SECONDS:
        return False
    timelines = {int(file.name[:8], 16) for file in files}
    segments = {int(file.name[8:16], 16) << 8 | int(file.name[16:24], 16) for file in files}
    return not last or any(max(numbers) - min(numbers) >= len(numbers) for numbers in (timelines, segments))


def start_backup(stanza: str, kind: str) -> None:
    """Start a backup, at most once a minute: each one that ends starts this report again."""
    unit = f"govcloud-backup-{kind}@{stanza}.service"
    show = ["systemctl", "show", "--value", "--property=InactiveEnterTimestampMonotonic", unit]
    ended = int(subprocess.run(show, capture_output=True, check=True, timeout=10).stdout) / 1e6
    if time.monotonic() - ended > 50:
        subprocess.run(["systemctl", "start", "--no-block", unit], check=True, timeout=10)


def main() -> None:
    home, target = Path(sys.argv[1]), Path(sys.argv[2]) / "govcloud_backup.prom"
    asked = subprocess.run(["pgbackrest", "info", "--output=json"], capture_output=True, check=True, timeout=50)
    lines = [line for stanza in json.loads(asked.stdout) for line in (*backups(stanza), *archived(home, stanza))]
    fresh = target.with_suffix(".new")
    fresh.write_text(HELP + "".join(f"{line}\n" for line in lines))
    fresh.chmod(0o644)
    fresh.rename(target)
    for stanza in json.loads(asked.stdout):
        if needs_backup(home, stanza, time.time()):
            start_backup(stanza["name"], "incremental" if stanza["backup"] else "full")


if __name__ == "__main__":
    main()
