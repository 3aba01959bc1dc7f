"""A MySQL group on a lab city keeps serving through one department's accidents, and heals from applier errors.

GOVCLOUD_TEST_TOPOLOGY names a running lab that was deployed from a copy of tests/soak/mysql_city.yaml.
"""

import time
from datetime import UTC, datetime
from functools import partial

import pytest

from govcloud.polling import wait_until
from lab.injector import FILL_DISK_SCRIPT
from tests.lab.application_city import ApplicationCity
from tests.lab.mysql_accidents import ACCIDENTS, Connect, build_applier_error
from tests.lab.mysql_city import (
    SERVICE,
    SITES,
    connect,
    inject,
    keep_writing,
    name_member,
    read_members,
    wait_for_group,
)
from tests.lab.test_mysql import OTHER_SITE, city
from tests.soak.mysql_city import CLIENT, OTHER_APPLICATION

__all__ = ["city"]
pytestmark = [pytest.mark.lab, pytest.mark.city, pytest.mark.timeout(1800)]


@pytest.fixture(scope="module")
def offender(city: ApplicationCity) -> Connect:
    values = city.read_values(OTHER_APPLICATION)[0]["db"]
    return partial(connect, city, values, values["addresses"][0])


@pytest.mark.parametrize("accident", ACCIDENTS)
def test_an_accident_pauses_the_others_for_at_most_ten_seconds(
    city: ApplicationCity, offender: Connect, accident: str
) -> None:
    """The primary stays the same."""
    site = wait_for_group(city)
    with keep_writing(city) as ledger:
        began = time.monotonic()
        with ACCIDENTS[accident](offender):
            time.sleep(15)
        ledger.wait_for_write(30)
        print(f"{accident}: longest pause {ledger.find_longest_gap(began):.1f} s")
        assert ledger.find_longest_gap(began) < 10
        assert (wait_for_group(city), ledger.list_lost(city)) == (site, [])
    if accident in {"prepared-statements", "memory"}:
        assert ("sports_halls_db", accident) in {
            (one["owner"], one["resource"]) for one in read_members(city)[site]["overuses"]
        }


def test_the_group_heals_from_an_error_on_both_replicas(city: ApplicationCity) -> None:
    """No command runs. The next backup makes a new copy, because a restore cannot replay the statement either."""
    primary = name_member(wait_for_group(city))
    with keep_writing(city) as ledger:
        began = time.monotonic()
        city.run_on(primary, *CLIENT, "-e", build_applier_error())
        assert wait_until(lambda: sum(one["state"] != "ONLINE" for one in read_members(city).values()) > 1, 60, 0.5)
        primary = name_member(wait_for_group(city, 600))
        ledger.wait_for_write(30)
        print(f"longest pause {ledger.find_longest_gap(began):.1f} s")
        assert ledger.list_lost(city) == []
    city.wait_until_healthy()
    assert "unreplicated_" in city.run("status").out
    city.run_on(primary, "systemctl", "start", "govcloud-mysql-backup")
    city.run("restore", "--service", SERVICE, "--at", datetime.now(UTC).isoformat())


def test_a_switchover_is_refused_while_a_table_is_locked(city: ApplicationCity, offender: Connect) -> None:
    """It names the table, pauses nobody, and works afterwards."""
    site = wait_for_group(city)
    move = ("switchover", "--service", SERVICE, "--to", OTHER_SITE[site], "--yes")
    with keep_writing(city) as ledger:
        began = time.monotonic()
        with ACCIDENTS["table-lock"](offender):
            refused = city.run(*move, expect=4)
        assert "sports_halls_db.accident" in refused.text
        assert (wait_for_group(city), ledger.find_longest_gap(began) < 5) == (site, True)
        city.run(*move)
        assert (wait_for_group(city), ledger.list_lost(city)) == (OTHER_SITE[site], [])


def test_a_replica_with_a_full_volume_leaves_until_it_has_room(city: ApplicationCity) -> None:
    """It would otherwise be elected, and never serve."""
    site, filler = wait_for_group(city), "/var/lib/mysql/filler"
    replica = name_member(OTHER_SITE[site])
    with keep_writing(city) as ledger:
        try:
            city.run_on(replica, "bash", "-c", FILL_DISK_SCRIPT, "fill", filler)
            assert wait_until(lambda: replica not in read_members(city)[site]["members"], 60, 1.0)
            ledger.wait_for_write(30)
            assert [one["is_volume_full"] for one in read_members(city).values()] == [
                one == OTHER_SITE[site] for one in SITES
            ]
        finally:
            city.run_on(replica, "rm", "-f", filler)
        assert (wait_for_group(city), ledger.list_lost(city)) == (site, [])


def test_a_removed_routing_rule_comes_back(city: ApplicationCity) -> None:
    """A restart of systemd-networkd removes it."""
    primary = name_member(wait_for_group(city))
    with inject(city, "cut", "host", name_member("away")):
        for _ in range(2):
            assert wait_until(lambda: "prohibit" in city.run_on(primary, "ip", "rule"), 60, 1.0)
            city.run_on(primary, "ip", "rule", "delete", "prohibit")
    wait_for_group(city)
