"""Disk faults and one-way packet loss have the stated effect on a deployed host, and the cloud recovers."""

from collections.abc import Iterator
from pathlib import Path

import pytest

from govcloud.errors import OutsideFailed
from tests.lab.serve.deployed_city import DeployedCity
from tests.lab.serve.production import allow_drills, build_production_command
from tests.lab.test_drills import run_drill
from tests.soak.city import LabCity
from tests.soak.cluster import read_last_handover, reset_handover_limit, wait_for

pytestmark = [pytest.mark.lab, pytest.mark.city, pytest.mark.timeout(1800)]

FOLDERS = {
    "records-away-1": "/var/lib/postgresql",
    "files-away-1": "/var/lib/pgbackrest",
    "quorum-away-1": "/var/lib/etcd",
}
SEND_PING = (
    "import socket, sys; socket.socket(type=socket.SOCK_RAW, proto=1)"
    ".sendto(bytes.fromhex('0d00f2ff') + bytes(16), (sys.argv[1], 0))"
)
"""An ICMP timestamp request, which nothing else in the cloud sends."""


@pytest.fixture
def city(small_city: DeployedCity, tmp_path: Path) -> Iterator[LabCity]:
    made = LabCity(small_city.path, small_city.govcloud.environ, tmp_path)
    yield made
    for fault in made.injector.in_force():
        made.injector.heal(*fault)
    small_city.wait_until_healthy()


def write_file(city: LabCity, host: str) -> None:
    city.run_on(host, "sh", "-c", 'echo row > "$0" && rm "$0"', f"{FOLDERS[host]}/fault-test", timeout_s=2)


@pytest.mark.parametrize(("fault", "error"), [("disk-stall", "timed out"), ("disk-fail", "Input/output error")])
def test_disk_fault_stops_writes_until_the_host_boots_again(city: LabCity, fault: str, error: str) -> None:
    """The etcd member has no volume, so its root disk is hit. A stalled host can still be powered off."""
    for host in FOLDERS:
        write_file(city, host)
        city.injector.inject(fault, "host", host)
        with pytest.raises(OutsideFailed, match=error):
            write_file(city, host)
        if fault == "disk-stall":
            city.injector.inject("power", "host", host)
            city.injector.heal("power", "host", host)
        city.injector.heal(fault, "host", host)
        wait_for(lambda name=host: write_file(city, name), 60)


@pytest.mark.parametrize("environment", ["lab", "production"])
def test_stall_drill_passes_by_a_handover(small_city: DeployedCity, city: LabCity, environment: str) -> None:
    """Both injectors stall the volume for long enough, and the drill's lock does not hold the stall watch back."""
    reset_handover_limit(city)
    before = read_last_handover(city)
    command = build_production_command(small_city) if environment == "production" else small_city.govcloud

    with allow_drills(small_city):
        drill = run_drill(small_city, "disk-stall", command=command)

    assert (drill["environment"], drill["rows"]["lost"]) == (environment, 0)
    assert read_last_handover(city) > before


def does_packet_arrive(city: LabCity, sender: str, receiver: str) -> bool:
    def count() -> str:
        rows = city.run_on(receiver, "grep", "^Icmp:", "/proc/net/snmp").splitlines()
        return dict(zip(*map(str.split, rows), strict=True))["InTimestamps"]

    before = count()
    city.run_on(sender, "sh", "-c", 'python3 -c "$0" "$1" && sleep 0.3', SEND_PING, city.find_host(receiver).address)
    return count() != before


def test_one_way_loss_leaves_the_other_direction(city: LabCity) -> None:
    """Both for a neighbour on the same network and for a host at another site."""
    host = "quorum-away-1"
    for fault, expected in (("drop-inbound", (False, True)), ("drop-outbound", (True, False))):
        city.injector.inject(fault, "host", host)
        for peer in ("records-away-1", "quorum-north-1"):
            assert (does_packet_arrive(city, peer, host), does_packet_arrive(city, host, peer)) == expected
        city.injector.heal(fault, "host", host)
