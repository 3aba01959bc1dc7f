#!/usr/bin/python3
"""Runs pg_rewind for Patroni with access to archived WAL, and records how it failed for patroni_catchup.py."""

from __future__ import annotations

import fcntl
import os
import re
import subprocess
import sys
import tempfile
from pathlib import Path

from patroni_rest import DATA, PROGRAMS

MARKER = DATA.with_name("rewinding")
"""Locked while pg_rewind runs; left behind when that may have changed only a part of the data."""
FAILED = DATA.with_name("rewind-failed")
"""Left behind when pg_rewind gave up before it changed anything."""
FETCH = Path(__file__).with_name("patroni_fetch.py")
COPYING = b"need to copy"
"""What pg_rewind prints before its first change; Patroni runs it in the C locale."""
WEEK = 7 * 86400


def was_interrupted() -> bool:
    try:
        with MARKER.open() as marker:
            fcntl.flock(marker, fcntl.LOCK_SH | fcntl.LOCK_NB)
            return MARKER.exists()
    except (FileNotFoundError, BlockingIOError):
        return False


def _sync_folder() -> None:
    folder = os.open(MARKER.parent, os.O_RDONLY)
    os.fsync(folder)
    os.close(folder)


def run_rewind(words: list[str]) -> subprocess.CompletedProcess[bytes]:
    """Run pg_rewind with a restore_command of its own.

    It reads this server's WAL back to the last checkpoint before the fork, which the checkpoint of a shutdown recycles.
    """
    with tempfile.NamedTemporaryFile("w", suffix=".conf") as settings:
        settings.write(f"include '{DATA}/postgresql.conf'\nrestore_command = '{sys.executable} {FETCH} %f %p'\n")
        settings.flush()
        options = ["--progress", "--restore-target-wal", f"--config-file={settings.name}"]
        # To cancel a rewind, Patroni signals this process only.
        line = ["setpriv", "--pdeathsig=KILL", str(PROGRAMS / "pg_rewind"), *options, *words]
        return subprocess.run(line, stderr=subprocess.PIPE, timeout=WEEK, check=False)


def remove_diverged_wal(output: bytes) -> None:
    """Remove the old timeline's segments from the fork on: recovery would replay them while it lacks the new ones."""
    fork = re.search(rb"diverged at WAL location (\w+)/(\w+) on timeline (\d+)", output)
    if fork and COPYING in output:
        timeline = f"{int(fork[3]):08X}"
        first = f"{timeline}{int(fork[1], 16):08X}{int(fork[2], 16) >> 24:08X}"
        for segment in (DATA / "pg_wal").glob(timeline + "[0-9A-F]" * 16):
            if segment.name >= first:
                segment.unlink()


def main(words: list[str]) -> int:
    if words == ["--help"]:
        return subprocess.run([PROGRAMS / "pg_rewind", *words], timeout=60, check=False).returncode
    if MARKER.exists():
        print("an earlier pg_rewind has not finished: see 'journalctl -u govcloud-catchup'", file=sys.stderr)
        return 1
    draft = MARKER.with_suffix(".new")
    with draft.open("w") as marker:
        fcntl.flock(marker, fcntl.LOCK_EX)
        draft.rename(MARKER)
        _sync_folder()
        FAILED.unlink(missing_ok=True)
        done = run_rewind(words)
        if not done.returncode:
            remove_diverged_wal(done.stderr)
        elif COPYING not in done.stderr:
            FAILED.touch()
        if not done.returncode or COPYING not in done.stderr:
            MARKER.unlink()
            _sync_folder()
    sys.stderr.buffer.write(done.stderr)
    return 1 if done.returncode else 0


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
