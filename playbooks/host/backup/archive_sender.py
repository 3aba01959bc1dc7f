"""Sends queued WAL to each backup repository independently, bounds the queues, and exports their size and age."""

from __future__ import annotations

import json
import os
import re
import shutil
import subprocess
import sys
import time
from collections.abc import Callable, Sequence
from contextlib import suppress
from functools import partial
from pathlib import Path
from threading import Lock, Thread

from playbooks.host.backup.backup_archive import BATCH
from playbooks.host.files import replace_file, replace_text
from playbooks.host.metrics import format_header, format_sample
from playbooks.host.paths import ARCHIVE_QUEUE
from playbooks.host.wal_names import SEGMENT_BYTES, parse_forks, parse_segment

SETTINGS = Path("/etc/pgbackrest")
WORK = Path("/run/govcloud-archive")
LOSSES = Path("/var/lib/govcloud-archive/losses.json")
AS_POSTGRES = ("setpriv", "--reuid=postgres", "--regid=postgres", "--init-groups")
CONFLICT = 45
"""pgBackRest's exit code when the repository already has a WAL file of that name with different content."""
MIN_LIMIT_BYTES = 256 << 20
BATCH_SECONDS = 600
HEADERS = (
    format_header("govcloud_archive_queue_bytes", "Bytes of WAL queued for a backup repository."),
    format_header("govcloud_archive_queue_oldest_timestamp_seconds", "All WAL queued before this time has left."),
    format_header("govcloud_archive_lost_files_total", "WAL files dropped, or refused as conflicting.", "counter"),
    format_header("govcloud_archive_lost_timestamp_seconds", "When a WAL file was last lost; 0 for never."),
)


class WalLossCounters:
    """Persistent counters of the WAL files that were dropped from the queue or rejected by a backup repository."""

    def __init__(self, file: Path) -> None:
        self._file, self._lock = file, Lock()
        self._counts: dict[str, list[int]] = {}
        with suppress(FileNotFoundError, ValueError):
            self._counts = json.loads(file.read_text())

    def record(self, repository: str, reason: str) -> None:
        with self._lock:
            key = f"{repository} {reason}"
            self._counts[key] = [self._counts.get(key, [0])[0] + 1, int(time.time())]
            with suppress(OSError):  # a full disk is a usual cause of the loss
                replace_file(self._file, json.dumps(self._counts))

    def format_metrics(self, repository: str) -> str:
        lines = ""
        for reason in ("dropped", "conflict"):
            count, last = self._counts.get(f"{repository} {reason}", (0, 0))
            labels = {"repository": repository, "reason": reason}
            lines += format_sample("govcloud_archive_lost_files_total", count, **labels)
            lines += format_sample("govcloud_archive_lost_timestamp_seconds", last, **labels)
        return lines


def list_queued(folder: Path) -> dict[Path, os.stat_result]:
    """Return the WAL files that wait in one repository's queue directory, in WAL order."""
    found = {}
    for file in sorted(folder.glob("[0-9A-F]" * 8 + "*")):
        with suppress(FileNotFoundError):
            found[file] = file.stat()
    return found


def push_batch(files: Sequence[Path], data: Path, processes: int, options: Sequence[str]) -> dict[Path, int]:
    """Push a batch of queued WAL files to one backup repository in parallel; return pgBackRest's exit code per file.

    A repository allows one archive-push for a stanza at a time, so only pgBackRest's asynchronous mode is parallel.
    That mode reads a folder laid out like the data directory `data`, and writes a status file for each WAL file.
    """
    work = WORK / files[0].parent.name
    shutil.rmtree(work, ignore_errors=True)
    (work / "wal/archive_status").mkdir(parents=True)
    shutil.chown(work, "postgres")
    (work / "global").symlink_to(data / "global")
    for file in files:
        (work / "wal" / file.name).symlink_to(file)
        (work / "wal/archive_status" / f"{file.name}.ready").touch()
    argv = [
        "pgbackrest",
        *options,
        "--archive-async",
        f"--pg1-path={work}",
        f"--spool-path={work}",
        f"--lock-path={work}",
    ]
    argv += [f"--process-max={min(processes, len(files))}", "archive-push:async", str(work / "wal")]
    with suppress(subprocess.TimeoutExpired):  # what was sent until then counts
        subprocess.run([*AS_POSTGRES, *argv], timeout=BATCH_SECONDS, check=False)
    codes = {}
    for status in work.glob("archive/*/out/*"):
        if status.suffix == ".ok":
            codes[status.stem] = 0
        elif status.suffix == ".error":
            codes[status.stem] = int(status.read_text().partition("\n")[0])
    return {file: codes.get(file.name, 1) for file in files}


