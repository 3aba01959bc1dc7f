"""Starting, disconnecting, healing, repairing and tearing down a lab of three real OpenStack sites."""

import os
import signal
import socket
import subprocess
import time
from collections.abc import Sequence
from ipaddress import IPv4Network
from pathlib import Path

import openstack
import pytest

from govcloud.errors import GateRefused
from lab import cut, namespaces
from lab.check import check_prerequisites
from lab.down import tear_down_lab
from lab.layout import RUN_DIR, LabLayout
from lab.openstack.probe import send_warm_up_requests
from lab.passwords import ensure_passwords
from lab.processes import lock_holder
from lab.services import SERVICES, OpenStackService
from lab.site import LabSite
from lab.status import read_lab_status
from lab.up import start_lab
from tests.lab import census
from tests.lab.conftest import TestCity
from topology.model import Zone

pytestmark = [
    pytest.mark.lab,
    pytest.mark.lab_internals,
    # openstacksdk warns of what openstacksdk itself still does.
    pytest.mark.filterwarnings("ignore::openstack.warnings.RemovedInSDK50Warning"),
    pytest.mark.filterwarnings("ignore::openstack.warnings.RemovedInSDK60Warning"),
]

NEUTRON = next(service for service in SERVICES if service.name == "neutron")


def quiet(*_: object) -> None:
    """Listen to nothing."""


def connect(city: TestCity, site: str) -> openstack.connection.Connection:
    """Return an administrator's connection through the lab's clouds.yaml."""
    return census.connect(f"testcity-{site}", city.clouds_yaml)


def site_of(city: TestCity, name: str) -> LabSite:
    """Return one placed site of the lab."""
    return next(site for site in city.raised.sites if site.name == name)


def reachable(site: LabSite, service: OpenStackService) -> bool:
    """Tell whether the operator's seat reaches the service."""
    try:
        socket.create_connection((site.address, service.port), 1).close()
    except OSError:
        return False
    return True


def holders(sites: Sequence[LabSite]) -> set[int | None]:
    """Return the processes of all services."""
    return {lock_holder(site.lock(service)) for site in sites for service in SERVICES}


def traces(place: LabLayout) -> list[str]:
    """Return everything on the machine that carries the lab's name, found with the system's own means."""
    words = (f"gc.{place.cloud}.", str(place.root), str(place.run))
    found = [line for line in Path("/proc/self/mounts").read_text().splitlines() if any(w in line for w in words)]
    found += [path.name for path in Path("/run/netns").glob("*") if path.name.startswith(words[0])]
    links = subprocess.run(["ip", "-d", "link"], capture_output=True, text=True, check=True, timeout=10).stdout
    found += [line for line in links.splitlines() if words[0] in line]
    for process in Path("/proc").glob("[0-9]*"):
        if process.name != str(os.getpid()):
            try:
                line = (process / "cmdline").read_bytes().decode(errors="replace")
            except OSError:
                continue
            found += [line for word in words if word in line]
    return found + [str(folder) for folder in (place.root, place.run) if folder.exists()]


def test_second_up_changes_nothing(testcity: TestCity) -> None:
    """A second `lab up` restarts no process and takes less than three seconds."""
    before, began = holders(testcity.raised.sites), time.monotonic()
    again = start_lab(testcity.cloud, testcity.place, quiet)

    assert not again.changed
    assert holders(testcity.raised.sites) == before
    assert None not in before
    assert time.monotonic() - began < 3


def test_every_service_answers_through_clouds_yaml(testcity: TestCity) -> None:
    """Identity, image, network, compute and volume services answer at every site, in the site's own region."""
    for name in testcity.cloud.sites:
        cloud = connect(testcity, name)

        assert cloud.current_project.name == "admin"
        assert [region["id"] for region in cloud.identity.get("/regions").json()["regions"]] == [name]
        assert list(cloud.image.images()) == []
        assert len(list(cloud.compute.hypervisors())) == 4
        assert [pool.name for pool in cloud.block_storage.backend_pools()] == [f"{name}@govlab#govlab"]
        assert list(cloud.network.networks()) == []
        cloud.close()


def test_placement_inventory_equals_the_declared_capacity(testcity: TestCity) -> None:
    """The totals over all compute hosts equal the topology's capacity, without overcommit."""
    for name, site in testcity.cloud.sites.items():
        cloud = connect(testcity, name)
        rows = [
            row
            for p in cloud.placement.resource_providers()
            for row in cloud.placement.resource_provider_inventories(p)
        ]
        sums = {
            kind: sum(row.total for row in rows if row.resource_class == kind)
            for kind in ("VCPU", "MEMORY_MB", "DISK_GB")
        }
        cloud.close()

        capacity = site.capacity
        assert sums == {"VCPU": capacity.vcpus, "MEMORY_MB": capacity.ram_gb * 1024, "DISK_GB": capacity.disk_tb * 1024}
        assert {(row.allocation_ratio, row.reserved) for row in rows} == {(1.0, 0)}


