"""Exports backup metrics, retries failed backups, and starts a backup if new WAL cannot be replayed from any."""

import json
import subprocess
import sys
import time
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path
from typing import Any

from playbooks.host.backup.backup_state import BUDGET, due_record_name, read_state
from playbooks.host.files import replace_text
from playbooks.host.metrics import format_header, format_sample

KINDS = {"full": "full", "diff": "incremental", "incr": "incremental"}
RECENT_SECONDS = 300
SETTLE_SECONDS = 20
"""A gap in the WAL archive is ignored while the segment after it is younger than this many seconds.

Segments are sent in parallel, so the missing one may still arrive.
"""
PAUSE_SECONDS, LONGEST_PAUSE_SECONDS = 50, 3600
BUDGET_METRICS = {
    "used": "govcloud_backup_used_bytes",
    "budget": "govcloud_backup_budget_bytes",
    "checked": "govcloud_backup_budget_timestamp_seconds",
    "expired_early": "govcloud_backup_expired_early_timestamp_seconds",
}
HEADERS = (
    format_header("govcloud_backup_timestamp_seconds", "When the last good backup of a kind ended."),
    format_header("govcloud_archive_timestamp_seconds", "When the newest WAL segment was archived."),
    format_header("govcloud_backup_failures", "Failed attempts at a backup that is still due."),
    format_header(BUDGET_METRICS["used"], "Disk space that the repository uses."),
    format_header(BUDGET_METRICS["budget"], "Disk space that the repository may use."),
    format_header(BUDGET_METRICS["checked"], "When the budget was last enforced."),
    format_header(BUDGET_METRICS["expired_early"], "When a full backup was last expired to stay within the budget."),
)


def format_backup_metrics(stanza: dict[str, Any]) -> Iterator[str]:
    ends = {}
    for backup in stanza["backup"]:
        if not backup["error"]:
            ends[KINDS[backup["type"]]] = backup["timestamp"]["stop"]
    for kind, end in ends.items():
        yield format_sample("govcloud_backup_timestamp_seconds", end, stanza=stanza["name"], kind=kind)


def format_archive_metrics(repository: Path, stanza: dict[str, Any]) -> Iterator[str]:
    """Yield the metric of the last archived WAL. Only each timeline's newest folder is read: there are thousands."""
    newest = 0.0
    for database in stanza["archive"]:
        folders = [f for f in (repository / "archive" / stanza["name"] / database["id"]).glob("*") if f.is_dir()]
        latest = {folder.name[:8]: folder for folder in sorted(folders)}
        newest = max([newest, *(file.stat().st_mtime for folder in latest.values() for file in folder.iterdir())])
    if newest:
        yield format_sample("govcloud_archive_timestamp_seconds", round(newest), stanza=stanza["name"])


def needs_backup(repository: Path, stanza: dict[str, Any], now: float) -> bool:
    """Return whether a new backup is needed because the latest WAL cannot be replayed on top of any existing backup.

    This happens after a DR takeover, a failback or a gap in the WAL archive.
    """
    if not stanza["archive"]:
        return False
    last = stanza["backup"][-1]["archive"]["stop"] if stanza["backup"] else ""
    archive = repository / "archive" / stanza["name"] / stanza["archive"][-1]["id"]
    folders = [folder for folder in archive.glob("*/") if folder.name >= last[:16]]
    files = [file for folder in folders for file in folder.glob("?" * 24 + "-*.zst") if file.name >= last]
    if not files or now - max(files).stat().st_mtime > RECENT_SECONDS:
        return False
    files = [file for file in files if not last or now - file.stat().st_mtime > SETTLE_SECONDS] or [min(files)]
    timelines = {int(file.name[:8], 16) for file in files}
    segments = {int(file.name[8:16], 16) << 8 | int(file.name[16:24], 16) for file in files}
    return not last or any(max(numbers) - min(numbers) >= len(numbers) for numbers in (timelines, segments))


def format_state_metrics(stanzas: list[str]) -> Iterator[str]:
    budget = read_state(BUDGET) or {}
    yield from (format_sample(metric, round(budget[key])) for key, metric in BUDGET_METRICS.items() if key in budget)
    for stanza in stanzas:
        failures = max(
            (read_state(due_record_name(stanza, kind)) or {}).get("failures", 0) for kind in ("full", "diff")
        )
        yield format_sample("govcloud_backup_failures", failures, stanza=stanza)


def list_due_backups(stanza: str) -> Iterator[tuple[str, int]]:
    """Yield each kind of backup (full, diff) that is due, with the minimum seconds between attempts at it."""
    attempts = 0
    for kind in ("full", "diff"):
        if (state := read_state(due_record_name(stanza, kind))) is not None:
            # A differential backup attempts a full one that is due, so it shares that one's pause.
            attempts = max(attempts, state.get("attempts", 0))
            yield KINDS[kind], min(LONGEST_PAUSE_SECONDS, PAUSE_SECONDS << attempts)


def start_backup(stanza: str, kind: str, pause: int = PAUSE_SECONDS) -> None:
    """Start a backup unless its last run ended less than `pause` seconds ago."""
    unit = f"govcloud-backup-{kind}@{stanza}.service"
    show = ["systemctl", "show", "--value", "--property=InactiveEnterTimestampMonotonic", unit]
    ended = int(subprocess.run(show, capture_output=True, check=True, timeout=10).stdout) / 1e6
    if not ended or time.monotonic() - ended > pause:
        subprocess.run(["systemctl", "start", "--no-block", unit], check=True, timeout=10)


def main() -> None:
    repository, target = Path(sys.argv[1]), Path(sys.argv[2]) / "govcloud_backup.prom"
    info = subprocess.run(["pgbackrest", "info", "--output=json"], capture_output=True, check=True, timeout=50)
    lines = [
        line
        for stanza in json.loads(info.stdout)
        for line in (*format_backup_metrics(stanza), *format_archive_metrics(repository, stanza))
    ]
    lines += format_state_metrics([stanza["name"] for stanza in json.loads(info.stdout)])
    with suppress(OSError):  # backups are repeated even if the root disk is full or no exporter is installed
        replace_text(target, "".join([*HEADERS, *lines]), 0o644)
    for stanza in json.loads(info.stdout):
        for kind, pause in list_due_backups(stanza["name"]):
            start_backup(stanza["name"], kind, pause)
        if needs_backup(repository, stanza, time.time()):
            start_backup(stanza["name"], "incremental" if stanza["backup"] else "full")


if __name__ == "__main__":
    main()
