"""What a city ran before govcloud: a project with a network and guests, built with the plain SDK in a small lab.

The guests run the ledger in `guest/database`, of which govcloud knows nothing.
"""

import json
import os
import tempfile
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from dataclasses import asdict, dataclass
from http.client import HTTPConnection, HTTPException
from pathlib import Path
from typing import Any

import pytest

from govcloud.polling import poll
from lab.down import tear_down_lab
from tests.lab.serve.deployed_city import DEPLOY_SECONDS, DeployedCity, require_lab
from tests.lab.single_site import LAB
from tests.lab.whole_servers.guest_disk import ensure_guest_disk

TOWN = Path(__file__).with_name("town.yaml")
FOLDER_VARIABLE = "GOVCLOUD_TEST_ESTATE"
SOURCE, TARGET, DEPARTMENT = "east", "remote", "health"
CIDR, REGISTRY_ADDRESS, ARCHIVE_ADDRESS = "10.207.0.0/24", "10.207.0.10", "10.207.0.11"
FLAVOR, GROUP = "legacy.small", "web"
TIMEOUT_S = 300
REQUEST_TIMEOUT_S = 20.0
PROBE = {
    "ready": "/cgi-bin/ready",
    "write": [{"post": "/cgi-bin/append?{mark}"}],
    "read": [{"get": "/cgi-bin/ledger", "contains": "{mark}"}],
    "timeout": "20s",
}
VOLATILE_FIELDS = frozenset({"updated", "updated_at", "revision_number"})
LAB_MARKS = [*LAB, pytest.mark.filterwarnings("ignore::openstack.warnings.RemovedInSDK60Warning")]
"""The marks of a test that uses the estate. The SDK warns of what its own functions still do."""
Connection = Any
AddRoute = Callable[[str, str], None]
"""Routes a subnet through a next hop, at a site where that does not happen by itself as it does in the lab."""


@dataclass(frozen=True)
class Guest:
    """A server of the estate, and the client of its ledger. After a failover, the copy answers at the same address."""

    id: str
    address: str
    port: str
    volumes: list[str]

    def request(self, method: str, path: str) -> tuple[int, str]:
        connection = HTTPConnection(self.address, timeout=REQUEST_TIMEOUT_S)
        try:
            connection.request(method, f"/cgi-bin/{path}")
            response = connection.getresponse()
            return response.status, response.read().decode()
        finally:
            connection.close()

    def is_ready(self) -> bool:
        """Return whether the guest answers, and both of its disks hold the same records."""
        with suppress(OSError, HTTPException):
            return self.request("GET", "ready")[0] == 200
        return False

    def wait_until_ready(self) -> None:
        assert any(self.is_ready() for _ in poll(TIMEOUT_S, 1.0)), f"the guest at {self.address} is not ready"

    def append(self, text: str) -> int:
        """Write a record to both disks, and return its number. `text` must be valid in a URL's query."""
        status, body = self.request("POST", f"append?{text}")
        assert status == 200, f"the guest refused the record with HTTP {status}"
        return int(body)

    def read_ledger(self) -> list[str]:
        """Return the texts of all records. Fails if the disks disagree or a number is missing."""
        status, body = self.request("GET", "ledger")
        assert status == 200, "the guest's disks disagree"
        records = [line.partition(" ") for line in body.splitlines()]
        assert [int(number) for number, _, _ in records] == list(range(1, len(records) + 1))
        return [text for _, _, text in records]


