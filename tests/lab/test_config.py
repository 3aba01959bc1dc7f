"""Configuration files of the services."""

import configparser
import json
from pathlib import Path

import pytest

from lab.layout import resolve_layout
from lab.openstack.config import BootSettings, render_ini, render_site_config
from lab.services import SERVICES
from lab.site import LabSite, plan_sites
from tests.lab.conftest import read_city

HOSTING = BootSettings("services", Path("/cache"))


@pytest.fixture
def site() -> LabSite:
    """The first site of the test city, placed."""
    return plan_sites(read_city(), resolve_layout("testcity", {}), 0, {})[0]


def parse(text: str) -> configparser.ConfigParser:
    """Return an ini file as oslo.config would read it."""
    parser = configparser.ConfigParser(interpolation=None, default_section="none")
    parser.read_string(text)
    return parser


def test_ini_renders_sections_and_options() -> None:
    """Sections are separated by one blank line, with one option per line."""
    assert render_ini({"a": {"x": 1}, "b": {"y": "z"}}) == "[a]\nx = 1\n\n[b]\ny = z\n"


def test_render_every_service_has_its_file(site: LabSite) -> None:
    """A service restarts when the file that begins with its name changes, so each must have exactly one."""
    files = render_site_config(site, Path("/venv"), "secret", HOSTING)

    assert all(sum(name.startswith(service.name) for name in files) == 1 for service in SERVICES)


def test_render_nova_hosts_carry_the_declared_capacity(site: LabSite) -> None:
    """Nova offers the capacity that the topology declares."""
    nova = parse(render_site_config(site, Path("/venv"), "secret", HOSTING)["nova.conf"])
    hosts = json.loads(nova["govlab"]["hosts"])

    assert sum(host["vcpus"] for host in hosts.values()) == site.capacity.vcpus
    assert [nova["DEFAULT"][f"{kind}_allocation_ratio"] for kind in ("cpu", "ram", "disk")] == ["1.0"] * 3


def test_render_cinder_pool_carries_the_declared_capacity(site: LabSite) -> None:
    """One TiB in the topology is 1024 GiB in the pool."""
    cinder = parse(render_site_config(site, Path("/venv"), "secret", HOSTING)["cinder.conf"])

    assert cinder["govlab"]["govlab_capacity_gb"] == str(site.capacity.disk_tb * 1024)


def test_render_all_addresses_are_the_sites_own(site: LabSite) -> None:
    """No service is configured with the address of another site or of the lab machine."""
    text = "".join(render_site_config(site, Path("/venv"), "secret", HOSTING).values())

    assert f"http://{site.address}:5000/v3" in text
    assert "127.0.0.1" not in text
