"""Assigns each server of a service a slot: the index of its fixed IP address within its subnet.

The address ledger file records the slot for as long as the server exists.
"""

from __future__ import annotations

from collections.abc import Container, Mapping, Sequence
from hashlib import sha256
from typing import NamedTuple

from topology.model import Cloud


class ServerIdentity(NamedTuple):
    """Identifies one server of a service. `department`, `zone` and `site` together identify its subnet."""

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


def servers_by_subnet(cloud: Cloud) -> dict[tuple[str, str, str], list[ServerIdentity]]:
    """Return the service servers by department, zone and site, in the order of the file."""
    default = next((name for name, zone in cloud.zones.items() if zone.kind == "tenant"), "")
    found: dict[tuple[str, str, str], list[ServerIdentity]] = {}
    for name, service in cloud.services.items():
        for site, count in service.placement.items():
            subnet = (service.department, service.zone or default, site)
            found.setdefault(subnet, []).extend(ServerIdentity(*subnet, name, number) for number in range(1, count + 1))
    return found


def assign_slots(servers: Sequence[ServerIdentity], capacity: int, held: Mapping[str, int]) -> dict[str, int]:
    """Return the slot (index of the fixed IP address) of each server of one subnet, by server key.

    Slots are below `capacity`; servers that do not fit get none.

    Servers in `held` keep their slot. A new server takes the first free slot from its name's hash onwards. If possible
    it avoids the slots of servers being removed, because their ports still exist when new ports are created.
    """
    assigned = {one.key: held[one.key] for one in servers if held.get(one.key, capacity) < capacity}
    for one in [one for one in servers if one.key not in assigned][: capacity - len(assigned)]:
        taken = set(assigned.values())
        avoided = taken | {n for key, n in held.items() if subnet_of(key) == subnet_of(one.key) and n < capacity}
        assigned[one.key] = find_free_slot(
            f"{one.service}-{one.number}", capacity, avoided if len(avoided) < capacity else taken
        )
    return assigned