@dataclass(frozen=True)
class Estate:
    """The estate in the lab `city`.

    `registry` boots from a volume and has a data volume. `archive` is optional; it boots from an image and has no volume.
    """

    city: DeployedCity
    project: str
    network: str
    image: str
    registry: Guest
    archive: Guest | None = None

    def connect(self) -> Connection:
        """Return a connection to the source site that is scoped to the estate's project."""
        return _connect_to_project(self.city, self.project)

    def add_to_topology(self, data: dict[str, Any], **protect: Any) -> None:
        """Declare each guest as a protected application, in the data that `city.edit()` yields."""
        guests = {"registry": self.registry, "archive": self.archive}
        shared = {"tier": "important", "port": 80, "probe": PROBE}
        settings = {"to": TARGET, "consistency": "pause", **protect}
        data["departments"][DEPARTMENT] = {
            "quota": {"vcpus": 16, "ram_gb": 32, "disk_gb": 256},
            "existing": {SOURCE: self.project},
            "applications": {
                name: {"servers": [guest.id], **shared, "protect": settings} for name, guest in guests.items() if guest
            },
        }

    def describe_resources(self) -> dict[str, dict[str, Any]]:
        """Return all that the project has, by kind and ID. Two results are equal unless something has changed."""
        cloud, own = self.connect(), f"project_id={self.project}"
        identity: Connection = self.city.connect(SOURCE).identity
        networking = ("networks", "subnets", "routers", "ports", "security-groups", "floatingips")
        listings = [
            *((cloud.network, f"/{kind}?{own}", kind.replace("-", "_")) for kind in networking),
            (cloud.compute, "/servers/detail", "servers"),
            (cloud.block_storage, "/volumes/detail", "volumes"),
            (cloud.block_storage, "/snapshots/detail", "snapshots"),
            (cloud.image, f"/images?owner={self.project}", "images"),
            (identity, f"/projects?name={identity.get_project(self.project).name}", "projects"),
        ]
        found = {}
        for service, path, kind in listings:
            version = "2.79" if kind == "servers" else None  # older versions do not show locks and tags
            rows = service.get(path, microversion=version, raise_exc=True).json()[kind]
            found[kind] = {row["id"]: _normalise(row) for row in rows}
        return found

    def save(self) -> None:
        fields = {name: value for name, value in asdict(self).items() if name != "city"}
        (self.city.folder / "estate.json").write_text(json.dumps(fields, indent=1))


def _normalise(value: Any) -> Any:
    """Drop time stamps and counters, and sort lists, whose order the APIs do not define."""
    if isinstance(value, dict):
        return {key: _normalise(item) for key, item in sorted(value.items()) if key not in VOLATILE_FIELDS}
    return sorted(map(_normalise, value), key=repr) if isinstance(value, list) else value


def load_estate(folder: Path) -> Estate:
    fields = json.loads((folder / "estate.json").read_text())
    guests = {name: Guest(**fields[name]) for name in ("registry", "archive") if fields[name]}
    return Estate(DeployedCity(folder, TOWN), **fields | guests)


def _connect_to_project(city: DeployedCity, project: str) -> Connection:
    return city.connect(SOURCE).connect_as(project_id=project)


def build_estate(
    city: DeployedCity,
    *,
    with_archive: bool = False,
    name: str = DEPARTMENT,
    route: AddRoute | None = None,
    data_gb: int = 1,
) -> Estate:
    """Create the estate in a new project `name` at the city's source site, and wait until its guests serve."""
    admin: Connection = city.connect(SOURCE)
    project = admin.identity.create_project(name=name, domain_id="default").id
    admin.identity.assign_project_role_to_user(project, admin.current_user_id, admin.identity.find_role("member"))
    admin.compute.create_flavor(name=FLAVOR, vcpus=1, ram=256, disk=1)
    cloud = _connect_to_project(city, project)
    group = cloud.network.create_security_group(name=GROUP)
    http = {"protocol": "tcp", "port_range_min": 80, "port_range_max": 80, "remote_ip_prefix": "0.0.0.0/0"}
    cloud.network.create_security_group_rule(security_group_id=group.id, direction="ingress", **http)
    network = build_network(admin, cloud, CIDR, route)
    # The lab boots the servers of an image only if it has the property govlab_boot.
    properties = {"hw_qemu_guest_agent": "yes", "hw_machine_type": "q35", "govlab_boot": "yes"}
    disk = ensure_guest_disk().read_bytes()
    image = cloud.image.create_image("ledger", data=disk, disk_format="raw", container_format="bare", **properties).id
    volumes = [create_volume(cloud, "registry-root", image_id=image), create_volume(cloud, "registry-data", data_gb)]
    registry = boot_guest(cloud, "registry", network, REGISTRY_ADDRESS, volumes)
    archive = boot_guest(cloud, "archive", network, ARCHIVE_ADDRESS, [], image) if with_archive else None
    for guest in filter(None, (registry, archive)):
        guest.wait_until_ready()
    estate = Estate(city, project, network, image, registry, archive)
    estate.save()
    return estate


