#!/usr/bin/python3
"""Sends queued WAL to each backup repository independently, bounds the queues, and exports their size and age."""

from __future__ import annotations

import os
import re
import shutil
import subprocess
import sys
import time
from collections.abc import Callable
from contextlib import suppress
from functools import partial
from pathlib import Path
from threading import Thread

QUEUE = Path("/var/lib/postgresql/archive-queue")
SETTINGS = Path("/etc/pgbackrest")
AS_POSTGRES = ("setpriv", "--reuid=postgres", "--regid=postgres", "--init-groups")
CONFLICT = 45
"""pgBackRest's exit code for a file that the repository already has with other content."""
LEAST_LIMIT = 256 << 20
HELP = """\
# HELP govcloud_archive_queue_bytes WAL that waits for a repository.
# TYPE govcloud_archive_queue_bytes gauge
# HELP govcloud_archive_queue_oldest_timestamp_seconds Everything queued before this time has left the queue.
# TYPE govcloud_archive_queue_oldest_timestamp_seconds gauge
"""


def queued(folder: Path) -> dict[Path, os.stat_result]:
    """Return the waiting files in WAL order."""
    found = {}
    for file in sorted(folder.glob("[0-9A-F]" * 8 + "*")):
        with suppress(FileNotFoundError):
            found[file] = file.stat()
    return found


def push(file: Path) -> int:
    """Send a file to the repository that its folder is named after; return pgBackRest's exit code."""
    stanza = (SETTINGS / "stanza").read_text().strip()
    words = ["pgbackrest", f"--stanza={stanza}", f"--repo1-host={file.parent.name}", "archive-push", str(file)]
    try:
        return subprocess.run([*AS_POSTGRES, *words], timeout=600, check=False).returncode
    except subprocess.TimeoutExpired:
        return 1


def drain(folder: Path, send: Callable[[Path], int] = push) -> bool:
    """Send a queue in order; False at the first failure. A conflicting file is set aside, or it would block all."""
    for file in queued(folder):
        code = send(file)
        if code == CONFLICT:
            file.rename(file.with_name(f"conflict-{file.name}"))
        elif code:
            return False
        file.unlink(missing_ok=True)
    return True


def trim(folder: Path, most: int, free: int) -> None:
    """Drop the oldest WAL beyond `most` bytes or a third of the room: a gap is better than a full database disk."""
    sizes = {file: stat.st_blocks * 512 for file, stat in queued(folder).items()}
    total = sum(sizes.values())
    limit = min(most, max(LEAST_LIMIT, (free + total) // 3))
    for file, size in sizes.items():
        if total > limit and file.suffix != ".history":
            print(f"queue full: {file.name} dropped, the archive at {folder.name} will have a gap", flush=True)
            file.unlink(missing_ok=True)
            total -= size


def metrics(folder: Path, now: float) -> str:
    stats, label = queued(folder).values(), f'{{repository="{folder.name}"}}'
    oldest = min((stat.st_mtime for stat in stats), default=now)
    return (
        f"govcloud_archive_queue_bytes{label} {sum(stat.st_blocks * 512 for stat in stats)}\n"
        f"govcloud_archive_queue_oldest_timestamp_seconds{label} {oldest:.0f}\n"
    )


def size_of(text: str) -> int:
    """Return the bytes of a size such as 16GiB."""
    found = re.fullmatch(r"(\d+)([KMGTP]?)I?B?", text.upper())
    if not found:
        raise ValueError(f"not a size: {text}")
    return int(found[1]) << 10 * " KMGTP".index(found[2] or " ")


def keep_sending(folder: Path) -> None:
    while True:
        time.sleep(0.5 if drain(folder) else 2)


def main() -> int:
    most, target = size_of(sys.argv[1]), Path(sys.argv[2]) / "govcloud_archive_queue.prom"
    folders = [QUEUE / name for name in (SETTINGS / "repositories").read_text().split()]
    senders = [Thread(target=partial(keep_sending, folder), daemon=True) for folder in folders]
    for sender in senders:
        sender.start()
    while all(sender.is_alive() for sender in senders):
        for folder in folders:
            trim(folder, most, shutil.disk_usage(QUEUE.parent).free)
        with suppress(OSError):  # a full root disk must not stop the sending; stale metrics show as an old queue
            fresh = target.with_suffix(".new")
            fresh.write_text(HELP + "".join(metrics(folder, time.time()) for folder in folders))
            fresh.rename(target)
        time.sleep(5)
    return 1


if __name__ == "__main__":
    sys.exit(main())
