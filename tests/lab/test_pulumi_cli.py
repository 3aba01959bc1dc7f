"""The real Pulumi CLI as the engine at a real site."""

import json
import shutil
import subprocess
from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.lab import census, town
from tests.lab.conftest import TestCity
from tests.lab.single_site import LAB, SingleSiteDeployment, active_sites

NAME = "clitown"
PLUGIN = "pulumi-resource-openstack"
ENGINE = ("--engine", "pulumi")


def has_cli() -> bool:
    """Return whether the CLI is here, with a provider for OpenStack on PATH or among its plug-ins."""
    if not shutil.which("pulumi"):
        return False
    if shutil.which(PLUGIN):
        return True
    listed = subprocess.run(
        ["pulumi", "plugin", "ls", "--json"], capture_output=True, text=True, timeout=60, check=True
    )
    return any(plugin["name"] == "openstack" for plugin in json.loads(listed.stdout))


pytestmark = [
    *LAB,
    pytest.mark.pulumi_cli,
    pytest.mark.timeout(900),
    pytest.mark.skipif(
        not has_cli(), reason=f"no pulumi CLI with {PLUGIN} on PATH: --engine pulumi was NOT tested on this machine"
    ),
]


@pytest.fixture
def single_site(testcity: TestCity, tmp_path: Path) -> Iterator[SingleSiteDeployment]:
    made = SingleSiteDeployment(tmp_path, testcity.clouds_yaml, testcity.cloud, active_sites(testcity.cloud)[0])
    try:
        yield made
    finally:
        made.destroy()


def but_defaults(found: census.Census) -> census.Census:
    """Return a census without the groups that Neutron makes by itself: the CLI leaves them, and their rules."""
    return {kind: [name for name in names if "/default" not in name] for kind, names in found.items()}


def wanted(single_site: SingleSiteDeployment, testcity: TestCity, **more: str) -> town.Topology:
    """Return a topology of one department with servers, volumes and floating addresses, and more of some template."""
    departments = {"c-desk": town.department("pair", "high")}
    departments |= {name.replace("_", "-"): town.department(template) for name, template in more.items()}
    return town.topology(NAME, testcity.cloud, (single_site.site,), departments)


def test_cli_builds_what_the_embedded_engine_builds(single_site: SingleSiteDeployment, testcity: TestCity) -> None:
    """According to the OpenStack API, both engines create the same resources; a second run changes nothing."""
    content = wanted(single_site, testcity)
    built = single_site.deploy(content, *ENGINE, "--json").document
    by_cli = single_site.census()
    again = single_site.deploy(content, "--refresh", "--json").document
    single_site.destroy()
    gone = single_site.census()
    single_site.deploy(content, "--engine", "embedded")

    assert built["errors"] == []
    assert census.differences(but_defaults(by_cli), but_defaults(single_site.census())) == []
    assert [change for row in again["stacks"] for change in row.get("changes", ())] == []
    assert not any(but_defaults(gone)[kind] for kind in census.UNIQUE)


def test_state_moves_between_the_engines_unchanged(
    single_site: SingleSiteDeployment, testcity: TestCity, tmp_path: Path
) -> None:
    """Each engine finds nothing to change in what the other built."""
    single_site.deploy(wanted(single_site, testcity))
    before = single_site.census()
    for engine in ("pulumi", "embedded"):
        for shard in ("foundation", "c-desk"):
            stack = f"{NAME}.{single_site.site}.{shard}"
            file = tmp_path / f"{stack}.{engine}.json"
            file.write_text(single_site.govcloud.run("state", "export", stack).out, encoding="utf-8")
            single_site.govcloud.run("state", "import", stack, file, "--engine", engine, "--yes")
        moved = single_site.deploy(wanted(single_site, testcity), "--json").document
        assert moved["errors"] == []
        assert census.differences(before, single_site.census()) == []
        assert {
            row["engine"]
            for row in single_site.govcloud.run("state", "list", single_site.path, "--json").document["stacks"]
        } == {engine}


def test_cli_deletes_data_only_with_delete_option(single_site: SingleSiteDeployment, testcity: TestCity) -> None:
    """Removing a department is refused with exit code 4 until --delete names it."""
    single_site.deploy(wanted(single_site, testcity, c_gone="plain"), *ENGINE)
    before = single_site.census()

    refused = single_site.deploy(wanted(single_site, testcity), expect=4)
    kept = single_site.census()
    single_site.deploy(wanted(single_site, testcity), "--delete", f"{NAME}.{single_site.site}.c-gone")

    assert f"{NAME}.{single_site.site}.c-gone" in refused.out + refused.err
    assert census.differences(before, kept) == []
    assert "c-gone" not in single_site.census()["projects"]
