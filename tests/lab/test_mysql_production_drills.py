"""Drills of MySQL whose command cannot see the lab, so that it must inject its faults over SSH.

They have a release group of their own, because they saturate two cores, and can end as unknown on a lab already used.
GOVCLOUD_TEST_TOPOLOGY names a running lab that was deployed from a copy of tests/soak/mysql_city.yaml.
"""

from collections.abc import Iterator
from pathlib import Path
from types import SimpleNamespace

import pytest

from lab.layout import resolve_layout
from tests.lab.application_city import ApplicationCity
from tests.lab.command import Govcloud
from tests.lab.mysql_city import SITES, name_member, run_sysbench, wait_for_group
from tests.lab.serve.production import allow_drills, build_production_command
from topology.load import load_cloud

pytestmark = [pytest.mark.lab, pytest.mark.city, pytest.mark.last, pytest.mark.timeout(3600)]


@pytest.fixture(scope="module")
def city(mysql_group_city: ApplicationCity) -> ApplicationCity:
    """The stop switch needs etcd, which stays in the lab. These tests therefore run last."""
    quorum = {"kind": "etcd", "tier": "critical", "department": "operator", "placement": dict.fromkeys(SITES, 1)}
    with mysql_group_city.edit_topology() as document:
        document["services"]["quorum"] = quorum
    mysql_group_city.run("bundle")
    mysql_group_city.deploy()
    return mysql_group_city


@pytest.fixture
def production(city: ApplicationCity) -> Iterator[Govcloud]:
    city.wait_until_healthy()
    layout = resolve_layout(load_cloud(city.path).name, city.environ)
    lab = SimpleNamespace(path=city.path, layout=layout, home=Path(city.environ["GOVCLOUD_HOME"]))
    with allow_drills(lab):
        yield build_production_command(lab)


@pytest.mark.parametrize("scenario", ["host-crash", "disk-stall", "city-partition"])
def test_a_drill_under_load_loses_no_write(city: ApplicationCity, production: Govcloud, scenario: str) -> None:
    """In the partition a replica restarts on purpose, which must not stop the drill."""
    site = wait_for_group(city)
    with run_sysbench(city, 4):  # with more beside the drill's own clients, two cores cannot catch a member up
        drill = production.run("drill", "run", city.path, scenario, "--json", limit=900).document
        print(f"{scenario}: {drill['whole']}, {drill['rows']}")
    assert (drill["environment"], drill["rows"]["lost"]) == ("production", 0)
    assert (wait_for_group(city) == site) is (scenario == "city-partition")


def test_a_second_member_that_stops_ends_the_drill(city: ApplicationCity, production: Govcloud) -> None:
    """Its host and its agent still answer."""
    running = production.start("drill", "run", city.path, "host-crash", "--json")
    running.wait_for_stderr("injected: ")
    city.injector.inject("stop-database", "host", name_member("away"))

    error = running.wait().document["error"]

    city.injector.heal("stop-database", "host", name_member("away"))
    production.run("recover", city.path, "--yes", limit=900)
    assert error["code"] == "drill-real-failure"
    assert name_member("away") in error["what"]
