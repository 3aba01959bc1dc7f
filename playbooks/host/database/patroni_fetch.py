"""Fetches one WAL segment from this host's archive queue or a backup repository, as the user postgres.

This is not PostgreSQL's restore_command, because a promotion would wait for it, and so for an unreachable repository.
"""

from __future__ import annotations

import json
import os
import shutil
import subprocess
import sys
import time
from contextlib import suppress
from pathlib import Path

from playbooks.host.files import flush_path
from playbooks.host.paths import ARCHIVE_QUEUE, DATA

ARCHIVES = Path("/etc/patroni/archives.json")
"""The JSON file that lists the WAL archives to fetch from, as pairs of backup repository host and stanza."""
PREFERRED = Path("/run/patroni/archive")
"""The file that names the archive that last delivered a WAL segment.

That archive is tried first, so an unreachable archive causes a delay only once.
"""
FOUND, ABSENT, UNREACHABLE = 0, 1, 2
RETRY_SECONDS = {ABSENT: 15.0, UNREACHABLE: 120.0}
"""How long to keep retrying a WAL segment that is absent, or whose repository is unreachable.

A segment may still be on its way to a repository, and a link that was just repaired may not carry traffic yet.
"""
PAUSE_SECONDS = 3.0


def copy_from_queue(name: str, target: Path) -> bool:
    """Copy a WAL segment from this host's queue of unsent WAL to `target`; return whether the queue had it."""
    for queued in ARCHIVE_QUEUE.glob(f"*/{name}"):
        with suppress(FileNotFoundError):  # it was sent meanwhile
            shutil.copyfile(queued, target)
            return True
    return False


def download(archive: list[str], name: str, target: Path) -> int:
    """Download a WAL segment from one backup repository to `target`; return FOUND, ABSENT or UNREACHABLE."""
    options = [f"--repo1-host={archive[0]}", f"--stanza={archive[1]}", f"--pg1-path={DATA}"]
    try:
        code = subprocess.run(
            ["pgbackrest", *options, "archive-get", name, target], timeout=600, check=False
        ).returncode
    except subprocess.TimeoutExpired:
        return UNREACHABLE
    return code if code in {FOUND, ABSENT} else UNREACHABLE


def try_sources(name: str, target: Path, archives: list[list[str]]) -> int:
    """Try once to fetch a WAL segment from the local queue and then each repository; return FOUND on success.

    Otherwise return UNREACHABLE if any repository did not answer, else ABSENT.
    """
    if copy_from_queue(name, target):
        return FOUND
    preferred, result = PREFERRED.read_text().split() if PREFERRED.exists() else [], ABSENT
    for archive in sorted(archives, key=lambda one: one != preferred):
        if (code := download(archive, name, target)) == FOUND:
            with suppress(OSError):
                PREFERRED.write_text(" ".join(archive))
            return FOUND
        result = max(result, code)
    return result


def fetch_segment(name: str, target: Path) -> bool:
    """Fetch a WAL segment to `target` atomically, with retries; return whether it was found."""
    archives = json.loads(ARCHIVES.read_text())
    draft, started = target.with_name("fetching.tmp"), time.monotonic()
    while (result := try_sources(name, draft, archives)) != FOUND:
        if not archives or time.monotonic() - started >= RETRY_SECONDS[result]:
            draft.unlink(missing_ok=True)
            print(f"neither the archive queue nor a backup repository delivers {name}", file=sys.stderr)
            return False
        time.sleep(PAUSE_SECONDS)
    flush_path(draft)
    draft.rename(target)
    return True


if __name__ == "__main__":
    os.umask(0o077)
    sys.exit(0 if fetch_segment(sys.argv[1], Path(sys.argv[2])) else 1)
