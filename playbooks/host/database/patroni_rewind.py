"""Runs pg_rewind for Patroni once no acknowledged write is at risk, and records its failure for patroni_catchup.py."""

from __future__ import annotations

import fcntl
import re
import subprocess
import sys
import tempfile
from functools import partial
from pathlib import Path

from playbooks.host.database.patroni_discard import query_source, save_before_rewind
from playbooks.host.database.patroni_rest import Refused
from playbooks.host.files import flush_path, set_marker
from playbooks.host.paths import DATA, PROGRAMS, locate_program

REWIND_MARKER = DATA.with_name("rewinding")
"""A marker file that is locked while pg_rewind runs. It remains if only a base backup can repair the data."""
FAILED_MARKER = DATA.with_name("rewind-failed")
"""A marker file that shows that pg_rewind cannot run, or failed before it changed any data."""
FETCH_PROGRAM = locate_program("patroni_fetch.py")
COPYING = b"need to copy"
"""The text that pg_rewind prints just before it starts to change data. Patroni runs it in the C locale."""
WEEK = 7 * 86400


def was_interrupted() -> bool:
    try:
        with REWIND_MARKER.open() as marker:
            fcntl.flock(marker, fcntl.LOCK_SH | fcntl.LOCK_NB)
            return REWIND_MARKER.exists()
    except (FileNotFoundError, BlockingIOError):
        return False


def run_rewind(argv: list[str]) -> subprocess.CompletedProcess[bytes]:
    """Run pg_rewind with a restore_command that fetches archived WAL.

    pg_rewind reads this server's WAL back to the last checkpoint before the timelines diverged, and the shutdown
    checkpoint may have recycled that WAL.
    """
    with tempfile.NamedTemporaryFile("w", suffix=".conf") as settings:
        settings.write(
            f"include '{DATA}/postgresql.conf'\nrestore_command = '{sys.executable} {FETCH_PROGRAM} %f %p'\n"
        )
        settings.flush()
        options = ["--progress", "--no-sync", "--restore-target-wal", f"--config-file={settings.name}"]
        # To cancel a rewind, Patroni signals this process only.
        command = ["setpriv", "--pdeathsig=KILL", str(PROGRAMS / "pg_rewind"), *options, *argv]
        return subprocess.run(command, stderr=subprocess.PIPE, timeout=WEEK, check=False)


def remove_diverged_wal(output: bytes) -> None:
    """Remove the old timeline's WAL segments from the point where the timelines diverged.

    Recovery would otherwise replay them for as long as it lacks the new timeline's segments.
    """
    fork = re.search(rb"diverged at WAL location (\w+)/(\w+) on timeline (\d+)", output)
    if fork and COPYING in output:
        timeline = f"{int(fork[3]):08X}"
        first = f"{timeline}{int(fork[1], 16):08X}{int(fork[2], 16) >> 24:08X}"
        for segment in (DATA / "pg_wal").glob(timeline + "[0-9A-F]" * 16):
            if segment.name >= first:
                segment.unlink()


def flush_data() -> None:
    """Flush the file systems that hold the data. If this raises, the rewind stays marked as interrupted.

    pg_rewind's own flush calls fsync on every file, which takes minutes on a cluster with many databases.
    """
    folders = [DATA, DATA / "pg_wal", *DATA.glob("pg_tblspc/*")]
    subprocess.run(["sync", "--file-system", *filter(Path.exists, folders)], timeout=WEEK, check=True)


def main(argv: list[str]) -> int:
    if argv == ["--help"]:
        return subprocess.run([PROGRAMS / "pg_rewind", *argv], timeout=60, check=False).returncode
    if REWIND_MARKER.exists():
        print("an earlier pg_rewind has not finished: see 'journalctl -u govcloud-catchup'", file=sys.stderr)
        return 1
    FAILED_MARKER.unlink(missing_ok=True)
    try:
        can_rewind = save_before_rewind(partial(query_source, argv[argv.index("--source-server") + 1]))
    except Refused as why:
        print(why, file=sys.stderr)
        FAILED_MARKER.touch()
        return 1
    draft = REWIND_MARKER.with_suffix(".new")
    with draft.open("w") as marker:
        fcntl.flock(marker, fcntl.LOCK_EX)
        draft.rename(REWIND_MARKER)
        flush_path(REWIND_MARKER.parent)
        if not can_rewind:  # The data are saved, and the marker makes patroni_catchup.py replace them.
            print("the timeline histories do not show where the WAL diverged: a re-seed follows", file=sys.stderr)
            return 1
        result = run_rewind(argv)
        if not result.returncode:
            remove_diverged_wal(result.stderr)
            flush_data()
        elif COPYING not in result.stderr:
            FAILED_MARKER.touch()
        if not result.returncode or COPYING not in result.stderr:
            set_marker(REWIND_MARKER, exists=False)
    sys.stderr.buffer.write(result.stderr)
    return 1 if result.returncode else 0


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
