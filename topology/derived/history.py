"""Derives how long and how much history each bucket and folder keeps, and which of an application's data has none."""

from dataclasses import dataclass

from topology.derived.applications import DeclaredApplication, ResolvedNeed, list_applications
from topology.derived.backup_space import DEFAULT_DAYS
from topology.derived.dependencies import app_account_name, list_store_apps
from topology.model import Cloud, Service

FULL_BACKUP_INTERVAL_DAYS = 7
"""A database can be restored to this many days before its retention, because its backups expire a week at a time."""
DEFAULT_HISTORY_PERCENT = 10
"""The share of an object store that the history of all accounts without `size_gb` and `history_gb` may use."""


@dataclass(frozen=True)
class HistoryLimit:
    """An account keeps replaced files for `days`, up to `gb` GiB. With 0 GiB it keeps none."""

    days: int
    gb: float


def compute_store_capacity_gb(store: Service) -> int:
    """Return the size of one replica. A store at several sites spreads each replica over the servers of its site."""
    counts = [count for count in store.placement.values() if count]
    return (store.volume_gb or store.flavor.disk_gb) * (min(counts) if len(counts) > 1 else 1)


def list_history_limits(cloud: Cloud, store: str) -> dict[str, HistoryLimit]:
    """Return the history of each account that an object store holds for an application or a `kind: app` service."""
    wanted: dict[str, tuple[int, int | None]] = {}
    for application in list_applications(cloud):
        for need in application.list_needs("bucket", "folder"):
            if need.service == store:
                gb = need.spec.size_gb if need.spec.history_gb is None else need.spec.history_gb
                wanted[need.storage_name] = count_history_days(cloud, application), gb
    for app in list_store_apps(cloud, store):
        wanted[app_account_name(app)] = _count_days(cloud, cloud.services[app].tier, cloud.services[app].uses), None
    unlimited = max(1, sum(gb is None for _, gb in wanted.values()))
    share = compute_store_capacity_gb(cloud.services[store]) * DEFAULT_HISTORY_PERCENT / 100 / unlimited
    return {name: HistoryLimit(days, share if gb is None else gb) for name, (days, gb) in wanted.items()}


def count_history_days(cloud: Cloud, application: DeclaredApplication) -> int:
    """Return how long an application's files keep history: as long as its tier or a database keeps backups."""
    databases = tuple(need.service or "" for need in application.list_needs("database"))
    return _count_days(cloud, application.spec.tier, databases)


def list_needs_without_history(cloud: Cloud, application: DeclaredApplication) -> list[ResolvedNeed]:
    """Return an application's databases that have no backups, and its buckets and folders with history turned off."""
    has_store = any(service.kind == "object-store" for service in cloud.services.values())
    needs = application.list_needs("database", "bucket", "folder")
    return [need for need in needs if need.spec.history_gb == 0 or not has_store]


def _count_days(cloud: Cloud, tier: str | None, services: tuple[str, ...]) -> int:
    names = (tier or "", *(cloud.services[name].tier or "" for name in services if name in cloud.services))
    declared = [cloud.tiers[name].backup_days or 0 for name in names if name in cloud.tiers]
    return max([DEFAULT_DAYS, *declared]) + FULL_BACKUP_INTERVAL_DAYS
