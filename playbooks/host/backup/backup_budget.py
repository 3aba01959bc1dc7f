"""Keeps a backup repository within its disk budget on the volume shared with the object store. Runs every minute."""

from __future__ import annotations

import fcntl
import json
import os
import shutil
import time
from collections.abc import Iterator
from configparser import ConfigParser
from contextlib import contextmanager
from dataclasses import asdict, dataclass
from itertools import pairwise
from pathlib import Path
from typing import Any

from playbooks.host.backup import backup_state
from playbooks.host.backup.backup_archive import find_last_segment_before_gap, list_segments
from playbooks.host.backup.backup_state import BUDGET, read_state, request_backup, write_state
from playbooks.host.backup.restore_process import count_bytes, run
from playbooks.host.calls import Failed

SETTINGS = Path(os.environ.get("PGBACKREST_CONFIG", "/etc/pgbackrest/pgbackrest.conf"))
BUDGET_PERCENT = 75
UPLOAD_RESERVE_PERCENT = 10
"""The percentage of the volume that backups leave free, because the object store refuses uploads at 5% free."""
MIN_BUDGET_PERCENT = 5
"""The smallest disk budget for backups, in percent of the volume; the object store never uses this share."""
HIGH_WATER = 0.9
"""The repository starts to expire backups when it has used this fraction of its disk budget."""
KEEP_DIFFERENTIALS = 2

Backup = dict[str, Any]


@dataclass(frozen=True)
class Usage:
    """A backup repository's current disk usage and its budget (the most it may use), in bytes."""

    used: int
    budget: int

    def is_above_high_water(self, extra: int = 0) -> bool:
        return self.used + extra > self.budget * HIGH_WATER


