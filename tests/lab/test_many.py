"""Faults and changes under load in a cloud with two databases, two applications and five etcd members."""

import re
from collections.abc import Iterator
from dataclasses import replace

import pytest

from dr_drills.workloads.attempts import ClientKind
from dr_drills.workloads.clients import build_test_clients
from dr_drills.workloads.markers import MarkerTables
from dr_drills.workloads.workload_runner import WorkloadRunner
from health.probes import etcd
from tests.lab.serve.deployed_city import DEPLOY_SECONDS, SMALL_CITY, DeployedCity, deployed
from tests.lab.single_site import LAB
from tests.lab.test_rolling import longest_gap

pytestmark = [*LAB, pytest.mark.city, pytest.mark.timeout(3600)]


@pytest.fixture(scope="module")
def city(tmp_path_factory: pytest.TempPathFactory) -> Iterator[DeployedCity]:
    with deployed(
        DeployedCity(tmp_path_factory.mktemp("many"), SMALL_CITY.with_name("many.yaml")), reduce_monitoring
    ) as made:
        yield made


def reduce_monitoring(city: DeployedCity) -> None:
    """Keep one monitoring server, which must follow the placement changes. Three overload two cores during a drill."""
    with city.edit() as data:
        data["services"]["watch"]["placement"] = {"away": 1}
        del data["services"]["watch"]["webhook"]


@pytest.mark.parametrize("site", ["north", "south"])
def test_both_applications_survive_a_lost_site(city: DeployedCity, site: str) -> None:
    """No row is lost."""
    city.wait_until_healthy()

    drill = city.govcloud.run(
        "drill", "run", city.path, "site-network-loss", "--site", site, "--json", limit=900
    ).document

    print(f"{site}: {drill['whole']['seconds']:.1f} s, rows {drill['rows']}")
    assert drill["rows"]["lost"] == 0 < drill["rows"]["acknowledged"]


PLACEMENTS = {
    "quorum": {"north": 2, "south": 1, "away": 2},  # one member removed, another added
    "archive": {"north": 2, "south": 1},  # a replica more
    "records": {"north": 1, "south": 2},  # the copy at the DR site moves to south
}


@pytest.mark.last
def test_placement_changes_under_writing_clients(city: DeployedCity) -> None:
    """No row is lost, no other server changes its address, and etcd has the declared members."""
    city.wait_until_healthy()
    change = "placement"
    before = replace(city)
    addresses = {one.name: one.address for one in before.fleet.hosts}
    with city.edit() as data:
        for service, placement in PLACEMENTS.items():
            data["services"][service]["placement"] = placement
    planned = city.govcloud.run("plan", city.path, expect=None)
    deleted = re.findall(r"--delete '?(urn:[^\s']+)", planned.text)
    markers = MarkerTables(before.fleet, city.credentials, change)
    markers.prepare()
    writers = [
        client
        for client in build_test_clients(before.fleet, city.credentials, change)
        if client.kind is ClientKind.WRITER
    ]

    with WorkloadRunner(writers, 2.0, city.folder / f"{change}.jsonl") as watch:
        city.govcloud.run("deploy", city.path, "--yes", *(f"--delete={urn}" for urn in deleted), limit=DEPLOY_SECONDS)

    rows, after = {one.marker for one in watch.attempts() if one.acknowledged}, replace(city).fleet
    end = max(one.ended_s for one in watch.attempts())
    gaps = [longest_gap([end, *(a.ended_s for a in watch.attempts(one.name) if a.acknowledged)]) for one in writers]
    print(f"{change}: {len(rows)} rows, longest gaps {[round(gap, 1) for gap in gaps]}")
    assert rows <= markers.read_markers()
    assert max(gaps) < city.cloud.tiers["critical"].rto
    assert all(addresses.get(one.name, one.address) == one.address for one in after.hosts)
    members = after.etcd_clusters()["quorum"]
    listed = etcd.call_etcd(city.web, members[0].address, "cluster/member/list", {})["members"]
    assert {one["name"] for one in listed} == {one.name for one in members}
    city.wait_until_healthy()
