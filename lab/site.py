"""One site of a lab on this machine: its names, folders, addresses and compute hosts."""

from dataclasses import dataclass
from ipaddress import IPv4Interface
from pathlib import Path

from lab.addresses import LinkAddresses, edge_link, number_sites, operator_link, seat_link, site_link
from lab.layout import LabLayout
from lab.services import SERVICES, OpenStackService, endpoint_url
from topology.model import Capacity, Cloud

COMPUTE_HOSTS_PER_SITE = 4
API_INTERFACE = "api0"


@dataclass(frozen=True)
class LabSite:
    """One site of a lab: its namespaces, interfaces, addresses and directories.

    `api_interface` and `operator_interface` connect the lab machine to the site's control plane and edge router.
    `entry` is the site's name in clouds.yaml. `folder` holds data; `run` holds sockets and locks.
    """

    name: str
    number: int
    entry: str
    capacity: Capacity
    namespace: str
    api_interface: str
    operator_interface: str
    outside: IPv4Interface
    inside: IPv4Interface
    operator_addresses: LinkAddresses
    seat_addresses: LinkAddresses
    edge_addresses: LinkAddresses
    folder: Path
    run: Path

    @property
    def edge(self) -> str:
        """The namespace of the site's edge router."""
        return f"{self.namespace}.edge"

    @property
    def seat(self) -> str:
        """The namespace of the operator workstation inside the site."""
        return f"{self.namespace}.seat"

    @property
    def address(self) -> str:
        return str(self.inside.ip)

    @property
    def etc(self) -> Path:
        return self.folder / "etc"

    @property
    def state(self) -> Path:
        return self.folder / "state"

    @property
    def data(self) -> Path:
        return self.folder / "db"

    @property
    def log(self) -> Path:
        return self.folder / "log"

    @property
    def socket(self) -> Path:
        return self.run / "mysql.sock"

    def lock(self, service: OpenStackService) -> Path:
        """Return the file that the service's process keeps locked while it runs."""
        return self.run / f"{service.name}.lock"

    def url(self, service: OpenStackService) -> str:
        return endpoint_url(service, self.address)

    @property
    def auth_url(self) -> str:
        return self.url(SERVICES[0])


def plan_sites(cloud: Cloud, layout: LabLayout, slot: int, known: dict[str, int]) -> tuple[LabSite, ...]:
    """Assign names, addresses and directories to the cloud's sites; `known` holds the indices assigned earlier."""
    numbers = number_sites(tuple(cloud.sites), known)
    placed = []
    for name, site in cloud.sites.items():
        link = site_link(slot, numbers[name])
        placed.append(
            LabSite(
                name=name,
                number=numbers[name],
                entry=site.openstack,
                capacity=site.capacity,
                namespace=f"{layout.name_prefix}{name}",
                api_interface=f"{layout.prefix}{slot}c{numbers[name]}",
                outside=link.outside,
                inside=link.inside,
                operator_interface=f"{layout.prefix}{slot}o{numbers[name]}",
                operator_addresses=operator_link(cloud.management, slot, numbers[name]),
                seat_addresses=seat_link(cloud.management, slot, numbers[name]),
                edge_addresses=edge_link(slot, numbers[name]),
                folder=layout.sites / name,
                run=layout.run / name,
            ),
        )
    return tuple(placed)


def split_capacity(capacity: Capacity, site: str) -> dict[str, dict[str, int]]:
    """Split the declared capacity over the compute hosts; the shares add up to exactly what was declared.

    A site with fewer than four vCPUs has one host per vCPU, so that no host is empty.
    """
    totals = {"vcpus": capacity.vcpus, "memory_mb": capacity.ram_gb * 1024, "local_gb": capacity.disk_tb * 1024}
    count = min(COMPUTE_HOSTS_PER_SITE, capacity.vcpus)
    return {
        f"{site}-h{number + 1}": {
            kind: total // count + (1 if number < total % count else 0) for kind, total in totals.items()
        }
        for number in range(count)
    }
