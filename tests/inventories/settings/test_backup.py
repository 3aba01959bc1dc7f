"""Backups leave the city."""

from __future__ import annotations

import pytest

from govcloud.errors import InputInvalid
from inventories.derive import derive_inventory
from tests.inventories import clouds


def test_backup_of_each_cluster_goes_to_another_city() -> None:
    """The city backs up to the DR site, the DR cluster to the city."""
    found = derive_inventory(clouds.hosts()).variables

    assert found["citizen-db-east-1"]["backup_repository"]["name"] == "files-far-1"
    assert found["citizen-db-far-1"]["backup_repository"]["name"] == "files-east-1"
    assert [stanza["name"] for stanza in found["files-far-1"]["backup_stanzas"]] == ["citizen-db", "citizen-db-far"]
    assert found["files-west-1"]["backup_server"] is False


def test_backup_with_a_store_in_the_same_city_only_is_refused() -> None:
    """A fire must not take both."""
    with pytest.raises(InputInvalid, match="files has no server outside quanzhou"):
        derive_inventory(clouds.hosts(files=clouds.service("object-store", 1, 1, 0)))


def test_backup_without_any_store_is_left_out() -> None:
    """A cloud without an object store has no backups, and says nothing of them."""
    found = derive_inventory(clouds.hosts(files=None))

    assert "runs_backup" not in found.groups


def test_backup_of_each_cluster_is_at_home_as_well() -> None:
    """A DR site that took over backs up without the city."""
    found = derive_inventory(clouds.hosts()).variables

    for site in ("east", "west", "far"):
        places = {place["name"] for place in found[f"citizen-db-{site}-1"]["backup_repositories"]}
        assert places == {"files-far-1", "files-east-1"}


def test_backup_days_of_a_tier_reach_the_repositories() -> None:
    """Without them, retention is by the number of full backups."""
    data = clouds.topology()
    assert "days" not in derive_inventory(clouds.hosts(data)).variables["files-far-1"]["backup_stanzas"][0]

    data["tiers"]["critical"]["backup_days"] = 35

    assert derive_inventory(clouds.hosts(data)).variables["files-far-1"]["backup_stanzas"][0]["days"] == 35


@pytest.mark.parametrize(("more", "days"), [({}, 7), ({"backup_days": 3}, 3)])
def test_daily_full_backups_are_kept_by_days(more, days) -> None:
    """Keeping two of them would shorten the history to one day."""
    data = clouds.topology()
    data["tiers"]["critical"] |= {"full_backup": "daily", **more}

    stanza = derive_inventory(clouds.hosts(data)).variables["files-far-1"]["backup_stanzas"][0]

    assert (stanza["schedule_full"], stanza["days"]) == ("*-*-* 01:30", days)


def test_full_backups_run_at_night_in_the_clouds_zone() -> None:
    """01:30 UTC is half past nine in the morning in China."""
    data = clouds.topology() | {"time_zone": "Asia/Shanghai"}
    data["tiers"]["critical"]["full_backup"] = "daily"

    found = derive_inventory(clouds.hosts(data)).variables["files-far-1"]

    assert found["backup_schedule_full"] == "Sun *-*-* 01:30 Asia/Shanghai"
    assert found["backup_stanzas"][0]["schedule_full"] == "*-*-* 01:30 Asia/Shanghai"


def test_backups_pass_over_a_site_that_is_too_near() -> None:
    """From the DR site, east is 111 km away and west 222."""
    data = clouds.topology()
    for site, latitude in (("far", 26), ("east", 25), ("west", 24)):
        data["sites"][site]["location"] = {"latitude": latitude, "longitude": 119}
    data["services"]["citizen-db"]["placement"] = {"west": 1, "far": 1}
    data["tiers"]["critical"]["backup_km"] = 111
    assert (
        derive_inventory(clouds.hosts(data)).variables["citizen-db-far-1"]["backup_repository"]["name"]
        == "files-east-1"
    )

    data["tiers"]["critical"]["backup_km"] = 112

    assert (
        derive_inventory(clouds.hosts(data)).variables["citizen-db-far-1"]["backup_repository"]["name"]
        == "files-west-1"
    )


def test_repositories_make_full_backups_on_different_days() -> None:
    """Only one of them can read the cluster at a time."""
    found = derive_inventory(clouds.hosts()).variables

    schedules = {
        found[host]["backup_stanzas"][0].get("schedule_full", found[host]["backup_schedule_full"])
        for host in ("files-far-1", "files-east-1")
    }

    assert len(schedules) == 2


def test_parallelism_and_queue_follow_flavor_and_volume() -> None:
    """A backup is also limited by the CPUs of its repository."""
    data = clouds.topology()
    data["services"]["citizen-db"] |= {"flavor": {"vcpus": 12, "ram_gb": 32, "disk_gb": 40}, "volume_gb": 400}
    data["services"]["files"]["flavor"] = {"vcpus": 4, "ram_gb": 8, "disk_gb": 40}

    found = derive_inventory(clouds.hosts(data)).variables

    assert [found["citizen-db-east-1"][name] for name in ("backup_processes", "backup_queue_max")] == [6, "100GiB"]
    assert found["files-far-1"]["backup_stanzas"][0]["processes"] == 4
