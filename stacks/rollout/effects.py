"""What planned changes do to servers that stand: which restart, are made anew, or cannot be as they are wanted."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator, Mapping
from dataclasses import dataclass
from enum import StrEnum
from ipaddress import IPv4Address
from typing import Any, NamedTuple

from govcloud.text import Text
from stacks.engine.events import Change, Op
from stacks.engine.urns import name_of
from stacks.inputs import ServerSet
from topology.addressing.addresses import FIXED_HOSTS
from topology.assess.touched import ACTS, Pause, paused

FLAVOR = "openstack:compute/flavor:Flavor"
INSTANCE = "openstack:compute/instance:Instance"
PORT = "openstack:networking/port:Port"
VOLUME = "openstack:blockstorage/volume:Volume"
_MEANINGS = {act.id: act.meaning for act in ACTS}


class Effect(StrEnum):
    RESTARTS = "restarts"
    RESIZES = "resizes"
    """stopped, given another size, started"""
    REPLACES = "replaces"
    OPENS = "opens"
    CLOSES = "closes"
    REFUSED = "refused"
    """no cloud can do it; nothing is begun"""


STOPPING = frozenset({Effect.RESTARTS, Effect.RESIZES})
"""The server is off for a while and comes back as it was."""


class Size(NamedTuple):
    """GB of a server's own disk and of its volume; 0 for none, and where it is not known. Its fixed address."""

    disk_gb: int = 0
    volume_gb: int = 0
    address: str = ""


def distance(old: Size, new: Size) -> int:
    """Return how far the wanted address lies behind the present one; 0 where one of them is not fixed."""
    return int(IPv4Address(new.address)) - int(IPv4Address(old.address)) if old.address and new.address else 0


@dataclass(frozen=True)
class Row:
    """What a changed property of a type does, the first row that fits; without a property any that forces a new object.

    `fits` is asked with the sizes that stand and those that are wanted; `field` is what a topology says it by.
    """

    id: str
    type: str
    property: str
    effect: Effect
    reason: Text
    fits: Callable[[Size, Size], bool] = lambda *_: True
    field: str = ""


ROWS = (
    Row(
        "refuse-volume",
        VOLUME,
        "size",
        Effect.REFUSED,
        _MEANINGS["refuse-volume"],
        lambda old, new: old.volume_gb > new.volume_gb,
        "volume_gb",
    ),
    Row(
        "refuse-disk",
        INSTANCE,
        "flavorId",
        Effect.REFUSED,
        _MEANINGS["refuse-disk"],
        lambda old, new: old.disk_gb > new.disk_gb > 0,
        "disk_gb",
    ),
    Row(
        "refuse-address",
        PORT,
        "fixedIps",
        Effect.REFUSED,
        Text("a running server keeps its address", "运行中的服务器须保持其地址"),
        lambda old, new: 0 < abs(distance(old, new)) < FIXED_HOSTS - 1,
        "address",
    ),
    Row("resize", INSTANCE, "flavorId", Effect.RESIZES, _MEANINGS["resize"]),
    Row("power", INSTANCE, "powerState", Effect.RESTARTS, Text("stopped or started", "停止或启动")),
    Row("replace", INSTANCE, "", Effect.REPLACES, Text("made anew: their disks go", "重新创建：原磁盘将删除")),
)


class Server(NamedTuple):
    name: str
    site: str
    stack: str


@dataclass(frozen=True)
class Touched:
    """Servers of one owner to which the same happens; `service` is empty where they are an application's."""

    row: Row
    owner: str
    service: str
    servers: tuple[Server, ...]
    was: Size
    wanted: Size
    pause: Pause | None = None

    def document(self) -> dict[str, Any]:
        return {
            "rule": self.row.id,
            "effect": str(self.row.effect),
            "reason": self.row.reason._asdict(),
            "owner": self.owner,
            "servers": [one.name for one in self.servers],
            **paused(self.pause),
        }


@dataclass(frozen=True)
class Judged:
    """What there is to judge of one stack: its changes, what its servers shall be, and the sizes that they have.

    `disks` are GB by the name of a flavor.
    """

    stack: str
    site: str
    changes: tuple[Change, ...]
    sets: tuple[ServerSet, ...]
    was: Mapping[str, Size]
    disks: Mapping[str, int]


def concerns(change: Change) -> bool:
    """Return whether a change may do something to a server that stands."""
    return any(_is_of(row, change) for row in ROWS)


def touched(stacks: Iterable[Judged], pause: Callable[[str], Pause | None]) -> Iterator[Touched]:
    """Yield what happens to whom, over all sites; `pause` is that of a service for restarts."""
    found: dict[tuple[str, str, str, Size, Size], list[Server]] = {}
    for stack in stacks:
        whose = {server.name: one for one in stack.sets for server in one.servers}
        addresses = {server.name: server.address or "" for one in stack.sets for server in one.servers}
        for change in filter(concerns, stack.changes):
            if owner := whose.get(name_of(change.urn)):
                server = Server(name_of(change.urn), stack.site, stack.stack)
                was, wanted = stack.was.get(server.name, Size()), Size(stack.disks[owner.flavor], owner.volume_gb)
                if change.type == PORT:
                    wanted = wanted._replace(address=addresses[server.name])
                else:  # servers of one size are listed together
                    was = was._replace(address="")
                if row := next((row for row in ROWS if _is_of(row, change) and row.fits(was, wanted)), None):
                    key = (row.id, owner.service or owner.name, owner.service or "", was, wanted)
                    found.setdefault(key, []).append(server)
    rows = {row.id: row for row in ROWS}
    for (row_id, whom, service, was, wanted), servers in found.items():
        stops = pause(service) if service and rows[row_id].effect in STOPPING else None
        yield Touched(rows[row_id], whom, service, tuple(servers), was, wanted, stops)


def _is_of(row: Row, change: Change) -> bool:
    if row.type != change.type:
        return False
    return change.op is Op.UPDATE and row.property in change.keys if row.property else change.op is Op.REPLACE


def sizes(resources: Iterable[Mapping[str, Any]], flavors: Mapping[str, int]) -> dict[str, Size]:
    """Return the sizes of the servers in a stack by name; `flavors` are GB of disk by a flavor's id."""
    found: dict[str, Size] = {}
    for resource in resources:
        name, inputs = name_of(resource["urn"]), resource.get("inputs") or {}
        if resource["type"] == INSTANCE:
            found[name] = found.get(name, Size())._replace(disk_gb=flavors.get(str(inputs.get("flavorId")), 0))
        elif resource["type"] == VOLUME:
            found[name] = found.get(name, Size())._replace(volume_gb=int(inputs.get("size") or 0))
        elif resource["type"] == PORT and inputs.get("fixedIps"):
            found[name] = found.get(name, Size())._replace(address=inputs["fixedIps"][0].get("ipAddress") or "")
    return found


def disks_of(resources: Iterable[Mapping[str, Any]]) -> dict[str, int]:
    """Return the GB of disk of each flavor of a foundation, by its id."""
    flavors = (resource for resource in resources if resource["type"] == FLAVOR)
    return {str(one.get("id")): int((one.get("inputs") or {}).get("disk") or 0) for one in flavors}
