"""Faults that are injected through SSH and Nova take effect, and end by themselves when the controller is killed.

The lab's own access to its hosts is used only to observe them, and to cause the real failures.
"""

import json
import os
import subprocess
import sys
import time
from collections.abc import Iterator
from contextlib import contextmanager
from ipaddress import IPv4Network
from pathlib import Path

import pytest

from dr_drills.failover.actions.servers import START_SCRIPT, STOP_SCRIPT
from dr_drills.faults.active_fault import ActiveFault
from dr_drills.faults.injector import HostFaultInjector, build_host_fault_injector
from dr_drills.faults.leases import LEASE_S
from govcloud.errors import GateRefused
from govcloud.polling import wait_until
from inventories.fences import fence_table_name, render_fence_rules
from lab.injector import LabInjector
from tests.inventories.recorded import open_inventory
from tests.lab.serve.background_clients import BackgroundClients
from tests.lab.serve.deployed_city import THIRD_PARTY_APPLICATION, DeployedCity
from tests.lab.single_site import LAB
from tests.lab.test_production_drills import move_primary_north

pytestmark = [*LAB, pytest.mark.city, pytest.mark.timeout(900)]

EXPIRY_LIMIT_S = 30.0
DATABASE, DR_DATABASE, DNS = "records-north-1", "records-away-1", "entrance-away-1"
APPLICATION = f"{THIRD_PARTY_APPLICATION}-away-1"
TRACES_SCRIPT = """
nft list tables | grep -o 'govcloud_fault_.*'
ls /run/govcloud-faults 2> /dev/null
systemctl list-units --plain --no-legend 'govcloud-fault-*' | cut -d' ' -f1
ps -eo stat=,comm= | awk '/^T/ { print "suspended:" $2 }'
"""
FAULTS = {
    "site-cut": (["cut/site/north"], DATABASE, "patroni", "govcloud_fault_"),
    "pair-cut": (["cut/link/north-south-one", "cut/link/north-south-two"], DATABASE, "patroni", "govcloud_fault_"),
    "host-cut": ([f"cut/host/{DATABASE}"], DATABASE, "patroni", "govcloud_fault_"),
    "host-power": ([f"power/host/{DATABASE}"], DATABASE, "patroni", "stopped:patroni"),
    "site-power": (["power/site/away"], APPLICATION, "pdns", "stopped:pdns"),
    "host-freeze": ([f"freeze/host/{DATABASE}"], DATABASE, "patroni", "suspended:postgres"),
    "database-crash": ([f"crash-database/host/{DATABASE}"], DATABASE, "patroni", ".json"),
    "database-stop": ([f"stop-database/host/{DATABASE}"], DATABASE, "patroni", "stopped:patroni"),
    "service-stop": ([f"stop-service/host/{APPLICATION}"], APPLICATION, "pdns", "stopped:pdns"),
    "service-freeze": ([f"freeze-service/host/{DNS}"], DNS, "pdns", "suspended:pdns_server"),
}
"""By case: the faults, an affected host, a unit there, and a trace that shows the effect on that host."""


def run_on(city: DeployedCity, host: str, script: str, *arguments: str) -> str:
    return LabInjector(city.cloud, city.layout).enter(host, ("sh", "-c", script, "sh", *arguments), 120.0)


def read_traces(city: DeployedCity, host: str, unit: str = "ssh") -> str:
    """Return everything that a fault has left on a host."""
    return run_on(city, host, f'{TRACES_SCRIPT}systemctl is-active --quiet "$1" || echo "stopped:$1"', unit).strip()


@contextmanager
def run_controller(city: DeployedCity, *faults: str) -> Iterator[None]:
    """Keep faults in force from another process, and kill that process with SIGKILL afterwards."""
    argv = (sys.executable, "-m", "tests.lab.serve.fault_controller", str(city.path), *faults)
    root = Path(__file__).parents[2]
    with subprocess.Popen(argv, env=city.govcloud.environ, cwd=root, stdout=subprocess.PIPE, text=True) as controller:
        try:
            assert controller.stdout
            print(faults, json.loads(controller.stdout.readline()))
            yield
        finally:
            controller.kill()


@pytest.fixture
def injector(small_city: DeployedCity, monkeypatch: pytest.MonkeyPatch) -> Iterator[HostFaultInjector]:
    """An injector in this process. The city must be healthy again after the test."""
    monkeypatch.setenv("OS_CLIENT_CONFIG_FILE", str(small_city.layout.clouds_yaml))
    inventory = open_inventory(small_city.path, {**os.environ, **small_city.govcloud.environ}, lambda _: None)
    with build_host_fault_injector(inventory) as made:
        yield made
    small_city.wait_until_healthy()


