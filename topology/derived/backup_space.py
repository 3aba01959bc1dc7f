"""Estimates the space that the backups of a database need in each repository."""

from dataclasses import dataclass
from math import ceil

from topology.model import Tier

BUDGET_PERCENT = 75
"""The share of the object store's volume that backups may use."""
USABLE_PERCENT = 94
"""The share of the object store's volume that backups and a temporary restore instance may use together."""
SHARED_PERCENT = 90
"""The share of the volume that backups and objects may use together before the backups' budget shrinks."""
DATA_SHARE = 0.6
"""The share of a database's volume that holds data; the rest is for WAL, the archive queue and growth."""
COMPRESSION = 3
DIFFERENTIAL_SHARE, DIFFERENTIALS = 0.3, 3
"""The size of a differential backup relative to a full one, and how many exist while a new one is made."""
DAILY_WAL_SHARE = 0.1
SCRATCH_FACTOR = 1.2
DEFAULT_DAYS = 7


@dataclass(frozen=True)
class BackupSpace:
    """The peak space that a database's backups need in one repository, in GiB."""

    fulls: float
    changes: float
    wal: float
    scratch: float


def estimate_backup_space(volume_gb: int, tier: Tier | None) -> BackupSpace:
    """Estimate the peak space of a database's backups, which is reached just before the oldest full backup expires."""
    data = volume_gb * DATA_SHARE
    daily = tier is not None and tier.full_backup == "daily"
    days = (tier.backup_days if tier else None) or DEFAULT_DAYS
    interval = 1 if daily else 7
    intervals = ceil(days / interval) + 1
    full = data / COMPRESSION
    return BackupSpace(
        fulls=(intervals + 1) * full,
        changes=0 if daily else DIFFERENTIALS * DIFFERENTIAL_SHARE * full,
        wal=intervals * interval * DAILY_WAL_SHARE * full,
        scratch=data * SCRATCH_FACTOR,
    )


def estimate_volume_gb(backups: float, scratch: float, objects: float) -> int:
    """Return the size of the volume that holds this many GiB of backups, a temporary restore, and objects."""
    shared = backups + objects
    return ceil(100 * max(backups / BUDGET_PERCENT, shared / SHARED_PERCENT, (shared + scratch) / USABLE_PERCENT))