def compute_budget(total: int, available: int) -> int:
    """Return how many bytes backups may use on a volume of `total` bytes.

    `available` is the free space plus the space that the repository already uses.
    """
    wanted = min(total * BUDGET_PERCENT // 100, available - total * UPLOAD_RESERVE_PERCENT // 100)
    return max(wanted, total * MIN_BUDGET_PERCENT // 100)


class Repository:
    """This host's pgBackRest repository. `days` maps each stanza to its declared PITR window in days, or to 0."""

    def __init__(self) -> None:
        settings = ConfigParser(strict=False, interpolation=None)
        settings.read(SETTINGS)
        self.home = Path(settings["global"]["repo1-path"])
        self.scratch = self.home.with_name("scratch")
        self.days = {
            name: int(section["repo1-retention-full"]) if section.get("repo1-retention-full-type") == "time" else 0
            for name, section in settings.items()
            if "pg1-path" in section
        }

    def measure(self) -> Usage:
        """Return the repository's disk usage and budget.

        Temporary restored copies count as free space, so that a restore does not cause backups to expire.
        """
        used, disk = count_bytes(self.home), shutil.disk_usage(self.home)
        return Usage(used, compute_budget(disk.total, used + disk.free + count_bytes(self.scratch)))

    def list_backups(self, stanza: str) -> list[Backup]:
        return list(json.loads(run(["pgbackrest", f"--stanza={stanza}", "info", "--output=json"]))[0]["backup"])

    def find_redundant(self, stanza: str, keep: int) -> list[str]:
        """Return the labels of the differential and incremental backups that point-in-time recovery does not need.

        The newest `keep` of them are kept. So is the first backup after a gap in the WAL archive or on a new timeline,
        because later points in time may be restorable only from that backup.
        """
        backups = self.list_backups(stanza)
        partial = [backup["label"] for backup in backups if backup["type"] != "full"]
        needed = set(partial[-keep:])
        for earlier, backup in pairwise(backups):
            first, last = earlier["archive"]["stop"], backup["archive"]["start"]
            segments = list_segments([self.home / "archive" / stanza], first, last)
            reached = segments[:1] == [first] and find_last_segment_before_gap(segments) == last
            if earlier["error"] or first[:8] != last[:8] or not reached:
                needed.add(backup["label"])
        for backup in reversed(backups):
            if backup["label"] in needed:
                needed.add(backup["prior"])
        return [label for label in partial if label not in needed]

    def expire_redundant(self, stanza: str, keep: int = KEEP_DIFFERENTIALS) -> None:
        while (labels := self.find_redundant(stanza, keep)) and self._expire(stanza, f"--set={labels[0]}"):
            print(f"{stanza}: expired {labels[0]}; an earlier backup covers its restore points", flush=True)

    def make_space(self, extra: int = 0) -> Usage:
        """Expire backups until `extra` more bytes fit below the high-water mark, as far as that is safe.

        The newest full backup and everything within a declared `backup_days` always stay.
        """
        usage = self.measure()
        if not usage.is_above_high_water(extra):
            return usage
        for stanza in self.days:
            self.expire_redundant(stanza, keep=1)
        while (usage := self.measure()).is_above_high_water(extra) and self._expire_oldest_full():
            pass
        return usage

    def _expire_oldest_full(self) -> bool:
        candidates = []
        for stanza, days in self.days.items():
            fulls = [backup for backup in self.list_backups(stanza) if backup["type"] == "full"]
            if any(
                not backup["error"] and backup["timestamp"]["stop"] <= time.time() - days * 86400
                for backup in fulls[1:]
            ):
                candidates.append((fulls[0]["label"], stanza, len(fulls) - 1))
        for label, stanza, left in sorted(candidates):
            if self._expire(stanza, "--repo1-retention-full-type=count", f"--repo1-retention-full={left}"):
                print(f"{stanza}: expired the full backup {label} and its WAL to stay within the budget", flush=True)
                write_state(BUDGET, (read_state(BUDGET) or {}) | {"expired_early": time.time()})
                return True
        return False

    def _expire(self, stanza: str, *options: str) -> bool:
        """Run `pgbackrest expire` for a stanza and return whether it succeeded.

        Returns False if a restore may be reading the backups, or if the stanza is busy.
        """
        if self._is_restoring():
            return False
        suspended = (read_state(BUDGET) or {}).get("suspended")
        try:
            if suspended:
                run(["pgbackrest", "start"])
            run(["pgbackrest", f"--stanza={stanza}", *options, "expire"], seconds=86400)
        except Failed as failed:
            print(f"{stanza}: nothing was expired: {failed}", flush=True)
            return False
        finally:
            if suspended:
                run(["pgbackrest", "stop"])
        return True

    def _is_restoring(self) -> bool:
        return any('"ready"' not in file.read_text() for file in self.scratch.glob("*/state"))

    def request_early_full_backups(self, usage: Usage) -> None:
        """Request an early full backup where archived WAL is filling the disk budget.

        The backup must be made while it still fits; the older WAL can then expire.
        """
        for stanza, days in self.days.items():
            sizes = [
                backup["info"]["repository"]["delta"]
                for backup in self.list_backups(stanza)
                if backup["type"] == "full"
            ]
            if (
                days
                or len(sizes) != 1
                or not usage.is_above_high_water(sizes[0])
                or usage.used + sizes[0] > usage.budget
            ):
                continue
            if count_bytes(self.home / "archive" / stanza) > max(sizes[0], usage.budget // 10):
                request_backup(stanza, "full")


@contextmanager
def lock_budget() -> Iterator[None]:
    with (backup_state.STATE / "budget.lock").open("w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        yield


def enforce_budget(repository: Repository, extra: int = 0) -> Usage:
    """Expire backups to free space, and refuse new WAL and backups while the repository is over its disk budget.

    Restores keep working.
    """
    with lock_budget():
        usage = repository.make_space(extra)
        state, full = read_state(BUDGET) or {}, usage.used >= usage.budget
        if state.get("suspended") and not full:
            run(["pgbackrest", "start"])
            print("the repository is within its budget again and accepts WAL and backups", flush=True)
        write_state(BUDGET, state | asdict(usage) | {"suspended": full, "checked": time.time()})
        if full:
            run(["pgbackrest", "stop"])  # each time, because a reboot removes its stop file
        if full and not state.get("suspended"):
            print(
                f"the backup repository has used its {usage.budget >> 20} MB budget and refuses WAL: raise volume_gb",
                flush=True,
            )
        return usage


def main() -> None:
    repository = Repository()
    usage = enforce_budget(repository)
    if usage.used > usage.budget // 3:  # below that, one more full backup always fits
        repository.request_early_full_backups(usage)


if __name__ == "__main__":
    main()
