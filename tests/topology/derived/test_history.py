"""How much history each account keeps, and what an application without any is called."""

from typing import Any

import pytest

from tests.inventories import clouds
from topology.derived.history import HistoryLimit, list_history_limits
from topology.derived.protection import ProtectionCause, list_protection
from topology.model import Cloud


def build_cloud(needs: dict[str, Any], *, has_store: bool = True, backup_days: int | None = None) -> Cloud:
    data = clouds.topology(permits=None, files=clouds.service("object-store", volume_gb=200) if has_store else None)
    data["tiers"]["long"] = {**data["tiers"]["critical"], "backup_days": backup_days}
    data["services"]["citizen-db"]["tier"] = "long"
    application = {"template": "office", "tier": "critical", "count": 0, "data": "needs", "needs": needs}
    data["departments"]["roads"]["applications"] = {"cases": application}
    return Cloud.model_validate(data)


def test_history_is_as_large_as_the_quota_or_a_share_of_the_store() -> None:
    """The accounts without any limit divide a tenth of it."""
    options = {"a": {}, "b": {}, "c": {"size_gb": 7}, "d": {"size_gb": 7, "history_gb": 30}, "e": {"history_gb": 0}}
    cloud = build_cloud({key: {"bucket": "files", **own} for key, own in options.items()})

    assert list(list_history_limits(cloud, "files").values()) == [HistoryLimit(14, gb) for gb in (10, 10, 7, 30, 0)]


def test_files_can_go_back_as_far_as_the_database() -> None:
    """Its backups expire a week at a time, so they reach up to a week beyond their retention."""
    cloud = build_cloud({"db": {"database": "citizen-db"}, "scans": {"bucket": "files"}}, backup_days=35)

    assert list_history_limits(cloud, "files")["roads_cases_scans"].days == 42


@pytest.mark.parametrize(
    ("needs", "has_store", "cause"),
    [
        ({"db": {"database": "citizen-db"}}, False, ProtectionCause.NO_HISTORY),
        ({"scans": {"bucket": "files", "history_gb": 0}}, True, ProtectionCause.NO_HISTORY),
        ({"db": {"database": "citizen-db"}, "scans": {"bucket": "files"}}, True, ProtectionCause.NO_PROBE),
    ],
)
def test_a_replica_is_not_a_backup(needs: dict[str, Any], cause: ProtectionCause, *, has_store: bool) -> None:
    """A database needs an object store for its backups."""
    assert list_protection(build_cloud(needs, has_store=has_store))[-1].cause is cause