def test_server_group_anti_affinity_holds_and_survives_a_restart(testcity: TestCity) -> None:
    """Three members are placed on three hosts and are still ACTIVE after Nova is killed and restarted."""
    cloud = connect(testcity, "east")
    image = cloud.image.create_image(name="tiny", disk_format="raw", container_format="bare", data=b"x")
    flavor = cloud.compute.create_flavor(name="tiny", vcpus=1, ram=64, disk=1)
    net = cloud.network.create_network(name="tiny")
    cloud.network.create_subnet(network_id=net.id, ip_version=4, cidr="10.64.0.0/24")
    group = cloud.compute.create_server_group(name="apart", policy="anti-affinity")
    common = {"image_id": image.id, "flavor_id": flavor.id, "networks": [{"uuid": net.id}]}
    hints = {"group": group.id}
    servers = [cloud.compute.create_server(name=f"s{n}", scheduler_hints=hints, **common) for n in range(3)]
    active = [cloud.compute.wait_for_server(server, interval=1, wait=120) for server in servers]

    assert len({server.compute_host for server in active}) == 3

    nova = next(service for service in SERVICES if service.name == "nova")
    os.kill(lock_holder(site_of(testcity, "east").lock(nova)) or 0, signal.SIGKILL)
    assert start_lab(testcity.cloud, testcity.place, quiet).changed
    again = connect(testcity, "east")

    assert [server.status for server in again.compute.servers()] == ["ACTIVE"] * 3
    for server in servers:
        again.compute.delete_server(server)
    for server in servers:
        again.compute.wait_for_delete(server, interval=1, wait=60)
    again.network.delete_network(net)
    again.image.delete_image(image.id)
    again.close()
    cloud.close()


def test_site_cut_blocks_every_api_until_healed(testcity: TestCity) -> None:
    """The site's APIs are unreachable from outside but work inside, and other sites are unaffected."""
    west, east = site_of(testcity, "west"), site_of(testcity, "east")
    password = ensure_passwords(testcity.place.root).admin
    away = cut.NetworkTargets(sites=("west",))
    assert cut.cut_targets(testcity.cloud, testcity.place, away) == cut.cut_targets(
        testcity.cloud, testcity.place, away
    )
    try:
        assert not any(reachable(west, service) for service in SERVICES)
        assert all(reachable(east, service) for service in SERVICES)
        assert {row.site: row.state for row in read_lab_status(testcity.cloud, testcity.place)}["west"] == "cut"
        namespaces.call_in_namespace(west.namespace, lambda: send_warm_up_requests(west, password))
        assert not start_lab(testcity.cloud, testcity.place, quiet).changed
    finally:
        assert (
            cut.heal_targets(testcity.cloud, testcity.place, away)
            == cut.heal_targets(testcity.cloud, testcity.place, away)
            == ()
        )

    assert all(reachable(west, service) for service in SERVICES)


def test_up_after_kill_restarts_only_dead_processes(testcity: TestCity) -> None:
    """After a database and a service are killed, `lab up` restarts only those two."""
    far = site_of(testcity, "far")
    database = far.data / "ibdata1"
    before = holders(testcity.raised.sites)
    killed = lock_holder(far.lock(NEUTRON)), lock_holder(database)
    for pid in killed:
        os.kill(pid or 0, signal.SIGKILL)
    assert start_lab(testcity.cloud, testcity.place, quiet).changed

    assert before - holders(testcity.raised.sites) == {killed[0]}
    assert lock_holder(database) not in {None, killed[1]}
    assert read_lab_status(testcity.cloud, testcity.place)[2].state == "up"


def test_concurrent_up_is_refused(testcity: TestCity) -> None:
    """The error names the pid that holds the lab's lock."""
    code = "import fcntl,sys,time; f=open(sys.argv[1],'a'); fcntl.lockf(f, 2); print(1, flush=True); time.sleep(30)"
    command = ["/usr/bin/python3", "-c", code, str(testcity.place.run / "up.lock")]
    with subprocess.Popen(command, stdout=subprocess.PIPE) as other:
        assert other.stdout
        other.stdout.readline()
        with pytest.raises(GateRefused, match=f"pid {other.pid}"):
            start_lab(testcity.cloud, testcity.place, quiet)
        other.kill()


def test_check_leaves_nothing_behind(testcity: TestCity) -> None:
    """The prerequisite check removes what it creates, and every result has text in both languages."""

    def machine() -> tuple[set[Path], str]:
        return set(Path("/run/netns").iterdir()), Path("/proc/self/mounts").read_text()

    before = machine()
    rows = check_prerequisites(testcity.cloud, testcity.place)

    assert all(row.what.en and row.what.zh and row.fix.en and row.fix.zh for row in rows)
    assert len(rows) >= 12
    assert machine() == before


def test_check_removes_what_a_killed_check_left(testcity: TestCity) -> None:
    """A namespace named after a dead process is removed; one named after a live process is kept."""
    dead, living = "gc-check-4194305", f"gc-check-{os.getppid()}"
    for name in (dead, living):
        subprocess.run(["ip", "netns", "add", name], check=True, timeout=10)
    try:
        check_prerequisites(testcity.cloud, testcity.place)
        left = {path.name for path in Path("/run/netns").iterdir()}
    finally:
        subprocess.run(["ip", "netns", "delete", living], check=True, timeout=10)

    assert dead not in left
    assert living in left


def test_down_after_kill_of_everything_leaves_nothing(testcity: TestCity, tmp_path: Path) -> None:
    """No process, namespace, link, mount or file remains, and other labs keep running."""
    zones = {"core": Zone(cidr=IPv4Network("10.81.0.0/16"))}
    sites = {"far": testcity.cloud.sites["far"]}
    town = testcity.cloud.model_copy(update={"cloud": "testtown", "sites": sites, "links": (), "zones": zones})
    place = LabLayout(
        "testtown", tmp_path / "lab", testcity.place.cache, RUN_DIR / "testtown", tmp_path / "clouds.yaml"
    )
    others = holders(testcity.raised.sites)
    try:
        raised = start_lab(town, place, quiet)
        assert len(traces(place)) > len(SERVICES)  # the search finds a running lab
        for pid in holders(raised.sites):
            os.kill(pid or 0, signal.SIGKILL)
    finally:
        tear_down_lab("testtown", place)

    assert traces(place) == []
    assert not place.clouds_yaml.exists()
    assert holders(testcity.raised.sites) == others
