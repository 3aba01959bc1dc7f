"""MySQL on a cloud that has no other database: one failover for CI, and rarer recoveries and plans."""

import os
import time
from collections.abc import Iterator
from contextlib import ExitStack, suppress
from pathlib import Path

import pymysql
import pytest
import yaml

from govcloud.polling import wait_until
from tests.lab.application_city import ApplicationCity, QuotingDumper
from tests.lab.mysql_city import (
    ARCHIVE,
    SITES,
    TOPOLOGY,
    create_operator,
    inject,
    keep_writing,
    move_primary,
    name_member,
    query,
    read_members,
    wait_for_group,
)
from tests.lab.serve.deployed_city import DeployedCity, deployed
from tests.soak.mysql_city import CLIENT

pytestmark = [pytest.mark.lab, pytest.mark.timeout(1800)]
ROWS, COUNT_ROWS = 1000, "SELECT COUNT(*) FROM filings"


@pytest.fixture(scope="module")
def city(tmp_path_factory: pytest.TempPathFactory) -> Iterator[ApplicationCity]:
    """A new lab, or the running one whose topology GOVCLOUD_TEST_TOPOLOGY names."""
    if topology := os.environ.get("GOVCLOUD_TEST_TOPOLOGY"):
        yield ApplicationCity(
            Path(topology).absolute(), {**os.environ, "LOGNAME": "wang.fang"}, tmp_path_factory.mktemp("mysql")
        )
        return
    document, folder = yaml.safe_load(TOPOLOGY.read_text(encoding="utf-8")), tmp_path_factory.mktemp("mysql")
    document["services"] = {name: document["services"][name] for name in ("content", "entrance", "packages")}
    del document["drills"], document["tiers"]["critical"]["failover"]
    (source := folder / "source.yaml").write_text(yaml.dump(document, Dumper=QuotingDumper, sort_keys=False))
    with deployed(DeployedCity(folder, source)) as lab:
        yield ApplicationCity(lab.path, lab.govcloud.environ, folder)


def test_the_loss_of_the_primary_s_site_loses_no_write(city: ApplicationCity) -> None:
    """No govcloud command runs. The old primary rejoins by itself."""
    site = wait_for_group(city)
    with keep_writing(city) as ledger:
        with inject(city, "cut", "site", site):
            time.sleep(3)
            ledger.wait_for_write(60)
        assert wait_for_group(city) not in {site, "away"}
        assert ledger.list_lost(city) == []
    city.wait_until_healthy()


def count_rows_on(city: ApplicationCity, site: str) -> int:
    return int(city.run_on(name_member(site), *CLIENT, "-BN", "-e", COUNT_ROWS, "petitions_archive_db"))


def list_served_counts(city: ApplicationCity) -> list[int]:
    """Return the number of rows that each proxy which leads to a primary serves."""
    counts = []
    for index in range(len(city.read_values(ARCHIVE)[0]["db"]["addresses"])):
        with suppress(pymysql.Error, OSError):
            counts.append(query(city, ARCHIVE, COUNT_ROWS, site=index)[0][0])
    return counts


@pytest.mark.extended
@pytest.mark.parametrize("lost", ["host", "site"])
def test_the_dr_member_takes_over_if_the_active_survivor_is_stale(
    city: ApplicationCity, tmp_path: Path, lost: str
) -> None:
    """South misses rows that north and the DR member commit. Then north's host or its whole site is lost."""
    move_primary(city, "north")
    operator = create_operator(city, tmp_path / "approvers")
    query(city, ARCHIVE, "DROP TABLE IF EXISTS filings", "CREATE TABLE filings (id int PRIMARY KEY)")
    assert wait_until(lambda: len({one["executed"] for one in read_members(city).values()}) == 1, 60, 1.0)
    with ExitStack() as losing_north:
        with inject(city, "cut", "host", name_member("south")):
            assert wait_until(lambda: len(read_members(city)["north"]["members"]) == 2, 60, 1.0)
            query(city, ARCHIVE, *(f"INSERT INTO filings VALUES ({number})" for number in range(ROWS)))
            assert wait_until(lambda: count_rows_on(city, "away") == ROWS, 60, 1.0)
            losing_north.enter_context(inject(city, "cut", lost, name_member("north") if lost == "host" else "north"))
        assert wait_until(lambda: all(one["state"] == "OFFLINE" for one in read_members(city).values()), 180, 1.0)
        assert (count_rows_on(city, "south"), list_served_counts(city)) == (0, [])
        if lost == "site":  # the people there hold their member, and attest that
            city.run_on(name_member("north"), "/usr/local/sbin/govcloud-mysql", "hold")

        operator.recover(1, *(["north"] if lost == "site" else []), signed=True)

        assert set(wait_until(lambda: list_served_counts(city), 60, 1.0) or ()) == {ROWS}
    # One run may only start and release the members, and the next one move the primary back.
    assert wait_until(lambda: city.run("recover", "--yes", expect=None).code == 0, 600, 5.0)
    assert wait_for_group(city) != "away"
    city.wait_until_healthy()
    assert [count_rows_on(city, site) for site in SITES] == [ROWS] * len(SITES)


@pytest.mark.city
def test_a_planned_move_to_the_dr_site_and_back_loses_no_write(city: ApplicationCity) -> None:
    """The DR member serves only while a plan has put the primary there."""
    wait_for_group(city)
    with keep_writing(city) as ledger:
        for site in ("away", "north"):
            city.run("switchover", "--to", site, "--yes")
            assert wait_for_group(city) == site
        assert ledger.list_lost(city) == []
    assert read_members(city)["away"]["permits"] == []


@pytest.mark.city
@pytest.mark.last
def test_one_active_site_takes_over_alone_and_the_others_rejoin(city: ApplicationCity, tmp_path: Path) -> None:
    """The people at the lost sites hold their members and attest that. The second plan releases them."""
    site = wait_for_group(city)
    lost = [one for one in SITES if one != site]
    with keep_writing(city) as ledger:
        with inject(city, "cut", "site", *lost):
            assert wait_until(lambda: read_members(city)[site]["state"] == "OFFLINE", 60, 1.0)
            for one in lost:
                city.run_on(name_member(one), "/usr/local/sbin/govcloud-mysql", "hold")
            create_operator(city, tmp_path / "alone").recover(1, *lost)
            ledger.wait_for_write(30)
        city.run("recover", "--yes")
        assert wait_for_group(city) == site
        assert ledger.list_lost(city) == []
