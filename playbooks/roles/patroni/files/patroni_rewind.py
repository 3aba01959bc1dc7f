#!/usr/bin/python3
"""Runs pg_rewind for Patroni and records an interruption, after which only a new copy of the data helps."""

from __future__ import annotations

import fcntl
import os
import subprocess
import sys

from patroni_rest import DATA, PROGRAMS

MARKER = DATA.with_name("rewinding")
"""Locked while pg_rewind runs; left behind when that may have changed only a part of the data."""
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


def main(words: list[str]) -> int:
    program = PROGRAMS / "pg_rewind"
    if words == ["--help"]:
        return subprocess.run([program, *words], timeout=60, check=False).returncode
    if MARKER.exists():
        print("an earlier pg_rewind has not finished: see 'journalctl -u govcloud-catchup'", file=sys.stderr)
        return 1
    draft = MARKER.with_suffix(".new")
    with draft.open("w") as marker:
        fcntl.flock(marker, fcntl.LOCK_EX)
        draft.rename(MARKER)
        _sync_folder()
        # To cancel a rewind, Patroni signals this process only.
        line = ["setpriv", "--pdeathsig=KILL", str(program), "--progress", *words]
        done = subprocess.run(line, stderr=subprocess.PIPE, timeout=WEEK, check=False)
        if not done.returncode or COPYING not in done.stderr:
            MARKER.unlink()
            _sync_folder()
    sys.stderr.buffer.write(done.stderr)
    return 1 if done.returncode else 0


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
