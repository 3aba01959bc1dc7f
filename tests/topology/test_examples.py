"""The example clouds beside the flagship: true to what is known of each, and usable as they are."""

from __future__ import annotations

from collections import Counter
from functools import cache
from pathlib import Path

import pytest

import cli
from commands.registration import run_cli
from inventories.derive import derive_inventory
from inventories.hosts import build_host_registry
from tests.docs.examples import CLOUDS, PAGE, refreshed
from tests.topology.town import ROOT, shipped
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
"""Departments and applications."""


@cache
def cloud(name: str) -> Cloud:
    return load_cloud(path_of(name))


def path_of(name: str) -> Path:
    return FOLDER / name if name == "zhejiang" else FOLDER / f"{name}.yaml"


def servers(name: str, *kinds: str) -> int:
    """Return how many servers a cloud has: those of services of some kinds, or without any those of applications."""
    this = cloud(name)
    if kinds:
        return sum(sum(service.placement.values()) for service in this.services.values() if service.kind in kinds)
    return sum(
        this.servers_of(application, site)
        for department, tenant in this.departments.items()
        for application in tenant.applications.values()
        for site in this.sites_of(department)
    )


@pytest.mark.parametrize("name", SIZES)
def test_example_has_the_departments_and_applications_that_are_known(name: str) -> None:
    """Those of Guizhou, Hangzhou, Jinan and Zhoushan are published."""
    tenants = cloud(name).departments.values()

    assert (len(tenants), sum(len(tenant.applications) for tenant in tenants)) == SIZES[name]


def test_ouhai_fits_its_small_fixed_capacity() -> None:
    """More than 100 servers in 140 cores, 416 GB of memory and 12 TB of storage."""
    (site,) = cloud("ouhai").sites.values()

    assert (site.capacity.vcpus, site.capacity.ram_gb, site.capacity.disk_tb) == (140, 416, 12)
    assert servers("ouhai") > 100


def test_hangzhou_has_hundreds_of_hosts_and_a_database_for_each_system() -> None:
    """Each of the 42 systems has its own."""
    databases = [service for service in cloud("hangzhou").services.values() if service.kind == "postgresql"]

    assert len(databases) == 42
    assert servers("hangzhou") + servers("hangzhou", "postgresql") > 200


def test_zhoushan_has_four_basic_databases_and_two_networks_on_one_base() -> None:
    """Applications stand in both zones, at the one active site."""
    this = cloud("zhoushan")
    used = {
        this.templates[a.template].zone for tenant in this.departments.values() for a in tenant.applications.values()
    }

    assert [name for name, service in this.services.items() if service.kind == "postgresql"] == [
        "population",
        "legal-persons",
        "economy",
        "geography",
    ]
    assert used == {"extranet", "private"}
    assert [name for name, site in this.sites.items() if site.role is SiteRole.ACTIVE] == ["base"]


def test_quanzhou_data_has_five_stores_and_four_kinds_of_user() -> None:
    """The stores promise three different losses; each kind of user has its zone."""
    this = cloud("quanzhou-data")
    stores = {name: service for name, service in this.services.items() if service.kind == "postgresql"}

    assert list(stores) == ["source-aligned", "integrated", "basic", "topic", "shared"]
    assert len({this.tiers[store.tier].rpo for store in stores.values() if store.tier}) == 3
    assert len(this.zones) == len(this.duties.use) == 4


def test_zhejiang_has_the_offices_of_a_province_and_leaves_nothing_to_ask() -> None:
    """More than 40 departments of the province, 11 cities, 90 counties; each of 3,340 offices has its own name."""
    this = cloud("zhejiang")
    places = Counter(name.partition("-")[0] for name in this.departments)

    assert validate([path_of("zhejiang")]).findings == []
    assert (places["province"], sorted(Counter(places.values()).items())) == (42, [(32, 90), (38, 11), (42, 1)])
    assert len({tenant.title.zh for tenant in this.departments.values()}) == 3340


@pytest.mark.parametrize("name", ["cma", "hangzhou", "quanzhou-data", "zhejiang", "zhoushan"])
def test_services_of_an_example_all_have_hosts_to_configure(name: str) -> None:
    """Addresses, who replicates to whom, where backups go: none of it is left open."""
    this = cloud(name)

    inventory = derive_inventory(build_host_registry(this, load_address_plan(this, path_of(name))), None)

    assert len(inventory.variables) == servers(name, *(service.kind for service in this.services.values()))


def test_plan_of_an_example_without_any_site_fails_with_a_message_for_each(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    """It names each site once and the way on, and shows no table of what nobody knows."""
    entries = tmp_path / "clouds.yaml"
    entries.write_text("clouds: {}\n", encoding="utf-8")
    monkeypatch.setenv("OS_CLIENT_CONFIG_FILE", str(entries))
    monkeypatch.setenv("GOVCLOUD_HOME", str(tmp_path / "home"))

    code = run_cli(cli.app, ["plan", str(path_of("cma")), "--lang", "en"])
    shown = capsys.readouterr()

    assert (code, shown.out) == (3, "")
    for site in ("first", "second", "remote"):
        assert shown.err.count(f"{site}: no usable entry in clouds.yaml (4 stacks)") == 1
    assert shown.err.count("\n  -> set OS_CLIENT_CONFIG_FILE") == 3


def test_page_of_examples_has_every_cloud_as_it_is_now() -> None:
    """`make docs` brings it up to date."""
    text = PAGE.read_text(encoding="utf-8")

    assert {FOLDER / name for name in CLOUDS} == {*shipped(), path_of("zhejiang")}
    assert refreshed(text) == text
    assert refreshed(text.replace("+ 1 | 3,340 |", "+ 1 | 3,341 |")) == text
