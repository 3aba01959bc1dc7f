"""Expires and compresses the collected logs, and keeps them from filling the monitoring volume.

Usage: log_upkeep.py LOGS DAYS METRICS DEPARTMENTS, where the last is a JSON file with each host's department.
If LOGS is named `audit`, it holds the audit records, which have a share of their own and a folder for each database.
"""

from __future__ import annotations

import os
import shutil
import subprocess
import sys
import time
from collections import Counter, defaultdict, deque
from collections.abc import Mapping, Sequence
from contextlib import suppress
from pathlib import Path
from typing import NamedTuple

from playbooks.host.files import read_json, replace_text, set_marker
from playbooks.host.metrics import format_sample

FREE_SHARE = 0.2
"""The part of the volume that stays free, for Prometheus's compactions and the logs that arrive between two runs."""
GUARANTEED_SHARE = 0.4
"""The part of the volume that the logs and audit records together keep even if something else fills it."""
AUDIT, AUDIT_SHARE = "audit", 0.2
"""The folder of the audit records, and their part of the volume. Nothing else can take it, and they get no more."""
DELETED = ".deleted"
"""The suffix of the empty file that marks a day's log that was deleted early."""
DAY_S, COMPRESS_AFTER_S, COMPRESS_FOR_S = 86400, 25 * 3600, 30


class LogFile(NamedTuple):
    """One day's log of one host, or the marker of its deletion."""

    changed_at: float
    host: str
    path: str
    size: int


def list_logs(folder: Path) -> list[LogFile]:
    """Return the files of all hosts, oldest first."""
    return sorted(
        LogFile(entry.stat().st_mtime, host.name, entry.path, entry.stat().st_size)
        for host in filter(Path.is_dir, folder.iterdir())
        for entry in os.scandir(host)
        if entry.name.endswith((".log", ".log.gz", DELETED)) and entry.is_file(follow_symlinks=False)
    )


def select_excess(logs: Sequence[LogFile], limit: int, departments: Mapping[str, str]) -> list[LogFile]:
    """Return the logs to delete to get within `limit`: always the oldest of the largest department's largest host.

    A department within an equal share thus loses nothing. Hosts that have left the topology count as one department.
    """
    sizes, queues = defaultdict[str, Counter[str]](Counter), defaultdict[str, deque[LogFile]](deque)
    for log in (log for log in logs if log.size):
        sizes[departments.get(log.host, "")][log.host] += log.size
        queues[log.host].append(log)
    excess = []
    while sum(hosts.total() for hosts in sizes.values()) > limit:
        largest = max(sizes.values(), key=Counter.total)
        excess.append(log := queues[largest.most_common(1)[0][0]].popleft())
        largest[log.host] -= log.size
    return excess


def delete_early(log: LogFile) -> None:
    path = Path(log.path)
    marker = path.with_name(path.name.partition(".")[0] + DELETED)
    with suppress(OSError):  # A full volume may have no space for the name yet.
        set_marker(marker, exists=True)
    if path.suffix == ".log":  # The receiver may have it open, so removing the name would free nothing.
        os.truncate(path, 0)
        os.utime(path, (log.changed_at, log.changed_at))
    else:
        path.unlink()
    set_marker(marker, exists=True)
    print(f"deleted {path} ({log.size} bytes) early, because its share of the volume is full")


def format_metrics(logs: Sequence[LogFile], limit: int, prefix: str) -> str:
    sizes = Counter[str]()
    for log in logs:
        sizes[log.host] += log.size
    metrics: dict[str, Mapping[str, float]] = {
        "timestamp_seconds": {log.host: log.changed_at for log in logs if log.path.endswith(".log")},
        "deleted_timestamp_seconds": {log.host: log.changed_at for log in logs if log.path.endswith(DELETED)},
        "bytes": sizes,
    }
    return format_sample(f"{prefix}_limit_bytes", limit) + "".join(
        format_sample(f"{prefix}_{name}", int(value), host=host)
        for name, values in metrics.items()
        for host, value in values.items()
    )


def compress_logs(logs: Sequence[LogFile]) -> None:
    """Compress past days for a short time, so that the next run soon checks the limit again."""
    deadline = time.monotonic() + COMPRESS_FOR_S
    for log in sorted((log for log in logs if log.path.endswith(".log")), key=lambda log: log.size):
        if time.time() - log.changed_at > COMPRESS_AFTER_S and time.monotonic() < deadline:
            subprocess.run(["gzip", "--force", "--synchronous", log.path], check=True, timeout=3600)


def compute_limit(folder: Path, used: int) -> int:
    disk, audit = shutil.disk_usage(folder), folder.with_name(AUDIT)
    if folder == audit:
        return int(AUDIT_SHARE * disk.total)
    audited = sum(log.size for log in list_logs(audit)) if audit.is_dir() else 0
    return int(max(used + disk.free - FREE_SHARE * disk.total, GUARANTEED_SHARE * disk.total - audited, 0))


def maintain_logs(folder: Path, days: int, metrics: Path, departments: Mapping[str, str]) -> None:
    logs = []
    for log in list_logs(folder):
        if (time.time() - log.changed_at) // DAY_S > days:
            Path(log.path).unlink()
        else:
            logs.append(log)
    limit = compute_limit(folder, sum(log.size for log in logs))
    if excess := select_excess(logs, limit, departments):
        for log in excess:
            delete_early(log)
        logs = list_logs(folder)
    replace_text(metrics, format_metrics(logs, limit, "govcloud_audit" if folder.name == AUDIT else "govcloud_log"))
    compress_logs(logs)


if __name__ == "__main__":
    maintain_logs(Path(sys.argv[1]), int(sys.argv[2]), Path(sys.argv[3]), read_json(Path(sys.argv[4]), {}))
