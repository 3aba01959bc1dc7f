"""What the lab offers for whole servers: booting from volumes, snapshots, images and quiescing.

GOVCLOUD_TEST_ESTATE may name the folder of a running estate.
"""

import itertools
import threading
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, contextmanager
from pathlib import Path

import pytest

from govcloud.polling import wait_until
from lab.commands import run_command
from lab.hosts.lookup import find_machine
from lab.up import load_sites
from tests.lab.whole_servers.estate import (
    CIDR,
    LAB_MARKS,
    SOURCE,
    TIMEOUT_S,
    Connection,
    Estate,
    Guest,
    create_volume,
    map_volumes,
    open_estate,
)

pytestmark = [*LAB_MARKS, pytest.mark.extended, pytest.mark.timeout(1800)]


@pytest.fixture(scope="module")
def estate() -> Iterator[Estate]:
    with open_estate(with_archive=True) as built:
        yield built


@pytest.fixture(scope="module")
def cloud(estate: Estate) -> Connection:
    return estate.connect()


@pytest.fixture(scope="module")
def guest(estate: Estate, cloud: Connection) -> Iterator[Guest]:
    """Another guest like the estate's registry, which these tests may stop and freeze."""
    volumes = [create_volume(cloud, "copy", image_id=estate.image), create_volume(cloud, "copy")]
    with boot_copy(cloud, volumes, **describe_routed_port(estate, cloud)) as booted:
        booted.wait_until_ready()
        yield booted
    for volume in volumes:
        cloud.delete_volume(volume)


@pytest.fixture
def cleanup() -> Iterator[ExitStack]:
    with ExitStack() as stack:
        yield stack


def wait_for_server(cloud: Connection, server: str, status: str) -> None:
    def is_settled() -> bool:
        found = cloud.compute.get_server(server)
        assert found.status != "ERROR", found.fault
        return (found.status, found.task_state) == (status, None)

    assert wait_until(is_settled, TIMEOUT_S, 0.5)


def read_console(cloud: Connection, server: str) -> str:
    return str(cloud.compute.get_server_console_output(server)["output"])


def snapshot_volume(cloud: Connection, volume: str) -> str:
    return str(cloud.block_storage.create_snapshot(volume_id=volume, is_forced=True).id)


def restore_snapshot(cloud: Connection, cleanup: ExitStack, snapshot: str) -> str:
    cleanup.callback(cloud.delete_volume_snapshot, snapshot, wait=True)
    cloud.block_storage.wait_for_status(cloud.block_storage.get_snapshot(snapshot), "available", interval=0.2)
    volume = create_volume(cloud, "copy", snapshot_id=snapshot)
    cleanup.callback(cloud.delete_volume, volume)
    return volume


@contextmanager
def boot_copy(cloud: Connection, volumes: list[str], **port_fields: object) -> Iterator[Guest]:
    port = cloud.network.create_port(**port_fields)
    server = cloud.compute.create_server(
        name="copy",
        flavor_id=cloud.compute.find_flavor("legacy.small").id,
        networks=[{"port": port.id}],
        block_device_mapping=map_volumes(volumes),
    )
    try:
        wait_for_server(cloud, server.id, "ACTIVE")
        assert wait_until(lambda: "guest: started" in read_console(cloud, server.id), TIMEOUT_S, 1.0)
        yield Guest(server.id, port.fixed_ips[0]["ip_address"], port.id, volumes)
    finally:
        cloud.compute.delete_server(server)
        cloud.compute.wait_for_delete(server, interval=0.5)
        cloud.network.delete_port(port)


def describe_routed_port(estate: Estate, cloud: Connection) -> dict[str, object]:
    groups = cloud.network.get_port(estate.registry.port).security_group_ids
    return {"network_id": estate.network, "security_group_ids": groups}


