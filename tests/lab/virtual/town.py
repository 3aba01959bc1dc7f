"""A lab town in which the hosts of some services are virtual machines, and all others are containers."""

import os
import shutil
import tempfile
import time
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path

from govcloud.polling import poll
from health.probes.host_commands import run_probe_command
from lab.down import tear_down_lab
from lab.hosts import cgroups
from lab.hosts.lookup import list_machines
from lab.hosts.machine import LabMachine
from playbooks.controller.connections import connect_hosts
from tests.lab.application_city import ApplicationCity, open_application_city
from tests.lab.serve.deployed_city import DeployedCity, require_lab

TOWN, RECIPE = Path(__file__).with_name("town.yaml"), Path(__file__).with_name("genericcloud.yaml")
APPLICATION, FOLDER, CLIENT = "petitions-zones", "/srv/zones/exports", "petitions-archive"
BOOT_TIMEOUT_S = 1200.0
NEEDS = {
    "records": {"db": {"database": "records"}},
    APPLICATION: {"db": {"database": "records"}},
    "content": {"db": {"database": "content"}},
    "files": {"docs": {"bucket": "files", "size_gb": 1}},
}


@dataclass(frozen=True)
class Selection:
    """The services of TOWN that a test deploys. `virtual` may also name APPLICATION.

    At `container_sites`, the members of the `virtual` services are containers too, which saves processor time.
    """

    virtual: tuple[str, ...]
    containers: tuple[str, ...]
    container_sites: tuple[str, ...] = ()

    def write_topology(self, city: DeployedCity) -> None:
        city.copy_topology()
        shutil.copy(RECIPE, city.folder / "images")
        with city.edit() as data:
            services = {name: one for name, one in data["services"].items() if name in self.virtual + self.containers}
            for name in services.keys() & self.virtual:
                services[name]["image"] = "genericcloud"
            if "files" in self.virtual:
                del services["files"]["placement"]["away"]
            sites = {site: data["sites"][site] for one in services.values() for site in one["placement"]}
            data |= {"sites": sites, "links": [one for one in data["links"] if sites.keys() >= set(one["between"])]}
            for site in self.container_sites:
                sites[site]["images"] = {"genericcloud": "container"}
            needs = {key: need for name in self.virtual for key, need in NEEDS.get(name, {}).items()}
            client = {"template": "external", "tier": "standard", "needs": needs}
            data["services"], data["departments"]["petitions"]["applications"] = services, {"archive": client}
        if APPLICATION in self.virtual:
            options = ("--template", "web", "--tier", "standard", "--from", "powerdns")
            city.govcloud.run("app", "add", city.path, "petitions", "zones", *options)
            with city.edit() as data:
                needs = data["departments"]["petitions"]["applications"]["zones"]["needs"]
                needs["exports"] = {"folder": FOLDER, "store": "files", "size_gb": 1}
                needs["sessions"] = {"cache": "caches", "memory_mb": 64}

    def upload_images(self, city: DeployedCity) -> None:
        fields = {"disk_format": "raw", "container_format": "bare", "visibility": "public"}
        for site in self.container_sites:
            with city.connect(site) as cloud:
                cloud.image.create_image(
                    "container", data=(city.folder / "images/debian-12.yaml").read_bytes(), **fields
                )


class VirtualTown(ApplicationCity):
    def run_on(self, host: str, *argv: str) -> str:
        return run_probe_command(connect_hosts(self._open_inventory()), host, argv, "", 300.0).strip()

    def list_machines(self) -> dict[str, LabMachine]:
        return {one.spec.name: one for site in self.sites for one in list_machines(site.namespace, site.folder)}

    def list_guests(self) -> list[str]:
        return [name for name, one in self.list_machines().items() if one.is_virtual]

    def cut_power(self, *hosts: str) -> None:
        """Kill these hosts. All are frozen first, so that none sees another one fail."""
        machines = [self.list_machines()[name] for name in hosts]
        for machine in machines:
            cgroups.freeze(machine.group, frozen=True)
        for machine in machines:
            machine.stop()
            cgroups.freeze(machine.group, frozen=False)

    def restore_power(self, *hosts: str) -> None:
        self.run("lab power on", *(f"--host={name}" for name in hosts))

    def wait_for_health(self) -> None:
        """Wait until the cloud is healthy without any repair."""
        began = time.monotonic()
        for _ in poll(BOOT_TIMEOUT_S, 20.0):
            if not (status := self.run("status", expect=None)).code:
                break
        assert status.code == 0, status.text
        print(f"healthy {time.monotonic() - began:.0f} s after the last power-on")


@contextmanager
def open_town(selection: Selection) -> Iterator[VirtualTown]:
    """Raise a lab for the town without deploying it, or open the one whose topology GOVCLOUD_TEST_TOPOLOGY names."""
    if os.environ.get("GOVCLOUD_TEST_TOPOLOGY"):
        with open_application_city() as running:
            yield VirtualTown(running.path, running.environ, running.scratch)
        return
    with tempfile.TemporaryDirectory(prefix="govcloud-virtual-", dir="/var/tmp") as name:
        selection.write_topology(city := DeployedCity(Path(name), TOWN))
        tear_down_lab(city.cloud.name, city.layout)  # an earlier run may have been killed
        require_lab(city.cloud, city.layout)
        try:
            city.govcloud.run("lab", "up", city.path, limit=BOOT_TIMEOUT_S)
            selection.upload_images(city)
            city.govcloud.run("bundle", city.path)
            yield VirtualTown(city.path, city.govcloud.environ, city.folder)
        finally:
            tear_down_lab(city.cloud.name, city.layout)
