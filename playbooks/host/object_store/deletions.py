"""Remembers each deletion until every server has had it for 30 days, so that no absent server brings an object back.

Swift by itself forgets a deletion after a fixed time, and then takes a returning server's old copy for a missing one.
"""

from __future__ import annotations

import os
import time
from collections.abc import Iterable
from contextlib import suppress

from swift.common.db_replicator import Replicator
from swift.common.utils import fsync_dir
from swift.obj.diskfile import BaseDiskFileManager

from playbooks.host.object_store.settings import DEVICE

IN_SYNC = DEVICE / "in-sync"
"""The file whose modification time says up to when all servers are known to have each other's changes."""
KEEP_SECONDS = 30 * 86400
SWIFT_DIRECTORIES = ("objects", "containers", "accounts", "async_pending")
STEP_SECONDS, STEP_INTERVAL_SECONDS = 86400, 3600


class SyncRecord:
    """Writes IN_SYNC. It catches up by a day an hour, because listings are replicated later than their objects."""

    def __init__(self) -> None:
        self._due = 0.0

    def advance(self) -> None:
        """Record that all servers are in sync now."""
        if time.monotonic() >= self._due:
            self._due, now = time.monotonic() + STEP_INTERVAL_SECONDS, time.time()
            with suppress(OSError):  # a full or failed volume only keeps deletions for longer
                until = min(now, (read_sync_time() or now) + STEP_SECONDS)
                IN_SYNC.touch()
                os.utime(IN_SYNC, (until, until))


def read_sync_time() -> float:
    try:
        return IN_SYNC.stat().st_mtime
    except OSError:
        return 0


def set_aside_outdated_data(peer_times: Iterable[float]) -> bool:
    """Empty this replica if the others may have forgotten deletions that it lacks, and return whether they may.

    They were then in sync without this volume: it is an old snapshot, or its server was not part of the store.
    """
    own, latest = read_sync_time(), min(time.time(), max(peer_times, default=0))
    if not own or latest - own <= KEEP_SECONDS:
        return False
    (aside := DEVICE / f"outdated-{time.time():.0f}").mkdir()
    for name in SWIFT_DIRECTORIES:
        with suppress(FileNotFoundError):
            (DEVICE / name).rename(aside / name)
    fsync_dir(str(DEVICE))
    IN_SYNC.unlink()
    return True


def compute_reclaim_age() -> float:
    """Return the age in seconds at which a deletion may be forgotten. None has it until the servers were in sync."""
    now = time.time()
    return min(now / 3, KEEP_SECONDS + max(0, now - read_sync_time()))  # Swift subtracts twice this from the time


def keep_undelivered_deletions() -> None:
    """Patch Swift to compute its setting `reclaim_age` at each use, for objects and for listings."""
    for owner in (BaseDiskFileManager, Replicator):
        owner.reclaim_age = property(lambda _self: compute_reclaim_age(), lambda _self, _configured: None)
