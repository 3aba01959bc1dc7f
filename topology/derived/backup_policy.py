"""Which databases of a topology are backed up, how often in full, and for how long."""

from typing import NamedTuple

from topology.derived.backup_sites import find_backup_sites
from topology.derived.backup_space import DEFAULT_DAYS
from topology.derived.dependencies import list_dependencies
from topology.derived.service_kind import get_kind_spec, list_databases
from topology.model import Cloud, Tier

DAILY_BACKUP_LEVEL = 4
"""The lowest GB/T 20988 level that requires a full backup every day, kept off site."""
_DAILY_TIER = Tier.model_construct(rto=0, rpo=0, gbt20988=DAILY_BACKUP_LEVEL, full_backup="daily")


class BackupPolicy(NamedTuple):
    """A database's backups: their object store, whether a full one is made daily or weekly, and their retention."""

    store: str
    is_daily: bool
    days: int
    is_off_site: bool


def map_backup_policies(cloud: Cloud) -> dict[str, BackupPolicy | None]:
    """Return each database's backup policy, or None if it has no backups."""
    stores = {name: found[0] for name, need, found in list_dependencies(cloud) if need.kind == "object-store" and found}
    return {
        name: _build_policy(cloud, name, stores[name]) if name in stores else None for name in list_databases(cloud)
    }


def _build_policy(cloud: Cloud, database: str, store: str) -> BackupPolicy:
    service = cloud.services[database]
    tier, estimate = cloud.tiers.get(service.tier or ""), get_kind_spec(service.kind).estimate_backups
    # An engine that always makes daily full backups needs the same space whatever its tier asks for.
    is_daily = bool(tier and tier.full_backup == "daily") or estimate(1, None) == estimate(1, _DAILY_TIER)
    held_at = {site for site, count in cloud.services[store].placement.items() if count}
    sites = (site for site, count in service.placement.items() if count)
    is_off_site = all(held_at.intersection(find_backup_sites(cloud, database, site)) for site in sites)
    return BackupPolicy(store, is_daily, (tier and tier.backup_days) or DEFAULT_DAYS, is_off_site)