@contextmanager
def keep_writing(guest: Guest) -> Iterator[None]:
    done = threading.Event()

    def write() -> None:
        for _ in itertools.takewhile(lambda _: not done.is_set(), range(1000)):
            guest.append("load")

    with ThreadPoolExecutor(1) as pool:
        writer = pool.submit(write)
        try:
            yield
        finally:
            done.set()
        writer.result()


def test_guest_keeps_its_ledger_over_a_power_cycle(estate: Estate, cloud: Connection, guest: Guest) -> None:
    """While it is off, its port is detached and attached again, as by a fence and a failback."""
    before = estate.describe_resources()
    guest.append("before-the-stop")
    ledger, stops = guest.read_ledger(), read_console(cloud, guest.id).count("shut down cleanly")
    assert estate.describe_resources() == before

    cloud.compute.stop_server(guest.id)
    wait_for_server(cloud, guest.id, "SHUTOFF")
    assert read_console(cloud, guest.id).count("shut down cleanly") == stops + 1
    assert estate.describe_resources() != before
    cloud.compute.delete_server_interface(guest.port, guest.id)
    assert wait_until(lambda: not cloud.network.get_port(guest.port).device_id, TIMEOUT_S, 0.5)
    cloud.compute.create_server_interface(guest.id, port_id=guest.port)
    cloud.compute.start_server(guest.id)
    guest.wait_until_ready()

    assert guest.read_ledger() == ledger
    assert ledger[-1] == "before-the-stop"


def test_paused_guest_survives_its_sites_power_loss(estate: Estate, cloud: Connection, guest: Guest) -> None:
    city = estate.city
    guest.append("before-the-power-loss")
    cloud.compute.pause_server(guest.id)
    wait_for_server(cloud, guest.id, "PAUSED")

    city.govcloud.run("lab", "power", "off", city.path, "--site", SOURCE)
    city.govcloud.run("lab", "power", "on", city.path, "--site", SOURCE)
    for one in filter(None, (guest, estate.registry, estate.archive)):
        cloud.compute.reboot_server(one.id, "HARD")
        one.wait_until_ready()

    assert guest.read_ledger()[-1] == "before-the-power-loss"


def test_quiesced_snapshots_of_a_writing_guest_agree(
    estate: Estate, cloud: Connection, guest: Guest, cleanup: ExitStack
) -> None:
    number = guest.append("before-the-snapshots")
    with keep_writing(guest):
        image = cloud.compute.create_server_image(guest.id, "quiesced")
    cleanup.callback(cloud.image.delete_image, image)
    made = {one.volume_id: one.id for one in cloud.block_storage.snapshots(name="snapshot for quiesced")}
    volumes = [restore_snapshot(cloud, cleanup, made[volume]) for volume in guest.volumes]

    assert cloud.block_storage.get_volume(volumes[0]).volume_image_metadata["hw_machine_type"] == "q35"
    (file,) = estate.city.layout.root.glob(f"**/volumes/{volumes[0]}")
    assert file.stat().st_blocks * 512 < file.stat().st_size / 10
    with boot_copy(cloud, volumes, **describe_routed_port(estate, cloud)) as copy:
        copy.wait_until_ready()
        assert copy.read_ledger()[number - 1] == "before-the-snapshots"


def test_snapshots_of_different_moments_are_not_ready(
    estate: Estate, cloud: Connection, guest: Guest, cleanup: ExitStack
) -> None:
    """The control for every test that relies on the guest's readiness."""
    data = restore_snapshot(cloud, cleanup, snapshot_volume(cloud, guest.volumes[1]))
    guest.append("between-the-snapshots")
    root = restore_snapshot(cloud, cleanup, snapshot_volume(cloud, guest.volumes[0]))

    with boot_copy(cloud, [root, data], **describe_routed_port(estate, cloud)) as copy:
        assert copy.request("GET", "ready")[0] == 503


