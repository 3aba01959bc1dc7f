import json
from datetime import UTC, datetime, timedelta
from pathlib import Path

import pytest

from govcloud.errors import InputInvalid
from stacks.recovery_points.catalogue import (
    Manifest,
    PointDisk,
    commit_point,
    find_point,
    list_points,
    list_site_points,
    open_points,
    parse_points,
    prune_points,
    start_point_snapshots,
    write_note,
)
from stacks.recovery_points.description import describe_server
from tests.stacks.recovery_points.fake_site import FakeSite

START, WEEK_S = datetime(2027, 1, 1, tzinfo=UTC), 7 * 86400
FORMAT_1 = Path(__file__).parents[2] / "golden" / "recovery-point-format-1.json"


class Catalogue:
    def __init__(self, folder: Path) -> None:
        self.site = FakeSite("remote", folder, folder)
        self.server = describe_server(self.site, self.site.add_server(2))
        self.storage, self.number = open_points(self.site, "town", self.server.id), 0

    def add(self, hours: float, digest: str = "") -> Manifest:
        self.number += 1
        snapshots = start_point_snapshots(self.storage, [disk.volume for disk in self.server.disks])
        manifest = Manifest(
            number=self.number,
            taken=START + timedelta(hours=hours),
            application="health-registry",
            site="east",
            consistency="crash",
            server=self.server,
            disks=tuple(PointDisk(snapshot=snapshot, digest=digest) for snapshot in snapshots),
        )
        commit_point(self.site, manifest)
        return manifest

    def add_and_prune(self, *hours: float) -> list[float]:
        for hour in hours:
            self.add(hour)
            prune_points(self.storage, WEEK_S)
        return [(point.manifest.taken - START) / timedelta(hours=1) for point in list_points(self.storage)]


@pytest.fixture
def catalogue(tmp_path: Path) -> Catalogue:
    return Catalogue(tmp_path)


def test_history_thins_out_to_hours_and_days(catalogue: Catalogue) -> None:
    kept = catalogue.add_and_prune(*range(0, 216, 12), *(216 + half / 2 for half in range(16)))

    assert kept == [*range(48, 217, 24), 218, 219, 220, 221, 222, 222.5, 223, 223.5]
    assert len(catalogue.site.rows["snapshots"]) == 2 * len(kept)


def test_flood_of_points_after_a_long_absence_keeps_the_history(catalogue: Catalogue) -> None:
    catalogue.add_and_prune(0, 24, 48)

    kept = catalogue.add_and_prune(*(9600 + minute / 64 for minute in range(20)))

    assert kept[:4] == [0, 24, 48, 9600]
    assert len(kept) == 7


def test_point_that_last_passed_a_test_outlives_later_failures(catalogue: Catalogue) -> None:
    catalogue.add_and_prune(0, 0.125, 0.25)
    _, passed, failed = list_points(catalogue.storage)
    write_note(catalogue.site, passed, "tested", "pass")
    write_note(catalogue.site, failed, "tested", "fail")

    assert catalogue.add_and_prune(0.375, 0.5, 0.625, 0.75) == [0, 0.125, 0.25, 0.5, 0.625, 0.75]


@pytest.mark.parametrize("disk", [0, 1])
def test_truncated_listing_deletes_no_snapshot_of_a_point(catalogue: Catalogue, disk: int) -> None:
    first, _ = catalogue.add(0), catalogue.add(1)
    catalogue.site.hidden = {first.disks[disk].snapshot}

    prune_points(catalogue.storage, WEEK_S)

    catalogue.site.hidden = set()
    assert [point.is_usable for point in list_points(catalogue.storage)] == [True, True]


def test_damage_passes_to_later_diffs_until_a_scan(catalogue: Catalogue) -> None:
    manifests = [catalogue.add(0, "a"), catalogue.add(1), catalogue.add(2), catalogue.add(3, "b"), catalogue.add(4)]
    write_note(catalogue.site, list_points(catalogue.storage)[1], "verified", "fail")

    points = list_points(catalogue.storage)

    assert [point.is_usable for point in points] == [True, False, False, True, True]
    assert find_point(points, START + timedelta(hours=2.5)).manifest == manifests[0]
    assert find_point(points, START - timedelta(seconds=1)) is None


def test_unreadable_manifest_is_an_error_and_stops_all_pruning(catalogue: Catalogue) -> None:
    first, _ = catalogue.add(0), catalogue.add(1)
    del catalogue.site.rows["snapshots"][first.disks[0].snapshot]["metadata"]["manifest_001"]

    with pytest.raises(InputInvalid):
        prune_points(catalogue.storage, WEEK_S)

    assert len(catalogue.site.rows["snapshots"]) == 4


def test_points_of_a_cloud_with_a_longer_name_are_not_listed(catalogue: Catalogue) -> None:
    catalogue.storage = open_points(catalogue.site, "town-two", catalogue.server.id)
    catalogue.add(0)

    assert list_site_points(catalogue.site, "town") == {}
    assert list(list_site_points(catalogue.site, "town-two")) == [catalogue.server.id]


def test_point_of_format_1_still_opens() -> None:
    """The sample is Cinder's listing of a real guest's point."""
    (point,) = parse_points(json.loads(FORMAT_1.read_text()))

    assert point.is_usable
    assert [disk.device for disk in point.manifest.server.disks] == ["/dev/vda", "/dev/vdb"]
    assert point.get_result("verified") == "pass"
