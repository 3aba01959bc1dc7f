"""Tests that the Quanzhou topology matches the real deployment and fits its own quotas and capacity."""

import shutil
import subprocess
from collections import Counter
from collections.abc import Iterator
from itertools import pairwise
from pathlib import Path
from typing import Any, get_args

import pytest
import yaml

from topology.addressing import ledger
from topology.derived.program_files import read_program_files
from topology.derived.protection import list_protection
from topology.load import read
from topology.model import Cloud, FlavorSize, ServiceKind, SiteRole
from topology.model.applications import Application
from topology.model.values import Titles

FILE = Path(__file__).parents[2] / "topology" / "quanzhou.yaml"
READING = read(FILE)


@pytest.fixture(name="cloud")
def quanzhou() -> Cloud:
    assert READING.cloud is not None
    return READING.cloud


def iter_usage(cloud: Cloud) -> Iterator[tuple[str, str, Counter[str]]]:
    """Yield (department, site, resource usage by quota field) for each application and service."""
    for department, tenant in cloud.departments.items():
        for site in cloud.sites_of(department):
            for application in tenant.applications.values():
                template = cloud.templates[application.template]
                count = cloud.count_instances(application, site)
                needs = compute_usage(count, template.flavor, template.volume_gb)
                yield department, site, needs + Counter(floating_addresses=count * template.floating)
    for service in cloud.declared_services.values():
        for site, count in service.placement.items():
            yield service.department, site, compute_usage(count, service.flavor, service.volume_gb)


def compute_usage(count: int, flavor: FlavorSize, volume_gb: int) -> Counter[str]:
    """Return the usage of `count` servers. disk_gb includes root disks, which some clouds boot from volumes."""
    disk_gb = flavor.disk_gb + volume_gb
    needs = {"servers": 1, "vcpus": flavor.vcpus, "ram_gb": flavor.ram_gb, "disk_gb": disk_gb, "volumes": volume_gb > 0}
    return Counter({name: count * need for name, need in needs.items()})


def find_exceeded_quotas(cloud: Cloud) -> list[tuple[str, str, str]]:
    usage: dict[tuple[str, str], Counter[str]] = {}
    for department, site, needs in iter_usage(cloud):
        usage[department, site] = usage.get((department, site), Counter()) + needs
    return [
        (department, site, name)
        for (department, site), needs in usage.items()
        for name, need in needs.items()
        if need > getattr(cloud.departments[department].quota, name)
    ]


def find_exceeded_capacity(cloud: Cloud) -> list[tuple[str, str]]:
    exceeded = []
    for name, site in cloud.sites.items():
        needs = sum((needs for _, at, needs in iter_usage(cloud) if at == name), Counter[str]())
        capacity = {
            "vcpus": site.capacity.vcpus,
            "ram_gb": site.capacity.ram_gb,
            "disk_gb": site.capacity.disk_tb * 1024,
        }
        exceeded += [(name, field) for field, limit in capacity.items() if needs[field] > limit]
    return exceeded


def test_quanzhou_when_read_has_no_finding() -> None:
    """The main example has no findings, not even notes."""
    assert READING.findings == ()


def test_quanzhou_has_three_sites_in_two_cities(cloud: Cloud) -> None:
    """Donghai and Anxi are active sites in Quanzhou, and Changle is the DR site in Fuzhou."""
    assert {name: (site.role, site.city) for name, site in cloud.sites.items()} == {
        "donghai": (SiteRole.ACTIVE, "quanzhou"),
        "anxi": (SiteRole.ACTIVE, "quanzhou"),
        "changle": (SiteRole.DR, "fuzhou"),
    }
    assert not set.intersection(*(set(site.power) for site in cloud.sites.values()))


def test_quanzhou_direct_links_share_neither_carrier_nor_duct(cloud: Cloud) -> None:
    """The two government-direct links within the city cannot fail together."""
    one, other = (link for link in cloud.links if link.kind == "government-direct")

    assert set(one.between) == set(other.between) == {"donghai", "anxi"}
    assert one.carrier != other.carrier
    assert one.duct != other.duct


