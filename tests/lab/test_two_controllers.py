"""Two govcloud processes with separate state directories and one state backend build two real sites at once."""

import signal
from collections.abc import Iterator
from pathlib import Path

import pytest

from govcloud.polling import wait_until
from lab.down import tear_down_lab
from tests.lab import town
from tests.lab.command import Govcloud
from tests.lab.fault_proxy import Fault
from tests.lab.serve.deployed_city import DeployedCity, require_lab
from tests.lab.single_site import LAB
from tests.lab.two_sites import TwoSiteDeployment
from tests.topology.change_rules.prefecture import record_addresses

LIMIT_S = 900
pytestmark = [*LAB, pytest.mark.city, pytest.mark.timeout(2 * LIMIT_S)]


@pytest.fixture(scope="module")
def twin(tmp_path_factory: pytest.TempPathFactory) -> Iterator[TwoSiteDeployment]:
    """An empty lab with two sites, and a topology with one department."""
    city = DeployedCity(tmp_path_factory.mktemp("twindesk"), Path(__file__).with_name("two_controllers.yaml"))
    city.copy_topology()
    tear_down_lab(city.cloud.name, city.layout)  # an earlier session may have been killed
    require_lab(city.cloud, city.layout)
    try:
        city.govcloud.run("lab", "up", city.path, limit=LIMIT_S)
        twin = TwoSiteDeployment(
            tmp_path_factory.mktemp("desks"), city.layout.clouds_yaml, city.cloud, "desks", "127.0.0.24"
        )
        twin.change(("zones", city.cloud.model_dump(mode="json", exclude_defaults=True)["zones"]))
        twin.add(archive=town.department("plain"))
        # The controllers share a folder, so each would take the ledger that the other writes for an edit.
        record_addresses(twin.path)
        with twin.proxy:
            yield twin
    finally:
        tear_down_lab(city.cloud.name, city.layout)


def test_two_controllers_build_two_sites_and_a_third_has_all_state(twin: TwoSiteDeployment, tmp_path: Path) -> None:
    """The first build is held in an API call until the second has finished, and is then killed and resumed."""
    shared = {"GOVCLOUD_STORE": tmp_path.as_uri(), "PULUMI_CONFIG_PASSPHRASE": "of all"}
    li, wang, chen = (
        Govcloud(twin.folder / name, twin.folder / "clouds.yaml", **shared) for name in ("li", "wang", "chen")
    )
    build = ("deploy", twin.path, "--yes", "--json", "--until", "build")
    stall = Fault("slow", "GET", r"/servers/[0-9a-f-]{36}", seconds=LIMIT_S, times=1000)

    with twin.proxy.spoiled(stall):
        near, far = li.start(*build, "--site", twin.near), wang.start(*build, "--site", twin.far)
        try:
            ended = far.wait(LIMIT_S)
            assert ended.code == 0, ended.text
            wait_until(lambda: stall.hits or near.process.poll() is not None, LIMIT_S, 0.2)
            assert near.process.poll() is None, near.wait().text
            assert chen.run(*build, expect=4).document["error"]["code"] == "backend-lease-held"
        finally:
            near.signal(signal.SIGKILL)
            near.process.communicate(timeout=60)
            stall.freed.set()
    li.run(*build, "--site", twin.near)

    assert [one["standing"] for one in chen.run("plan", twin.path, "--json").document["stacks"]] == ["unchanged"] * 4
    chen.run("drift", twin.path)
    twin.change(("departments/archive/quota/vcpus", 41))
    twin.add(bridges=town.department("idle"))
    changed = chen.run(*build, "--department", "archive").document["stacks"]
    assert [one["stack"] for one in changed] == ["desks.east.archive", "desks.west.archive"]
    twin.assert_equal_sites()
