"""The backup variables: repository placement, schedules and retention."""

import pytest

from govcloud.errors import InputInvalid
from inventories.derive import derive_inventory
from tests.inventories import clouds
from tests.playbooks.host.database.application_databases import build_topology


def test_each_cluster_backs_up_to_another_city() -> None:
    """The active sites back up to the DR site, and the DR cluster to an active site."""
    variables = derive_inventory(clouds.hosts()).variables

    assert variables["citizen-db-east-1"]["backup_repository"]["name"] == "files-far-1"
    assert variables["citizen-db-far-1"]["backup_repository"]["name"] == "files-east-1"
    assert [stanza["name"] for stanza in variables["files-far-1"]["backup_stanzas"]] == ["citizen-db", "citizen-db-far"]
    assert variables["files-west-1"]["backup_server"] is False


def test_object_store_in_the_same_city_only_is_refused() -> None:
    """One disaster must not destroy both a database and its backups."""
    with pytest.raises(InputInvalid, match=r"files .*quanzhou") as caught:
        derive_inventory(clouds.hosts(files=clouds.service("object-store", 1, 1, 0)))
    assert caught.value.code == "backup-site-missing"


def test_cloud_without_an_object_store_has_no_backups() -> None:
    """No host is in the backup group."""
    variables = derive_inventory(clouds.hosts(files=None))

    assert "runs_backup" not in variables.groups


def test_each_cluster_also_backs_up_to_a_nearby_repository() -> None:
    """After a DR failover, backups continue without the active sites."""
    variables = derive_inventory(clouds.hosts()).variables

    for site in ("east", "west", "far"):
        repositories = {repository["name"] for repository in variables[f"citizen-db-{site}-1"]["backup_repositories"]}
        assert repositories == {"files-far-1", "files-east-1"}


def test_backup_days_of_a_tier_reach_the_repositories() -> None:
    """Without them, retention is by the number of full backups."""
    data = clouds.topology()
    assert "days" not in derive_inventory(clouds.hosts(data)).variables["files-far-1"]["backup_stanzas"][0]

    data["tiers"]["critical"]["backup_days"] = 35

    assert derive_inventory(clouds.hosts(data)).variables["files-far-1"]["backup_stanzas"][0]["days"] == 35


@pytest.mark.parametrize(("more", "days"), [({}, 7), ({"backup_days": 3}, 3)])
def test_daily_full_backups_are_kept_by_days(more, days) -> None:
    """Keeping only two full backups would shorten the history to one day."""
    data = clouds.topology()
    data["tiers"]["critical"] |= {"full_backup": "daily", **more}

    stanza = derive_inventory(clouds.hosts(data)).variables["files-far-1"]["backup_stanzas"][0]

    assert (stanza["schedule_full"], stanza["days"]) == ("*-*-* 01:30", days)


def test_full_backups_are_scheduled_in_the_clouds_time_zone() -> None:
    """01:30 UTC would be 09:30 in China."""
    data = clouds.topology() | {"time_zone": "Asia/Shanghai"}
    data["tiers"]["critical"]["full_backup"] = "daily"

    variables = derive_inventory(clouds.hosts(data)).variables["files-far-1"]

    assert variables["backup_schedule_full"] == "Sun *-*-* 01:30 Asia/Shanghai"
    assert variables["backup_stanzas"][0]["schedule_full"] == "*-*-* 01:30 Asia/Shanghai"


def test_backups_skip_a_site_that_is_too_near() -> None:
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


def test_repositories_take_full_backups_on_different_days() -> None:
    """Only one repository can back up a cluster at a time."""
    variables = derive_inventory(clouds.hosts()).variables

    schedules = {
        variables[host]["backup_stanzas"][0].get("schedule_full", variables[host]["backup_schedule_full"])
        for host in ("files-far-1", "files-east-1")
    }

    assert len(schedules) == 2


def test_parallelism_and_queue_follow_flavor_and_volume() -> None:
    """A backup is also limited by the CPUs of its repository."""
    data = clouds.topology()
    data["services"]["citizen-db"] |= {"flavor": {"vcpus": 12, "ram_gb": 32, "disk_gb": 40}, "volume_gb": 400}
    data["services"]["files"]["flavor"] = {"vcpus": 4, "ram_gb": 8, "disk_gb": 40}

    variables = derive_inventory(clouds.hosts(data)).variables

    assert [variables["citizen-db-east-1"][name] for name in ("backup_processes", "backup_queue_max")] == [6, "100GiB"]
    assert variables["files-far-1"]["backup_stanzas"][0]["processes"] == 4


@pytest.mark.parametrize(("databases", "processes"), [(3, 1), (10, 2), (42, 4)])
def test_small_host_with_many_databases_is_backed_up_in_parallel(databases: int, processes: int) -> None:
    """One process would copy their small files one at a time across the WAN."""
    data = build_topology({f"db{number}": {} for number in range(databases)})
    data["services"]["citizen-db"]["flavor"] = {"vcpus": 1, "ram_gb": 2, "disk_gb": 20}

    variables = derive_inventory(clouds.hosts(data), None).variables

    assert variables["files-far-1"]["backup_stanzas"][0]["processes"] == processes