def test_quanzhou_both_active_sites_link_to_the_dr_site(cloud: Cloud) -> None:
    """Changle has a leased link from each active site, with more latency than the links within the city."""
    leased = [link for link in cloud.links if link.kind == "leased"]
    direct = max(link.latency_ms for link in cloud.links if link.kind == "government-direct")

    assert sorted(sorted(link.between) for link in leased) == [["anxi", "changle"], ["changle", "donghai"]]
    assert min(link.latency_ms for link in leased) > direct
    assert len({link.duct for link in cloud.links}) == len(cloud.links)


def test_quanzhou_departments_use_all_sites(cloud: Cloud) -> None:
    """Each of at least 40 departments is deployed at all three sites."""
    assert len(cloud.departments) >= 40
    assert {cloud.sites_of(department) for department in cloud.departments} == {("donghai", "anxi", "changle")}


def test_quanzhou_departments_are_named_in_both_languages(cloud: Cloud) -> None:
    """Departments and their one to three applications have Chinese and English titles, and short names."""
    for name, tenant in cloud.departments.items():
        assert 1 <= len(tenant.applications) <= 3
        for titles in (tenant.title, *(application.title for application in tenant.applications.values())):
            assert titles.zh
            assert titles.en
        assert max(len(name + application) for application in tenant.applications) <= 45
    assert len({tenant.title for tenant in cloud.departments.values()} - {Titles()}) == len(cloud.departments)


def test_quanzhou_critical_applications_run_at_every_site(cloud: Cloud) -> None:
    """Applications of the critical tier have servers at both active sites and at the DR site."""
    critical = [a for d in cloud.departments.values() for a in d.applications.values() if a.tier == "critical"]

    assert len(critical) >= 5
    assert all(cloud.servers_of(application, site) for application in critical for site in cloud.sites)


def test_quanzhou_every_application_runs_at_both_active_sites(cloud: Cloud) -> None:
    """In an active-active design no application depends on a single site."""
    for tenant in cloud.departments.values():
        for application in tenant.applications.values():
            assert cloud.count_instances(application, "donghai") == cloud.count_instances(application, "anxi") >= 1


def test_quanzhou_services_run_at_all_sites(cloud: Cloud) -> None:
    """Each service has one server per site, and the database replicates synchronously within the city."""
    assert {service.kind for service in cloud.declared_services.values()} == set(get_args(ServiceKind)) - {
        "monitoring",
        "mysql",
        "redis",
    }
    assert all(service.placement == dict.fromkeys(cloud.sites, 1) for service in cloud.services.values())
    database = cloud.services["citizen-db"]
    assert (database.sync, database.tier, cloud.tiers["critical"].rpo) == ("city", "critical", 0)


def test_quanzhou_protection_is_as_documented(cloud: Cloud) -> None:
    """The hotline is protected, none is unprotected, and only applications on private networks are copied whole."""
    protection = list_protection(cloud)
    copied = [one.application.spec for one in protection if one.cause == "copied"]

    assert [one.application.name for one in protection if one.is_pass] == ["petitions-hotline"]
    assert Counter((str(one.state), one.application.spec.data) for one in protection if not one.is_pass) == {
        ("unverified", "needs"): 36,
        ("unverified", "none"): 9,
        ("claimed", "own-replication"): 2,
        ("unverified", None): 6,
    }
    assert {cloud.templates[one.template].zone for one in copied} == {"private"}


def test_quanzhou_hotline_is_the_redmine_example(cloud: Cloud) -> None:
    """Its files are equal, and its entry differs only in what `govcloud app add` and the department fill in."""
    folder, hotline = FILE.parents[1] / "examples" / "redmine", cloud.departments["petitions"].applications["hotline"]
    entry = yaml.safe_load((folder / "application.yaml").read_text(encoding="utf-8"))
    example = Application.model_validate({**entry, "template": hotline.template, "tier": hotline.tier})
    local: dict[str, Any] = {
        "title": True,
        "dr_count": True,
        "drills": True,
        "program": {"files"},
        "needs": {"__all__": {"database", "store", "size_gb"}},
    }
    assert hotline.program is not None
    assert example.program is not None

    files = read_program_files(FILE.parent, hotline.program)

    assert files
    assert files == read_program_files(folder, example.program)
    assert hotline.model_dump(exclude=local) == example.model_dump(exclude=local)


def test_quanzhou_tiers_have_decreasing_objectives(cloud: Cloud) -> None:
    """Each tier has a longer RTO and RPO and a lower GB/T 20988 level than the previous one."""
    for stricter, looser in pairwise(cloud.tiers.values()):
        assert stricter.rto < looser.rto
        assert stricter.rpo < looser.rpo
        assert stricter.gbt20988 > looser.gbt20988


