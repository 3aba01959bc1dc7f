"""MySQL on a cloud that has no other database: one failover for `make test`, and its other plans for `make city`."""

from __future__ import annotations

import time
from collections.abc import Iterator
from pathlib import Path

import pytest
import yaml

from govcloud.polling import wait_until
from tests.lab.application_city import ApplicationCity, QuotingDumper
from tests.lab.mysql_city import (
    SITES,
    TOPOLOGY,
    create_operator,
    inject,
    keep_writing,
    name_member,
    read_members,
    wait_for_group,
)
from tests.lab.serve.deployed_city import DeployedCity, deployed

pytestmark = [pytest.mark.lab, pytest.mark.timeout(1800)]


@pytest.fixture(scope="module")
def city(tmp_path_factory: pytest.TempPathFactory) -> Iterator[ApplicationCity]:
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