def boot_guest(cloud: Connection, name: str, network: str, address: str, volumes: list[str], image: str = "") -> Guest:
    """Boot a server from the image, or else from the first of the volumes."""
    group, flavor = cloud.network.find_security_group(GROUP).id, cloud.compute.find_flavor(FLAVOR).id
    port = cloud.network.create_port(
        name=name, network_id=network, fixed_ips=[{"ip_address": address}], security_group_ids=[group]
    )
    source = {"image_id": image} if image else {"block_device_mapping": map_volumes(volumes)}
    server = cloud.compute.create_server(name=name, flavor_id=flavor, networks=[{"port": port.id}], **source)
    cloud.compute.wait_for_server(server, interval=1, wait=TIMEOUT_S)
    return Guest(server.id, address, port.id, volumes)


def build_network(admin: Connection, cloud: Connection, cidr: str, route: AddRoute | None = None) -> str:
    """Return the ID of a new network, behind a router without NAT."""
    network = cloud.network.create_network(name="legacy")
    subnet = cloud.network.create_subnet(name="legacy", network_id=network.id, ip_version=4, cidr=cidr)
    (external,) = admin.network.networks(is_router_external=True)
    gateway = {"network_id": external.id, "enable_snat": False}
    router = admin.network.create_router(name="legacy", project_id=network.project_id, external_gateway_info=gateway)
    cloud.network.add_interface_to_router(router, subnet=subnet.id)
    if route:
        route(cidr, router.external_gateway_info["external_fixed_ips"][0]["ip_address"])
    return str(network.id)


def create_volume(cloud: Connection, name: str, size_gb: int = 1, **source: str) -> str:
    """Create a volume, and return its ID once it is available."""
    volume = cloud.block_storage.create_volume(name=name, size=size_gb, **source)
    cloud.block_storage.wait_for_status(volume, "available", interval=0.5, wait=TIMEOUT_S)
    return str(volume.id)


def map_volumes(volumes: list[str]) -> list[dict[str, Any]]:
    """Return the block device mapping of a server that boots from the first of these volumes."""
    return [
        {"uuid": volume, "source_type": "volume", "destination_type": "volume", "boot_index": -1 if index else 0}
        for index, volume in enumerate(volumes)
    ]


@contextmanager
def open_town(folder: Path) -> Iterator[DeployedCity]:
    """Raise and deploy the lab in this folder, and take it down afterwards. Without services, it needs no bundle."""
    city = DeployedCity(folder, TOWN)
    city.copy_topology()
    tear_down_lab(city.cloud.name, city.layout)  # an earlier run may have been killed
    require_lab(city.cloud, city.layout)
    try:
        city.govcloud.run("lab", "up", city.path, limit=DEPLOY_SECONDS)
        city.govcloud.run("deploy", city.path, "--yes", limit=DEPLOY_SECONDS)
        for site in (SOURCE, TARGET):  # the account's own project holds the recovery points
            admin: Connection = city.connect(site)
            admin.set_volume_quotas(admin.current_project_id, volumes=100, snapshots=1000, gigabytes=4000)
        yield city
    finally:
        tear_down_lab(city.cloud.name, city.layout)


@contextmanager
def open_estate(*, with_archive: bool = False, data_gb: int = 1) -> Iterator[Estate]:
    """Raise the lab and build the estate, which the topology does not mention yet.

    If GOVCLOUD_TEST_ESTATE names the folder of a running one, that is used and left running.
    """
    if folder := os.environ.get(FOLDER_VARIABLE):
        yield load_estate(Path(folder))
        return
    with tempfile.TemporaryDirectory(prefix="govcloud-estate-", dir="/var/tmp") as name, open_town(Path(name)) as city:
        yield build_estate(city, with_archive=with_archive, data_gb=data_gb)
