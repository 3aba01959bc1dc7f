"""The stock site as both the source and the target of `govcloud protect`, with the lab's estate at the source.

GOVCLOUD_TEST_ESTATE may name a folder in which the estate is kept between runs. The site is then left running.
"""

import os
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from pathlib import Path
from typing import Any

import pytest
import yaml

from lab.commands import run_command
from lab.namespaces import in_namespace
from lab.passwords import write_private
from lab.stock import guest, site
from lab.stock.layout import API_ADDRESS, CLOUD_NAME, OPERATOR_NETNS, SECOND_API_ADDRESS, StockPaths, find_stock_paths
from tests.lab import census
from tests.lab.command import CommandResult
from tests.lab.serve.deployed_city import DeployedCity
from tests.lab.whole_servers.estate import (
    FOLDER_VARIABLE,
    SOURCE,
    TARGET,
    Connection,
    Estate,
    build_estate,
    load_estate,
)
from tests.lab.whole_servers.guest_disk import ensure_guest_disk
from tests.operations.protection.ceph_cluster import unpack_ceph, write_wrapper
from tests.stock.conftest import STOCK

MARKS = [*STOCK, pytest.mark.filterwarnings("ignore::openstack.warnings.RemovedInSDK60Warning")]
TOPOLOGY = Path(__file__).with_name("two_sites.yaml")
LIMIT_S = 3000.0
"""An emulated mover takes minutes to boot, and as many to read a few gigabytes."""


def add_route(cidr: str, hop: str) -> None:
    """Route a subnet from the operator's network, as the network team does."""
    run_command("ip", "-n", OPERATOR_NETNS, "route", "replace", cidr, "via", hop)


def run(estate: Estate, command: str, *options: str) -> CommandResult:
    """Run a govcloud command on the estate's topology, with --json, and print how long it took."""
    ended = estate.city.govcloud.run(*command.split(), estate.city.path, *options, "--json", limit=LIMIT_S)
    print(f"{command} {' '.join(options)}: {ended.seconds:.0f} s")
    return ended


def move(estate: Estate, application: str) -> dict[str, Any]:
    """Move an application to the target, and change the routes as the command says. Return its record of the run."""
    ended = run(estate, "recover", "--application", application, "--to", TARGET, "--yes")
    record: dict[str, Any] = ended.document["whole_servers"]["run"]
    for route in record["routes"]:
        add_route(route["cidr"], route["via"][0])
    return record


def choose_reader(estate: Estate, reader: str) -> None:
    with estate.city.edit() as data:
        data["sites"][SOURCE].pop("ceph", None)
        if reader == "rbd":
            data["sites"][SOURCE]["ceph"] = {"config": str(find_stock_paths().ceph_config)}


def prepare_sites(city: DeployedCity, paths: StockPaths, mover_image: Path) -> None:
    """Create each site's project and clouds.yaml entry, and what movers are made of."""
    entry = yaml.safe_load(paths.clouds_yaml.read_text())["clouds"][CLOUD_NAME]
    admin: Connection = census.connect(CLOUD_NAME, paths.clouds_yaml)
    entries = {}
    for name, address in ((SOURCE, API_ADDRESS), (TARGET, SECOND_API_ADDRESS)):
        project = admin.identity.create_project(name=name, domain_id="default")
        admin.identity.assign_project_role_to_user(project, admin.current_user_id, admin.identity.find_role("admin"))
        admin.set_volume_quotas(project.id, volumes=100, snapshots=1000, gigabytes=4000)
        auth = entry["auth"] | {"auth_url": f"http://{address}:5000/v3", "project_name": name}
        entries[city.cloud.sites[name].openstack] = entry | {"auth": auth}
    write_private(city.folder / "clouds.yaml", yaml.safe_dump({"clouds": entries}))
    network = admin.network.create_network(name="transfer", is_shared=True)
    subnet = admin.network.create_subnet(network_id=network.id, ip_version=4, cidr="10.208.0.0/24")
    gateway = {"network_id": admin.network.find_network("public").id}
    router = admin.network.create_router(name="transfer", external_gateway_info=gateway)
    admin.network.add_interface_to_router(router, subnet=subnet.id)
    admin.compute.create_flavor(name="mover", vcpus=1, ram=1024, disk=3)
    formats = {"disk_format": "qcow2", "container_format": "bare"}
    admin.image.create_image("mover", data=mover_image.read_bytes(), visibility="public", **formats)


@contextmanager
def open_stock_estate(folder: Path) -> Iterator[Estate]:
    """Yield the estate, whose guest is a protected application. The site is taken down afterwards, to empty it."""
    if os.geteuid():
        pytest.skip("the stock site needs root")
    paths, kept = find_stock_paths(), os.environ.get(FOLDER_VARIABLE)
    city = DeployedCity(Path(kept or folder), TOPOLOGY)
    with ExitStack() as stack:
        if not kept:
            stack.callback(site.stop_site, paths)
        site.start_site(paths, print)
        # These download packages, which the operator's network cannot reach.
        mover_image, rbd, _ = guest.ensure_guest_image(paths), unpack_ceph() / "usr/bin/rbd", ensure_guest_disk()
        stack.enter_context(in_namespace(OPERATOR_NETNS))
        if not (city.folder / "estate.json").exists():
            city.copy_topology()
            prepare_sites(city, paths, mover_image)
            # The department's stack at the target creates a project with the department's name, in the same Keystone.
            built = build_estate(city, name="legacy", route=add_route)
            with city.edit() as data:
                built.add_to_topology(data)
        estate = load_estate(city.folder)
        write_wrapper(city.folder / "bin", rbd, paths.ceph_config)
        estate.city.govcloud.environ["PATH"] = f"{city.folder / 'bin'}:{os.environ['PATH']}"
        run(estate, "deploy", "--site", TARGET, "--yes")
        yield estate
