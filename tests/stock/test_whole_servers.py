"""Both disk readers of `govcloud protect`, a test boot and a move, on unmodified Nova, Cinder, libvirt and Ceph."""

from collections.abc import Iterator
from typing import Any
from uuid import uuid4

import pytest

from govcloud.polling import wait_until
from tests.lab.whole_servers.estate import CIDR, DEPARTMENT, SOURCE, TIMEOUT_S, Connection, Estate
from tests.stock.two_sites import MARKS, add_route, choose_reader, move, open_stock_estate, run

pytestmark = MARKS

REGISTRY = f"{DEPARTMENT}-registry"
SELECTED = ("--application", REGISTRY)
CHANGED_AT_MOST = 4 << 20


@pytest.fixture(scope="module")
def estate(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Estate]:
    with open_stock_estate(tmp_path_factory.mktemp("estate")) as built:
        yield built


def make_point(estate: Estate) -> list[dict[str, Any]]:
    """Write a record to both disks, copy them, and return the disks of the new point."""
    estate.registry.append(uuid4().hex)
    point = run(estate, "protect run", *SELECTED).document["servers"][estate.registry.id]["point"]
    return list(point["disks"])


def count_source_snapshots(estate: Estate) -> int:
    admin: Connection = estate.city.connect(SOURCE)
    return sum(one.volume_id in estate.registry.volumes for one in admin.block_storage.snapshots())


@pytest.mark.parametrize("reader", ["rbd", "scan"])
def test_reader_sends_only_changes_and_its_point_equals_the_source(estate: Estate, reader: str) -> None:
    before = estate.describe_resources()
    choose_reader(estate, reader)
    make_point(estate)

    disks = make_point(estate)

    # Only a scan gives a digest, so this shows that `rbd` did not fall back to one.
    assert [bool(disk["digest"]) for disk in disks] == [reader == "scan"] * 2
    assert all(0 < disk["changed_bytes"] < CHANGED_AT_MOST for disk in disks), disks
    run(estate, "protect verify", *SELECTED)
    assert wait_until(lambda: count_source_snapshots(estate) == (2 if reader == "rbd" else 0), TIMEOUT_S, 1)
    assert estate.describe_resources() == before


def test_point_boots_in_isolation(estate: Estate) -> None:
    choose_reader(estate, "rbd")
    make_point(estate)
    ledger = estate.registry.read_ledger()

    (report,) = run(estate, "protect test", *SELECTED).document["tests"]

    assert (report["verdict"], report["isolation"], report["resources"]) == ("pass", "pass", "removed")
    assert estate.registry.read_ledger() == ledger


@pytest.mark.last
def test_planned_move_and_failback_lose_nothing(estate: Estate) -> None:
    guest, cloud = estate.registry, estate.connect()
    choose_reader(estate, "rbd")
    make_point(estate)
    guest.append("at-the-source")
    ledger = guest.read_ledger()

    move(estate, REGISTRY)
    guest.wait_until_ready()
    assert (guest.read_ledger(), cloud.compute.get_server(guest.id).status) == (ledger, "SHUTOFF")

    guest.append("at-the-target")
    run(estate, "protect failback", REGISTRY, "--yes")
    (interface,) = cloud.network.ports(network_id=estate.network, device_owner="network:router_interface")
    (hop,) = cloud.network.get_router(interface.device_id).external_gateway_info["external_fixed_ips"]
    add_route(CIDR, hop["ip_address"])
    guest.wait_until_ready()
    assert guest.read_ledger() == [*ledger, "at-the-target"]