def test_quanzhou_duties_are_separated(cloud: Cloud) -> None:
    """Different parties supervise, operate and use the cloud."""
    duties = [set(cloud.duties.supervise), set(cloud.duties.operate), set(cloud.duties.use)]

    assert all(duties)
    assert sum(map(len, duties)) == len(set.union(*duties))


def test_quanzhou_fits_its_quotas(cloud: Cloud) -> None:
    """What each department places at each site is within its quota."""
    assert find_exceeded_quotas(cloud) == []


def test_quanzhou_fits_its_capacity(cloud: Cloud) -> None:
    """What is placed at each site is within the site's capacity."""
    assert find_exceeded_capacity(cloud) == []


@pytest.mark.parametrize("field", ["servers", "vcpus", "ram_gb", "disk_gb", "volumes", "floating_addresses"])
def test_quota_check_detects_a_tiny_quota(cloud: Cloud, field: str) -> None:
    """A quota of 1 is exceeded, which shows that the quota test can fail."""
    tiny = {
        name: tenant.model_copy(update={"quota": tenant.quota.model_copy(update={field: 1})})
        for name, tenant in cloud.departments.items()
    }

    assert {name for _, _, name in find_exceeded_quotas(cloud.model_copy(update={"departments": tiny}))} == {field}


def test_capacity_check_detects_tiny_sites(cloud: Cloud) -> None:
    """A capacity of 1 is exceeded, which shows that the capacity test can fail."""
    tiny = {
        name: site.model_copy(
            update={"capacity": site.capacity.model_copy(update={"vcpus": 1, "ram_gb": 1, "disk_tb": 1})}
        )
        for name, site in cloud.sites.items()
    }

    assert len(find_exceeded_capacity(cloud.model_copy(update={"sites": tiny}))) == 9


def test_quanzhou_stays_small_enough_for_a_lab(cloud: Cloud) -> None:
    """The lab must be able to build the whole cloud on two cores within minutes."""
    total = sum((needs for _, _, needs in iter_usage(cloud)), Counter[str]())

    assert 120 <= total["servers"] <= 150
    assert 35 <= total["volumes"] <= 50
    assert 15 <= total["floating_addresses"] <= 25


def test_quanzhou_uses_all_it_declares(cloud: Cloud) -> None:
    """No template, tier, tenant zone or image is unused."""
    applications = [a for tenant in cloud.departments.values() for a in tenant.applications.values()]

    assert {a.template for a in applications} == set(cloud.templates)
    assert {a.tier for a in applications} == set(cloud.tiers)
    tenants = {name for name, zone in cloud.zones.items() if zone.kind == "tenant"}
    assert {template.zone for template in cloud.templates.values()} == tenants
    assert {template.image for template in cloud.templates.values()} == set(cloud.images)


def test_quanzhou_ledger_is_up_to_date(cloud: Cloud) -> None:
    """The committed address ledger holds exactly the names of the file, so planning writes nothing."""
    planned = ledger.load_address_plan(cloud, FILE)

    assert ledger.read_ledger(ledger.ledger_path(FILE)) == planned.ledger
    assert planned.ledger.sites == {"donghai": 0, "anxi": 1, "changle": 2}


def test_quanzhou_image_recipes_exist(cloud: Cloud) -> None:
    """Each image file names a Debian suite and a list of packages without duplicates."""
    for image in cloud.images.values():
        recipe = yaml.safe_load((FILE.parent / image.file).read_text(encoding="utf-8"))
        assert recipe["suite"] == "bookworm"
        assert len(set(recipe["packages"])) == len(recipe["packages"]) > 10


@pytest.mark.skipif(shutil.which("systemd-analyze") is None, reason="systemd-analyze is not on this machine")
def test_quanzhou_drill_schedules_are_calendar_expressions(cloud: Cloud) -> None:
    """`systemd-analyze calendar` accepts every drill schedule."""
    schedules = [drill.schedule for drill in cloud.drills.values() if drill.schedule]
    run = subprocess.run(
        ["systemd-analyze", "calendar", *schedules], capture_output=True, text=True, timeout=20, check=False
    )

    assert schedules
    assert run.returncode == 0, run.stderr
