"""The estimate of MySQL's backups, against the expiry that its hosts run."""

import pytest

from playbooks.host.mysql.backup import BASE, DAY_S, Snapshot, list_expired
from tests.topology import protection_town as town
from topology.kinds.mysql import KIND
from topology.model import Tier
from topology.validate import validate


@pytest.mark.parametrize("days", [1, 7, 30])
def test_the_estimate_counts_the_most_copies_that_a_repository_holds(days) -> None:
    """The copy of a 6 GiB volume is assumed to take 1 GiB."""
    kept, peak = [], 0
    for now in range(DAY_S, 50 * DAY_S, DAY_S + 300):
        kept.append(Snapshot(str(now), "north", BASE, now, "", ""))
        peak, expired = max(peak, len(kept)), list_expired(kept, days, now)
        kept = [one for one in kept if one not in expired]
    assert KIND.estimate_backups(6, Tier.model_construct(backup_days=days)).fulls == peak


@pytest.mark.parametrize(
    ("kind", "volume_gb", "rules"),
    [("mysql", 138, {"T567"}), ("mysql", 160, {"T578"}), ("mysql", 162, set()), ("postgresql", 160, set())],
)
def test_an_object_store_is_sized_for_the_engine_that_backs_up_to_it(tmp_path, kind, volume_gb, rules) -> None:
    """MySQL's backups take 104 GiB here, and the files with their history 41 GiB."""
    changes = {"services.db.kind": kind, "services.db.volume_gb": 60, "services.files.volume_gb": volume_gb}
    changes["tiers.fast.full_backup"] = "weekly"
    changes["services.db.flavor"] = {"vcpus": 2, "ram_gb": 4, "disk_gb": 10}
    permits = town.add_needs(town.MANAGED, scans={"bucket": "files", "size_gb": 21, "history_gb": 20})
    checked = validate([town.write_cloud(tmp_path, changes, permits=permits)])
    assert {one.id for one in checked.findings} & {"T567", "T578"} == rules