def is_superseded(file: Path, data: Path) -> bool:
    """Return whether a WAL file is the end of a timeline, which a restore reads from the next timeline instead.

    Each server has its own version of such a file. A standby archives its version if it is promoted before it has
    removed the file. `data` is the server's data directory.
    """
    if file.suffix:
        return file.suffix == ".partial"
    newest = max(data.glob("pg_wal/*.history"), default=None)
    end = parse_forks(newest.read_text()).get(int(file.name[:8], 16)) if newest else None
    return end is not None and parse_segment(file.name) >= end // SEGMENT_BYTES


def send_oldest_batch(
    folder: Path, data: Path, send: Callable[[Sequence[Path]], dict[Path, int]], losses: WalLossCounters
) -> bool:
    """Send the oldest batch of WAL files in a queue; return whether all of these files left the queue.

    A file that the repository already has with different content is set aside, because it could never be sent.
    """
    files = list(list_queued(folder))[:BATCH]
    # A history file is sent alone: the segments of its timeline cannot be restored without it.
    end = next((index for index, file in enumerate(files) if file.suffix == ".history"), BATCH)
    files = files[: max(1, end)]
    codes = send(files) if files else {}
    for file, code in codes.items():
        with suppress(FileNotFoundError):  # dropped meanwhile
            if code == CONFLICT and not is_superseded(file, data):
                file.rename(file.with_name(f"conflict-{file.name}"))
                losses.record(folder.name, "conflict")
                print(
                    f"{folder.name} has a different {file.name}; the local one is kept as conflict-{file.name}",
                    flush=True,
                )
            elif code in {0, CONFLICT}:
                file.unlink()
    return set(codes.values()) <= {0, CONFLICT}


def trim_queue(folder: Path, max_bytes: int, free: int, losses: WalLossCounters) -> None:
    """Drop the oldest queued WAL files when the queue exceeds `max_bytes` or a third of the available space.

    A gap in the WAL archive is better than a full disk.
    """
    sizes = {file: stat.st_blocks * 512 for file, stat in list_queued(folder).items()}
    total = sum(sizes.values())
    limit = min(max_bytes, max(MIN_LIMIT_BYTES, (free + total) // 3))
    for file, size in sizes.items():
        if total > limit and file.suffix != ".history":
            print(f"queue full: {file.name} dropped, the archive at {folder.name} will have a gap", flush=True)
            file.unlink(missing_ok=True)
            losses.record(folder.name, "dropped")
            total -= size


def format_queue_metrics(folder: Path, now: float) -> str:
    stats = list_queued(folder).values()
    values = {
        "govcloud_archive_queue_bytes": sum(stat.st_blocks * 512 for stat in stats),
        "govcloud_archive_queue_oldest_timestamp_seconds": round(min((stat.st_mtime for stat in stats), default=now)),
    }
    return "".join(format_sample(name, value, repository=folder.name) for name, value in values.items())


def parse_size(text: str) -> int:
    """Convert a size such as `16GiB` to a number of bytes."""
    found = re.fullmatch(r"(\d+)([KMGTP]?)I?B?", text.upper())
    if not found:
        raise ValueError(f"not a size: {text}")
    return int(found[1]) << 10 * " KMGTP".index(found[2] or " ")


def keep_sending(folder: Path, processes: int, losses: WalLossCounters) -> None:
    options = [f"--stanza={(SETTINGS / 'stanza').read_text().strip()}", f"--repo1-host={folder.name}"]
    data = Path((SETTINGS / "pgbackrest.conf").read_text().partition("\npg1-path=")[2].splitlines()[0])
    send = partial(push_batch, data=data, processes=processes, options=options)
    while True:
        if not send_oldest_batch(folder, data, send, losses):
            time.sleep(2)
        elif len(list_queued(folder)) < BATCH:
            time.sleep(0.5)


def main() -> int:
    max_bytes, target = parse_size(sys.argv[1]), Path(sys.argv[2]) / "govcloud_archive_queue.prom"
    processes, losses = int(sys.argv[3]), WalLossCounters(LOSSES)
    folders = [ARCHIVE_QUEUE / name for name in (SETTINGS / "repositories").read_text().split()]
    senders = [Thread(target=partial(keep_sending, folder, processes, losses), daemon=True) for folder in folders]
    for sender in senders:
        sender.start()
    while all(sender.is_alive() for sender in senders):
        for folder in folders:
            trim_queue(folder, max_bytes, shutil.disk_usage(ARCHIVE_QUEUE.parent).free, losses)
        with suppress(OSError):  # a full root disk must not stop the sending; stale metrics show as an old queue
            lines = (format_queue_metrics(queue, time.time()) + losses.format_metrics(queue.name) for queue in folders)
            replace_text(target, "".join([*HEADERS, *lines]))
        time.sleep(5)
    return 1


if __name__ == "__main__":
    sys.exit(main())