@pytest.mark.parametrize("has_dhcp", [True, False])
def test_copy_on_an_unrouted_subnet_leaves_its_source_reachable(
    estate: Estate, cloud: Connection, guest: Guest, cleanup: ExitStack, *, has_dhcp: bool
) -> None:
    network = cloud.network.create_network(name="unrouted")
    cleanup.callback(cloud.network.delete_network, network)
    cloud.network.create_subnet(network_id=network.id, ip_version=4, cidr=CIDR, gateway_ip=None, enable_dhcp=has_dhcp)
    cloud.compute.pause_server(guest.id)
    wait_for_server(cloud, guest.id, "PAUSED")
    volumes = [restore_snapshot(cloud, cleanup, snapshot_volume(cloud, volume)) for volume in guest.volumes]
    assert find_machine(load_sites(estate.city.cloud, estate.city.layout), guest.id).is_paused()
    cloud.compute.unpause_server(guest.id)
    wait_for_server(cloud, guest.id, "ACTIVE")
    guest.append("after-the-snapshots")
    same = {"mac_address": cloud.network.get_port(guest.port).mac_address, "fixed_ips": [{"ip_address": guest.address}]}

    with boot_copy(cloud, volumes, network_id=network.id, **same) as copy:
        assert (f"guest: address {guest.address}/24, router none" in read_console(cloud, copy.id)) is has_dhcp
        assert guest.read_ledger()[-1] == "after-the-snapshots"


def test_image_of_a_paused_guest_has_its_ledger(estate: Estate, cloud: Connection, cleanup: ExitStack) -> None:
    guest = estate.archive
    assert guest
    guest.append("before-the-image")
    cloud.compute.pause_server(guest.id)
    wait_for_server(cloud, guest.id, "PAUSED")
    image = cloud.compute.create_server_image(guest.id, "archive")
    cleanup.callback(cloud.image.delete_image, image)
    wait_for_server(cloud, guest.id, "PAUSED")
    cloud.compute.unpause_server(guest.id)
    volume = create_volume(cloud, "copy", image_id=image.id)
    cleanup.callback(cloud.delete_volume, volume)

    with boot_copy(cloud, [volume], **describe_routed_port(estate, cloud)) as copy:
        copy.wait_until_ready()
        assert copy.read_ledger() == guest.read_ledger()


def test_container_takes_volumes_repeatedly_but_gives_no_image(
    estate: Estate, cloud: Connection, cleanup: ExitStack
) -> None:
    city, volume = estate.city, create_volume(cloud, "passing")
    cleanup.callback(cloud.delete_volume, volume)
    server = cloud.compute.create_server(
        name="container",
        image_id=cloud.image.find_image("debian-12").id,
        flavor_id=cloud.compute.find_flavor("oldtown-1c-1g-10d").id,
        networks=[{"uuid": estate.network}],
        metadata={"govcloud_service": "mover"},
    )
    cleanup.callback(cloud.delete_server, server.id, wait=True)
    wait_for_server(cloud, server.id, "ACTIVE")
    init = find_machine(load_sites(city.cloud, city.layout), server.id).container_pid()
    device = Path(f"/proc/{init}/root/dev/disk/by-id/virtio-{volume[:20]}")
    storage = cloud.block_storage

    for number in range(3):
        cloud.compute.create_volume_attachment(server, volume=volume)
        storage.wait_for_status(storage.get_volume(volume), "in-use", interval=0.2)
        with device.open("r+b") as disk:
            assert disk.read(1) == bytes([number])
            disk.seek(0)
            disk.write(bytes([number + 1]))
        cloud.compute.delete_volume_attachment(server, volume)
        storage.wait_for_status(storage.get_volume(volume), "available", interval=0.2)
        assert not device.is_symlink()
        assert volume not in run_command("losetup", "--list")

    cloud.compute.post(f"/servers/{server.id}/action", json={"createImage": {"name": "refused"}}, raise_exc=True)
    wait_for_server(cloud, server.id, "ACTIVE")
    assert wait_until(lambda: not cloud.image.find_image("refused"), 30, 0.5)
