"""Copies a directory tree with rsync, reports progress, and verifies the copy."""

from __future__ import annotations

import os
import shutil
import subprocess
import time
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path

# Swift keeps an object's metadata in extended attributes. A window of -1 compares times to the nanosecond.
RSYNC = ("rsync", "--archive", "--hard-links", "--acls", "--xattrs", "--numeric-ids", "--modify-window=-1")
FILES_VANISHED = 24
"""rsync's exit code when source files were deleted during the transfer and nothing else failed."""
REPORT_SECONDS = 2.0
FINAL_ATTEMPTS = 3


class CopyFailed(Exception):
    """rsync did not produce a complete copy of the data; the source directory is unchanged."""


def copy_live(source: Path, target: Path, lock: int) -> None:
    """Copy `source` to `target` in two rsync passes while the services run. rsync inherits the `lock` descriptor."""
    # After a power cut a file of an earlier attempt can have the right size and time without its content.
    first = ("verifying the interrupted copy", "--checksum") if any(target.iterdir()) else ("first copy",)
    # The second pass takes what changed during the first, which may last hours, so that the outage stays short.
    for phase, *options in (first, ("second copy",)):
        began = time.time()
        run_rsync(phase, source, target, lock, "--delete", *options)
        mark_recent_files(target, began)


def copy_final(source: Path, target: Path, lock: int) -> None:
    """Run the last rsync pass, after the services have stopped. Raises CopyFailed if `target` is then incomplete."""
    for _ in range(FINAL_ATTEMPTS):
        run_rsync("final copy", source, target, lock, "--delete")
        # Files may still disappear, because the WAL archiver drains its queue while the database is stopped.
        listed = run_rsync("comparing", source, target, lock, "--dry-run", "--omit-dir-times", "--out-format=%n")
        if not listed:
            return
    names = ", ".join(listed.splitlines()[:3])
    raise CopyFailed(f"{source} still differs from its copy ({names}): stop what writes there, then repeat the move")


def run_rsync(phase: str, source: Path, target: Path, lock: int, *options: str) -> str:
    """Run rsync for as long as it takes and return its output. Raises CopyFailed."""
    argv = [*RSYNC, *options, f"{source}/", f"{target}/"]
    with subprocess.Popen(
        argv, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True, errors="replace", pass_fds=[lock]
    ) as rsync:
        try:
            while True:
                used, read = shutil.disk_usage(target).used >> 20, count_bytes_read(rsync.pid) >> 10
                report_progress(f"{phase}: {used:,} MiB on the volume, {read:,} KiB read")
                with suppress(subprocess.TimeoutExpired):
                    output, errors = rsync.communicate(timeout=REPORT_SECONDS)
                    break
        finally:
            rsync.terminate()
    if rsync.returncode not in {0, FILES_VANISHED}:
        raise CopyFailed(f"{phase} of {source} failed, the data are untouched: {errors.strip()} ({rsync.returncode})")
    return output


def count_bytes_read(pid: int) -> int:
    """Return the bytes read by a process and its descendants.

    This shows rsync's progress while it computes checksums, when it prints nothing.
    """
    try:
        own = int(Path(f"/proc/{pid}/io").read_text(encoding="ascii").split()[1])
        children = Path(f"/proc/{pid}/task/{pid}/children").read_text(encoding="ascii").split()
    except OSError:
        return 0
    return own + sum(count_bytes_read(int(child)) for child in children)


def mark_recent_files(target: Path, since: float) -> None:
    """Make the next rsync pass copy again the files that were written since `since`.

    rsync compares modification times, so it would miss a second write within the same clock tick.
    """
    for path in walk_files(target, "listing the copy"):
        if path.lstat().st_mtime > since - 1:
            os.utime(path, (0, 0), follow_symlinks=False)


def remove_tree(root: Path) -> None:
    """Remove a tree, which may hold millions of files, and report progress."""
    for path in walk_files(root, "removing the old data"):
        path.unlink()
    shutil.rmtree(root)


def walk_files(root: Path, phase: str) -> Iterator[Path]:
    """Yield every file below `root` and report progress."""
    paths = (Path(folder, name) for folder, _, names in os.walk(root) for name in names)
    reported = time.monotonic()
    for count, path in enumerate(paths):
        if time.monotonic() - reported > REPORT_SECONDS:
            reported = time.monotonic()
            report_progress(f"{phase}: {count:,} files")
        yield path


def report_progress(text: str) -> None:
    """Print a `progress:` line, which govcloud shows to the operator."""
    print(f"progress: {text}", flush=True)
