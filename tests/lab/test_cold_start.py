"""Cold starts as on a real cloud: servers stay off when the power returns, and their addresses arrive late."""

import re
import time

import pytest

from govcloud.polling import wait_until
from lab.commands import run_command
from lab.hosts import nics
from lab.hosts.lookup import list_machines
from lab.hosts.machine import LabMachine
from lab.up import load_sites
from tests.lab.serve.deployed_city import DeployedCity
from tests.lab.single_site import LAB

pytestmark = [*LAB, pytest.mark.city, pytest.mark.timeout(1500)]

ADDRESS_DELAY_S = 40.0
"""Long enough for a host to boot and for a service that exits at once to reach systemd's start limit."""


def list_hosts(city: DeployedCity, *sites: str) -> list[LabMachine]:
    chosen = (site for site in load_sites(city.cloud, city.layout) if site.name in sites)
    return [host for site in chosen for host in list_machines(site.namespace, site.folder)]


def run_on(host: LabMachine, *argv: str) -> str:
    return run_command("nsenter", f"--target={host.init_pid()}", "--all", "--root", "--", *argv)


def list_listeners(hosts: list[LabMachine]) -> set[tuple[str, str]]:
    """The kernel chooses the port of a folder's relay, so that port changes at each boot."""
    found = ((host.spec.name, line.split()[3]) for host in hosts for line in run_on(host, "ss", "-Hltn").splitlines())
    return {(name, re.sub(r"^127\.0\.0\.1:[3-6]\d{4}$", "relay", address)) for name, address in found}


def test_every_service_survives_a_late_address(small_city: DeployedCity) -> None:
    """All hosts boot without an address. Once they have it, the cloud becomes healthy with no repair."""
    hosts = list_hosts(small_city, *small_city.cloud.sites)
    listeners, inits = list_listeners(hosts), {host.init_pid() for host in hosts}
    try:
        for host in hosts:
            nics.run_ip_batch(host.namespace, [f"address flush dev {card.device}" for card in host.spec.cards])
        for host in hosts:
            # A reboot from inside keeps the network namespace as it is.
            run_on(host, "systemd-run", "--no-block", "sh", "-c", "sleep 1; systemctl reboot --force --force")
        assert wait_until(lambda: all(host.init_pid() not in {None, *inits} for host in hosts), 120, 1)
        time.sleep(ADDRESS_DELAY_S)
        assert not [host.spec.name for host in hosts if host.spec.address in run_on(host, "ip", "address")]
    finally:
        for host in hosts:
            nics.plug_nics(host.namespace, host.edge, host.spec.cards)

    wait_until(lambda: listeners <= list_listeners(hosts), 120, 3)
    assert listeners - list_listeners(hosts) == set()
    small_city.wait_until_healthy()


@pytest.mark.parametrize("sites", [("north",), ("north", "south", "away")], ids=["one-site", "all-sites"])
def test_servers_stay_off_until_recover_starts_them(small_city: DeployedCity, sites: tuple[str, ...]) -> None:
    """One run of `recover` brings back a site or the whole cloud."""
    hosts, targets = list_hosts(small_city, *sites), [f"--site={site}" for site in sites]
    try:
        for action in ("off", "on"):
            small_city.govcloud.run("lab", "power", action, small_city.path, *targets, limit=600)
        assert not any(host.running() for host in hosts)

        result = small_city.govcloud.run("recover", small_city.path, "--yes", "--json", limit=900).document

        started = {repair["host"] for repair in result["repairs"] if repair["action"] == "start-server"}
        assert started == {host.spec.name for host in hosts}
    finally:
        small_city.govcloud.run("lab", "up", small_city.path, limit=600)
    small_city.wait_until_healthy()