@pytest.mark.parametrize("case", FAULTS)
def test_fault_ends_by_itself_after_the_controller_is_killed(
    small_city: DeployedCity, injector: HostFaultInjector, case: str
) -> None:
    """The fault outlives its first lease, another controller sees it, a fence stays, and no write is lost.

    DATABASE is the primary when the fault begins, so it returns beside a new primary.
    """
    faults, host, unit, trace = FAULTS[case]
    move_primary_north(small_city)
    fence = render_fence_rules("nowhere", {"nowhere": [IPv4Network("192.0.2.0/24")]})
    run_on(small_city, host, 'printf %s "$1" | nft -f -', fence)
    try:
        with BackgroundClients(small_city, f"expiry-{case}") as clients:
            with run_controller(small_city, *faults):
                time.sleep(LEASE_S + 2)
                assert trace in read_traces(small_city, host, unit)
                assert injector.in_force() == {ActiveFault(*fault.split("/")) for fault in faults}
            killed_s = time.monotonic()
            wait_until(lambda: not read_traces(small_city, host, unit), EXPIRY_LIMIT_S, 1.0)
            gone_s = time.monotonic() - killed_s
            assert read_traces(small_city, host, unit) == ""
            assert gone_s <= EXPIRY_LIMIT_S
            assert fence_table_name("nowhere") in run_on(small_city, host, "nft list tables")
            small_city.wait_until_healthy()
    finally:
        run_on(small_city, host, f"nft delete table inet {fence_table_name('nowhere')}")
    impact = clients.measure_impact()
    print(f"{case}: gone {gone_s:.1f} s after the kill; {impact}")

    assert injector.in_force() == set()
    assert (impact.lost, impact.rows > 0) == (0, True)


def test_expiry_does_not_start_a_database_that_a_plan_stopped(
    small_city: DeployedCity, injector: HostFaultInjector
) -> None:
    """The plan's own script stops the database while the fault is in force."""
    try:
        with run_controller(small_city, f"stop-database/host/{DR_DATABASE}"):
            run_on(small_city, DR_DATABASE, STOP_SCRIPT)
        assert wait_until(lambda: not read_traces(small_city, DR_DATABASE), EXPIRY_LIMIT_S, 1.0)
        time.sleep(3.0)

        assert read_traces(small_city, DR_DATABASE, "patroni") == "stopped:patroni"
    finally:
        run_on(small_city, DR_DATABASE, START_SCRIPT)


def test_new_process_heals_the_cut_of_a_killed_controller(
    small_city: DeployedCity, injector: HostFaultInjector
) -> None:
    """It cannot log in until the lease has run out, and waits for that."""
    with run_controller(small_city, f"cut/host/{DNS}"):
        pass
    injector.heal("cut", "host", DNS)

    assert injector.in_force() == set()
    assert wait_until(lambda: not read_traces(small_city, DNS), 5.0, 0.5)


def test_stopped_server_stays_off_until_a_new_process_heals_it(
    small_city: DeployedCity, injector: HostFaultInjector
) -> None:
    """A fault through Nova does not expire, and stays listed."""
    lab = LabInjector(small_city.cloud, small_city.layout)
    try:
        with run_controller(small_city, f"stop-server/host/{DNS}"):
            pass
        time.sleep(LEASE_S + 2)
        assert lab.is_off(DNS)
        assert injector.in_force() == {("stop-server", "host", DNS)}
    finally:
        injector.heal("stop-server", "host", DNS)

    assert not lab.is_off(DNS)
    assert injector.in_force() == set()


def test_reboot_ends_the_fault_and_is_reported(small_city: DeployedCity, injector: HostFaultInjector) -> None:
    """The host starts its services as at any boot, and the controller does not set the fault again."""
    injector.inject("power", "host", DNS)
    run_on(small_city, DNS, "systemd-run --quiet --on-active=1 --timer-property=AccuracySec=100ms systemctl reboot")

    assert wait_until(injector.list_lapses, 2 * EXPIRY_LIMIT_S, 0.5)
    assert [lapse.host for lapse in injector.list_lapses()] == [DNS]
    small_city.wait_until_healthy()
    injector.heal("power", "host", DNS)
    assert read_traces(small_city, DNS, "pdns") == ""


def test_site_cut_is_refused_while_a_host_does_not_answer(
    small_city: DeployedCity, injector: HostFaultInjector
) -> None:
    """The hosts that do answer are not touched."""
    lab = LabInjector(small_city.cloud, small_city.layout)
    lab.inject("cut", "host", DNS)
    try:
        with pytest.raises(GateRefused) as refused:
            injector.inject("cut", "site", "away")
    finally:
        lab.heal("cut", "host", DNS)

    assert refused.value.code == "fault-hosts-unreachable"
    assert read_traces(small_city, DR_DATABASE) == ""


@pytest.mark.parametrize("fault", ["stop-service", "freeze-service", "stop-server"])
@pytest.mark.usefixtures("injector")
def test_lab_injector_has_the_same_service_and_server_faults(small_city: DeployedCity, fault: str) -> None:
    """The scenarios run in a lab too."""
    lab = LabInjector(small_city.cloud, small_city.layout)
    lab.inject(fault, "host", DNS)
    try:
        assert lab.is_off(DNS) if fault == "stop-server" else "pdns" in read_traces(small_city, DNS, "pdns")
    finally:
        lab.heal(fault, "host", DNS)
