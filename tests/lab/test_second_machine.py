"""A second machine without state is refused, rebuilds the state from a real site, and then has nothing to change."""

import subprocess
from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.lab import census, town
from tests.lab.command import Govcloud
from tests.lab.conftest import TestCity
from tests.lab.single_site import LAB, SingleSiteDeployment, active_sites

pytestmark = [*LAB, pytest.mark.extended, pytest.mark.timeout(600)]

CHANGES = {"create", "update", "replace", "delete", "import", "adopt"}


@pytest.fixture(scope="module")
def single_site(testcity: TestCity, tmp_path_factory: pytest.TempPathFactory) -> Iterator[SingleSiteDeployment]:
    """A site with what the first machine has built."""
    site = active_sites(testcity.cloud)[0]
    single_site = SingleSiteDeployment(tmp_path_factory.mktemp("machines"), testcity.clouds_yaml, testcity.cloud, site)
    departments = {"sm-archive": town.department("pair", "high"), "sm-bridges": town.department("idle")}
    single_site.deploy(town.topology("secondtown", testcity.cloud, (site,), departments))
    yield single_site
    single_site.destroy()  # by the machine that can: the test below gives the single_site over to it


def test_second_machine_is_refused_rebuilds_the_state_and_changes_nothing(
    single_site: SingleSiteDeployment, tmp_path: Path
) -> None:
    """A count with openstacksdk before and after shows that nothing was created, duplicated or lost."""
    key = tmp_path / "key"
    subprocess.run(["ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", key], check=True, timeout=20)
    second = Govcloud(tmp_path / "second", Path(single_site.govcloud.environ["OS_CLIENT_CONFIG_FILE"]))
    before, first = single_site.census(), single_site.govcloud

    refused = second.run("plan", single_site.path, "--json", expect=4)
    assert f"secondtown is deployed at {single_site.site}" in refused.err, refused.text
    assert not any(stack["changes"] for stack in refused.document["stacks"])
    for command in ("deploy", "destroy"):
        assert "govcloud state recover" in second.run(command, single_site.path, "--yes", expect=4).err
    second.run("drift", single_site.path, expect=4)
    assert census.differences(before, single_site.census()) == []

    network = single_site.connection.network
    left = network.create_network(name="sm-left", description="govcloud secondtown")
    (group,) = network.security_groups(name="secondtown.base")
    rule = network.create_security_group_rule(
        security_group_id=group.id, direction="ingress", protocol="tcp", port_range_min=23, port_range_max=23
    )
    rebuilt = second.run("state", "recover", single_site.path, "--yes", "--json", "--key", key)
    told = {row["what"] for row in rebuilt.document["in_no_stack"]}
    assert told == {"network sm-left", "rule ingress tcp 23"}, rebuilt.text
    assert "rule ingress tcp 23" in second.run("drift", single_site.path, expect=1).out
    network.delete_network(left, ignore_missing=False)
    network.delete_security_group_rule(rule, ignore_missing=False)
    single_site.govcloud = second
    resources = {row["stack"]: row["resources"] for row in rebuilt.document["stacks"]}
    listed = first.run("state", "list", "--json").document["stacks"]
    assert resources == {row["stack"]: row["resources"] for row in listed}

    planned = second.run("plan", single_site.path, "--refresh", "--json").document
    assert {c["op"] for stack in planned["stacks"] for c in stack["changes"]}.isdisjoint(CHANGES), planned
    second.run("drift", single_site.path)
    second.run("deploy", single_site.path, "--yes", "--refresh", "--until", "build")
    assert census.differences(before, single_site.census()) == []
    late = first.run("plan", single_site.path, "--refresh", expect=None)
    assert late.code, "two machines could build at once"
    assert "`state recover` ran on another machine" in late.err, late.text
    print(f"{sum(resources.values())} objects rebuilt in {rebuilt.seconds:.1f} s, {rebuilt.cpu:.1f} s of CPU")
