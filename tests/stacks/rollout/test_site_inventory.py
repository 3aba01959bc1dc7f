"""Tests of reading a site's inventory from a fake OpenStack API."""

from collections.abc import Iterator
from pathlib import Path

import pytest
import yaml

from govcloud.errors import GovcloudError, SiteUnreachable
from health.preflight.apis import VERSION_SUFFIXES
from stacks.rollout.claims import read_claims
from stacks.rollout.site_inventory import read_site_inventories
from tests.health.preflight import stock_site
from tests.stacks import small
from tests.stacks.engine.openstack.fake_site import FakeSite, answer

pytestmark = pytest.mark.filterwarnings(
    "ignore::openstack.warnings.RemovedInSDK50Warning"
)  # raised inside openstacksdk
CLOUD, PROJECT = "smallcity", "p1"
VERSIONS = {"identity": "v3.14", "network": "v2.0", "compute": "v2.1", "image": "v2.16", "block-storage": "v3.70"}
EMPTY = {
    "/identity/v3/role_assignments": "role_assignments",
    "/network/v2.0/quotas": "quotas",
    "/network/v2.0/networks": "networks",
    "/network/v2.0/routers": "routers",
    "/network/v2.0/floatingips": "floatingips",
    "/network/v2.0/security-groups": "security_groups",
    "/network/v2.0/security-group-rules": "security_group_rules",
    "/compute/servers/detail": "servers",
    "/compute/flavors/detail": "flavors",
    "/block-storage/volumes/detail": "volumes",
}


@pytest.fixture
def site(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[FakeSite]:
    """A site with one department and nothing in it, as entry `east` of clouds.yaml."""
    fake = stock_site.stock_site()
    for service, version in VERSIONS.items():
        links = [{"rel": "self", "href": f"{fake.url}/{service}{VERSION_SUFFIXES.get(service, '')}/"}]
        version_info = {"id": version, "status": "CURRENT", "links": links}
        stock_site.instead(fake, f"/{service}", answer(200, {"versions": [version_info]}))
    for path, key in EMPTY.items():
        stock_site.instead(fake, path, answer(200, {key: []}))
    stock_site.instead(fake, "/identity/v3/projects", answer(200, {"projects": [{"id": PROJECT, "name": "data"}]}))
    fake.on(
        "GET", f"/compute/os-quota-sets/{PROJECT}", answer(200, {"quota_set": {"cores": 4, "ram": 8, "instances": 2}})
    )
    fake.on(
        "GET", f"/block-storage/os-quota-sets/{PROJECT}", answer(200, {"quota_set": {"volumes": 3, "gigabytes": 9}})
    )
    auth = {"auth_url": f"{fake.url}/identity/v3", "username": "admin", "password": "a", "project_name": "admin"}
    entry = {"auth": {**auth, "user_domain_name": "Default", "project_domain_name": "Default"}, "region_name": "east"}
    (tmp_path / "clouds.yaml").write_text(yaml.safe_dump({"clouds": {"east": entry}}))
    monkeypatch.setenv("OS_CLIENT_CONFIG_FILE", str(tmp_path / "clouds.yaml"))
    yield fake
    fake.close()


def quota() -> dict[str, int]:
    """Return the department's quota as the site reports it."""
    inventory = read_site_inventories({"east": "east"}, CLOUD, 4)["east"]
    assert not isinstance(inventory, GovcloudError), inventory.what.en
    return dict(inventory.summary.departments["data"].quota)


def test_claims_error_includes_the_api_message(site: FakeSite) -> None:
    """HTTP 503 counts as an unreachable site, and the error names the service."""
    stock_site.instead(site, "/network/v2.0/networks", answer(503, {"message": "come back later"}))
    found = read_claims({"east": "east"}, [shard for shard in small.shards() if shard.site == "east"])["east"]
    assert isinstance(found, SiteUnreachable)
    assert found.code == "site-api-server-error"
    assert all(part in found.what.en for part in ("network", "503", "come back later"))
    assert "network" in found.fix.en


def test_inventory_is_read_without_block_storage(site: FakeSite) -> None:
    """The other quotas are still read at a site without volumes."""
    assert quota() == {"cores": 4, "ram_mb": 8, "servers": 2, "volumes": 3, "disk_gb": 9}
    del site.services["block-storage"]
    assert quota() == {"cores": 4, "ram_mb": 8, "servers": 2}


def test_servers_have_their_service_and_hypervisor(site: FakeSite) -> None:
    places = [("db", "a"), ("db", "a"), ("db", "b"), ("dns", "a"), ("db", "")]
    rows = [
        {"id": "s", "tenant_id": PROJECT, "hostId": host, "metadata": {"govcloud_service": name}}
        for name, host in places
    ]
    stock_site.instead(site, "/compute/servers/detail", answer(200, {"servers": rows}))

    found = [
        one.placement for one in read_site_inventories({"east": "east"}, CLOUD, 4)["east"].resources if one.id == "s"
    ]

    assert (found[0] == found[1], len(set(found)), found[-1]) == (True, 4, None)


def test_root_volume_names_its_server(site: FakeSite) -> None:
    devices = {"root": ["/dev/vda"], "data": ["/dev/vdb"], "left": []}
    rows = [
        {
            "id": id_,
            "os-vol-tenant-attr:tenant_id": PROJECT,
            "attachments": [{"server_id": "s", "device": device} for device in attached],
        }
        for id_, attached in devices.items()
    ]
    stock_site.instead(site, "/block-storage/volumes/detail", answer(200, {"volumes": rows}))

    resources = read_site_inventories({"east": "east"}, CLOUD, 4)["east"].resources

    assert {one.id: one.root_of for one in resources if one.kind == "volume"} == {"root": "s", "data": "", "left": ""}
