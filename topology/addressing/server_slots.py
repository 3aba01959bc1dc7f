"""Assigns each server of a service or routed application a slot: the index of its fixed IP address within its subnet.

The address ledger file records the slot for as long as the server exists.
"""

from collections.abc import Container, Iterator, Mapping, Sequence
from hashlib import sha256
from typing import NamedTuple

from topology.derived.cloud_cache import cache_per_cloud
from topology.derived.network_flows import list_source_applications
from topology.model import Cloud, Service

DHCP_PORTS = 3
"""The addresses left in every allocation pool, one for each DHCP agent of a highly available Neutron."""


class ServerIdentity(NamedTuple):
    """Identifies one server with a fixed IP address. `department`, `zone` and `site` together identify its subnet.

    For a server of a self-managed application, `service` is the result of `name_address_owner`.
    """

    department: str
    zone: str
    site: str
    service: str
    number: int

    @property
    def key(self) -> str:
        """The server's key in the address ledger file: `department/zone/site/service/number`."""
        return "/".join(map(str, self))


def subnet_of(key: str) -> str:
    return key.rsplit("/", 2)[0]


def find_free_slot(name: str, capacity: int, taken: Container[int]) -> int:
    """Return the first address index below `capacity` that is not taken, starting at the hash of `name`.

    The search wraps around, and a free index must exist.
    """
    start = int.from_bytes(sha256(name.encode()).digest()[:8]) % capacity
    return next(number for number in ((start + step) % capacity for step in range(capacity)) if number not in taken)


def name_address_owner(application_key: str) -> str:
    """Return the owner name that the address ledger uses for a self-managed application: `application.KEY`.

    The name cannot collide with a service's name.
    """
    return f"application.{application_key}"


def servers_by_subnet(
    cloud: Cloud, held: Container[str] = (), department: str | None = None
) -> dict[tuple[str, str, str], list[ServerIdentity]]:
    """Return the servers with fixed IP addresses by department, zone and site, for one department or for all.

    The servers of services come first, in file order. `held` has the server keys recorded in the address ledger.
    """
    default = next((name for name, zone in cloud.zones.items() if zone.kind == "tenant"), "")
    found: dict[tuple[str, str, str], list[ServerIdentity]] = {}
    services = cloud.services if department is None else _index_services(cloud).get(department, {})
    for name, service in services.items():
        for site, count in service.placement.items():
            subnet = (service.department, service.zone or default, site)
            found.setdefault(subnet, []).extend(ServerIdentity(*subnet, name, number) for number in range(1, count + 1))
    for owner in cloud.departments if department is None else (department,):
        for server in _list_self_managed_servers(cloud, owner, held):
            found.setdefault((server.department, server.zone, server.site), []).append(server)
    return found


@cache_per_cloud
def _index_services(cloud: Cloud) -> Mapping[str, Mapping[str, Service]]:
    """Return the services of each department, so that a call for one department does not search them all."""
    index: dict[str, dict[str, Service]] = {}
    for name, service in cloud.services.items():
        index.setdefault(service.department, {})[name] = service
    return index


def _list_self_managed_servers(cloud: Cloud, department: str, held: Container[str]) -> Iterator[ServerIdentity]:
    """Yield the servers of a department's self-managed applications that have a fixed IP address.

    These applications declare a `port` or are the source of a network flow, now or earlier. A Neutron port keeps its
    address when the fixed IP is no longer specified, so the address stays reserved until the server is removed.
    """
    for key, application in cloud.departments[department].applications.items():
        if application.template not in cloud.templates:
            continue
        zone = cloud.get_template(application).zone
        is_fixed = application.port is not None or f"{department}-{key}" in list_source_applications(cloud)
        for site in cloud.sites_of(department):
            for number in range(1, cloud.servers_of(application, site) + 1):
                server = ServerIdentity(department, zone, site, name_address_owner(key), number)
                if is_fixed or server.key in held:
                    yield server


class SlotLayout(NamedTuple):
    """The slots of a subnet: `reserved` lie before its allocation pool, and `total` includes the pool."""

    reserved: int
    total: int

    @property
    def overflow(self) -> range:
        """The slots that new servers may take from the pool, last first, because DHCP ports take the first ones."""
        return range(self.total - 1, self.reserved + DHCP_PORTS - 1, -1)

    @property
    def capacity(self) -> int:
        return self.reserved + len(self.overflow)


def assign_slots(servers: Sequence[ServerIdentity], layout: SlotLayout, held: Mapping[str, int]) -> dict[str, int]:
    """Return the slot (index of the fixed IP address) of each server of one subnet, by server key.

    Servers in `held` keep their slot. A new server takes the first free reserved slot from its name's hash onwards,
    or else one from the pool. If possible it avoids the other slots in `held`, such as those of servers being removed,
    because their ports still exist when new ports are created. Servers that do not fit get no slot.
    """
    assigned = {one.key: held[one.key] for one in servers if held.get(one.key, layout.total) < layout.total}
    for one in [one for one in servers if one.key not in assigned][: max(0, layout.capacity - len(assigned))]:
        taken = set(assigned.values())
        avoided = taken | {slot for key, slot in held.items() if subnet_of(key) == subnet_of(one.key)}
        assigned[one.key] = next(slot for used in (avoided, taken) for slot in _list_free_slots(one, layout, used))
    return assigned


def _list_free_slots(server: ServerIdentity, layout: SlotLayout, used: set[int]) -> Iterator[int]:
    if not used.issuperset(range(layout.reserved)):
        yield find_free_slot(f"{server.service}-{server.number}", layout.reserved, used)
    yield from (slot for slot in layout.overflow if slot not in used)
