"""Tests that the example topologies other than Quanzhou match their published facts and work unchanged."""

from collections import Counter
from functools import cache
from pathlib import Path

import pytest

import cli
from commands.registration import run_cli
from inventories.derive import derive_inventory
from inventories.hosts import build_host_registry
from stacks.shard_inputs import foundation_inputs
from tests.docs.examples import CLOUDS, PAGE, refreshed
from tests.topology.town import ROOT, list_shipped_topologies
from topology.addressing.ledger import load_address_plan
from topology.load import load_cloud
from topology.model import Cloud, SiteRole
from topology.validate import validate

FOLDER = ROOT / "topology"
SIZES = {
    "cma": (3, 8),
    "guizhou": (7, 36),
    "hangzhou": (25, 42),
    "jinan": (52, 312),
    "ouhai": (34, 102),
    "quanzhou-data": (13, 23),
    "zhoushan": (52, 312),
}
"""The number of departments and of applications in each example."""


@cache
def load_example(name: str) -> Cloud:
    return load_cloud(example_path(name))


def example_path(name: str) -> Path:
    return FOLDER / name if name == "zhejiang" else FOLDER / f"{name}.yaml"


def count_servers(name: str, *kinds: str) -> int:
    """Return the number of servers of the given service kinds, or of all applications if no kind is given."""
    cloud = load_example(name)
    if kinds:
        return sum(sum(service.placement.values()) for service in cloud.services.values() if service.kind in kinds)
    return sum(
        cloud.servers_of(application, site)
        for department, tenant in cloud.departments.items()
        for application in tenant.applications.values()
        for site in cloud.sites_of(department)
    )


@pytest.mark.parametrize("name", SIZES)
def test_example_has_the_expected_departments_and_applications(name: str) -> None:
    """The numbers for Guizhou, Hangzhou, Jinan and Zhoushan come from published sources."""
    tenants = load_example(name).departments.values()

    assert (len(tenants), sum(len(tenant.applications) for tenant in tenants)) == SIZES[name]


def test_ouhai_fits_its_small_fixed_capacity() -> None:
    """More than 100 servers fit into 140 cores, 416 GB of memory and 12 TB of storage."""
    (site,) = load_example("ouhai").sites.values()

    assert (site.capacity.vcpus, site.capacity.ram_gb, site.capacity.disk_tb) == (140, 416, 12)
    assert count_servers("ouhai") > 100


def test_hangzhou_has_hundreds_of_hosts_and_a_database_for_each_system() -> None:
    """Each of the 42 systems has its own database."""
    databases = [service for service in load_example("hangzhou").services.values() if service.kind == "postgresql"]

    assert len(databases) == 42
    assert count_servers("hangzhou") + count_servers("hangzhou", "postgresql") > 200


def test_zhoushan_has_four_shared_databases_and_two_zones_at_one_site() -> None:
    """Applications run in both zones at the only active site."""
    cloud = load_example("zhoushan")
    used = {
        cloud.get_template(a).zone
        for tenant in cloud.departments.values()
        for a in tenant.applications.values()
        if a.template
    }

    assert [name for name, service in cloud.services.items() if service.kind == "postgresql"] == [
        "population",
        "legal-persons",
        "economy",
        "geography",
        "health-db",  # the target of the first migration wave
    ]
    assert used == {"extranet", "private"}
    assert [name for name, site in cloud.sites.items() if site.role is SiteRole.ACTIVE] == ["base"]


@pytest.mark.parametrize("example", ["quanzhou", "zhoushan"])
def test_movers_are_made_of_what_the_stacks_create(example: str) -> None:
    cloud = load_example(example)
    addresses = load_address_plan(cloud, example_path(example))

    for name, site in cloud.sites.items():
        built = foundation_inputs(cloud, addresses, name, dict.fromkeys(cloud.images, ""))
        assert site.movers.network in {one.name for one in built.zones}
        assert site.movers.image in {one.name for one in built.images}
        assert site.movers.flavor in {one.name for one in built.flavors}


def test_quanzhou_data_has_five_databases_and_four_user_groups() -> None:
    """The databases have three different RPOs, and each user group has its own zone."""
    cloud = load_example("quanzhou-data")
    databases = {name: service for name, service in cloud.services.items() if service.kind == "postgresql"}

    assert list(databases) == ["source-aligned", "integrated", "basic", "topic", "shared"]
    assert len({cloud.tiers[database.tier].rpo for database in databases.values() if database.tier}) == 3
    assert len(cloud.zones) == len(cloud.duties.use) == 4


def test_zhejiang_has_all_offices_and_no_findings() -> None:
    """The province, its 11 cities and its 90 counties have 3,340 offices with unique titles."""
    cloud = load_example("zhejiang")
    offices_by_region = Counter(name.partition("-")[0] for name in cloud.departments)

    assert validate([example_path("zhejiang")]).findings == []
    assert (offices_by_region["province"], sorted(Counter(offices_by_region.values()).items())) == (
        42,
        [(32, 90), (38, 11), (42, 1)],
    )
    assert len({tenant.title.zh for tenant in cloud.departments.values()}) == 3340


@pytest.mark.parametrize("name", ["cma", "hangzhou", "quanzhou-data", "zhejiang", "zhoushan"])
def test_example_inventory_has_a_host_for_every_service_server(name: str) -> None:
    """The topology determines all addresses, replication peers and backup targets."""
    cloud = load_example(name)

    inventory = derive_inventory(build_host_registry(cloud, load_address_plan(cloud, example_path(name))), None)

    assert len(inventory.variables) == count_servers(name, *(service.kind for service in cloud.services.values()))


def test_plan_without_clouds_yaml_entries_reports_each_site(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    """Each site is reported once with a fix, and no plan table is printed."""
    entries = tmp_path / "clouds.yaml"
    entries.write_text("clouds: {}\n", encoding="utf-8")
    monkeypatch.setenv("OS_CLIENT_CONFIG_FILE", str(entries))
    monkeypatch.setenv("GOVCLOUD_HOME", str(tmp_path / "home"))

    code = run_cli(cli.app, ["plan", str(example_path("cma")), "--lang", "en"])
    output = capsys.readouterr()

    assert (code, output.out) == (3, "")
    for site in ("first", "second", "remote"):
        assert sum(f"{site}: " in line and "clouds.yaml" in line for line in output.err.splitlines()) == 1
    assert sum(line.startswith("  -> ") and "OS_CLIENT_CONFIG_FILE" in line for line in output.err.splitlines()) == 3


def test_examples_page_is_up_to_date() -> None:
    """Run `make docs` to update the page."""
    text = PAGE.read_text(encoding="utf-8")

    assert {FOLDER / name for name in CLOUDS} == {*list_shipped_topologies(), example_path("zhejiang")}
    assert refreshed(text) == text
    assert refreshed(text.replace("+ 1 | 3,340 |", "+ 1 | 3,341 |")) == text
