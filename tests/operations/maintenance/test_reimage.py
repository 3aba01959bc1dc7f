"""Tests that a host whose root disk holds data is not reimaged."""

from collections.abc import Iterator

import openstack
import pytest

from health.probes.exporter import HostReading, SystemStatus
from operations.maintenance.reimage import can_rebuild, list_reimage_blockers, read_running_image
from stacks.sites import Connection
from tests.inventories import clouds
from tests.inventories.recorded import quanzhou
from tests.stacks.engine.openstack.fake_site import FakeSite, answer

SAME_RELEASE = SystemStatus("bookworm")


@pytest.mark.parametrize(
    ("host", "reading", "why"),
    [
        ("citizen-db-anxi-1", HostReading(0, "", system=SAME_RELEASE), ""),
        ("citizen-db-anxi-1", HostReading(0, "", on_root=True, system=SAME_RELEASE), "--move-data"),
        ("citizen-db-anxi-1", HostReading(0, "", system=SystemStatus("trixie")), "govcloud migrate"),
        ("files-anxi-1", None, "unreachable"),
        ("quorum-anxi-1", HostReading(0, "", system=SystemStatus("trixie")), ""),
    ],
)
def test_host_with_data_at_risk_is_refused(host, reading, why):
    """The reason names the alternative, if there is one."""
    hosts = quanzhou()

    assert [why in text.en for text in list_reimage_blockers(hosts, hosts.by_name[host], reading)] == [True] * bool(why)


@pytest.mark.parametrize(
    ("template", "keys", "is_refused"),
    [
        ("office", {"needs": {"db": {"database": "citizen-db"}}}, False),
        ("office", {"data": "none"}, False),
        ("office", {}, True),
        ("office", {"data": "own-replication"}, True),
        ("web", {"needs": {"db": {"database": "citizen-db"}}}, True),
    ],
)
def test_application_host_is_reimaged_only_without_local_data(template, keys, is_refused):
    """A volume that the topology does not explain may hold data, and then the root disk may as well."""
    data, application = (
        clouds.topology(),
        {"template": template, "tier": "critical", "program": {"units": ["a.service"]}},
    )
    data["departments"]["roads"]["applications"] = {"cases": application | keys}
    hosts = clouds.hosts(data)

    assert bool(list(list_reimage_blockers(hosts, hosts.of_service("roads-cases")[0], None))) is is_refused


@pytest.fixture
def site() -> Iterator[FakeSite]:
    """A site with the server `local`, and the server `booted` whose second volume is its root disk."""
    fake = FakeSite()
    attached = {"os-extended-volumes:volumes_attached": [{"id": "data"}, {"id": "root"}]}
    for name, image in (("local", {"id": "first"}), ("booted", "")):
        server = {"id": name, "status": "ACTIVE", "image": image, **attached}
        fake.on("GET", f"/compute/servers/{name}", answer(200, {"server": server}))
    for name, device, image in (("data", "/dev/vdb", "other"), ("root", "/dev/vda", "second")):
        attachments = [{"server_id": "booted", "device": device}]
        volume = {"id": name, "attachments": attachments, "volume_image_metadata": {"image_id": image}}
        fake.on("GET", f"/block-storage/volumes/{name}", answer(200, {"volume": volume}))
    yield fake
    fake.close()


def connect(site: FakeSite, nova: str) -> Connection:
    for service, first, last in (("compute", "2.1", nova), ("block-storage", "3.0", "3.59")):
        version = {"id": f"v{first}", "status": "CURRENT", "min_version": first, "version": last}
        version["links"] = [{"rel": "self", "href": f"{site.url}/{service}"}]
        for path in (f"/{service}", f"/{service}/"):
            site.on("GET", path, answer(200, {"version": version}))
    login = {"username": "a", "password": "b", "project_id": "p", "user_domain_id": "default"}
    return openstack.connect(auth_url=site.inputs()["authUrl"], auth_type="v3password", load_envvars=False, **login)


@pytest.mark.filterwarnings("ignore::PendingDeprecationWarning")  # raised inside openstacksdk
@pytest.mark.parametrize("nova", ["2.79", "2.93"])
def test_root_volume_is_reimaged_only_by_a_nova_that_rewrites_it(site: FakeSite, nova: str) -> None:
    site.on("POST", "/compute/servers/booted/action", answer(202, {"server": {"id": "booted"}}))
    with connect(site, nova) as cloud:
        assert [read_running_image(cloud, name) for name in ("local", "booted")] == ["first", "second"]
        assert [can_rebuild(cloud, name) for name in ("local", "booted")] == [True, nova == "2.93"]
        cloud.compute.rebuild_server("booted", "third")
    assert site.seen[-1].headers["openstack-api-version"] == f"compute {nova}"
