"""Predicts how planned changes affect existing servers: restart, resize, replacement, or an impossible change."""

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
    """What a planned change does to an existing server."""

    RESTARTS = "restarts"
    RESIZES = "resizes"
    """The server is stopped, given another flavor, and started."""
    REPLACES = "replaces"
    OPENS = "opens"
    CLOSES = "closes"
    REFUSED = "refused"
    """OpenStack cannot make the change, so the deployment does not start."""


STOPPING = frozenset({Effect.RESTARTS, Effect.RESIZES})
"""The effects that stop a server temporarily and keep its disks."""


class Size(NamedTuple):
    """A server's root disk and volume sizes in GB (0 if absent or unknown), and its fixed address."""

    disk_gb: int = 0
    volume_gb: int = 0
    address: str = ""


def distance(old: Size, new: Size) -> int:
    """Return the new address minus the old address, or 0 if either is not fixed."""
    return int(IPv4Address(new.address)) - int(IPv4Address(old.address)) if old.address and new.address else 0


@dataclass(frozen=True)
class Row:
    """A rule that maps a changed property of a resource type to its effect. The first matching rule applies.

    An empty `property` matches any change that forces a replacement. `fits` is called with the current and the desired
    sizes. `field` is the corresponding topology key.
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
        Text("the address of a running server cannot change", "运行中的服务器不能更改地址"),
        lambda old, new: 0 < abs(distance(old, new)) < FIXED_HOSTS - 1,
        "address",
    ),
    Row("resize", INSTANCE, "flavorId", Effect.RESIZES, _MEANINGS["resize"]),
    Row("power", INSTANCE, "powerState", Effect.RESTARTS, Text("stopped or started", "停止或启动")),
    Row(
        "replace", INSTANCE, "", Effect.REPLACES, Text("re-created: their disks are deleted", "重新创建：原磁盘将删除")
    ),
)


class Server(NamedTuple):
    name: str
    site: str
    stack: str


@dataclass(frozen=True)
class Touched:
    """Servers of one service or application that a plan affects in the same way.

    `service` is empty for the servers of an application.
    """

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
    """The data needed to predict effects in one stack: its changes, desired server sets and current server sizes.

    `disks` maps a flavor name to its disk size in GB.
    """

    stack: str
    site: str
    changes: tuple[Change, ...]
    sets: tuple[ServerSet, ...]
    was: Mapping[str, Size]
    disks: Mapping[str, int]


def concerns(change: Change) -> bool:
    """Return whether a change may affect an existing server."""
    return any(_is_of(row, change) for row in ROWS)


def touched(stacks: Iterable[Judged], pause: Callable[[str], Pause | None]) -> Iterator[Touched]:
    """Yield the effects on servers, grouped across sites. `pause` returns a service's downtime during restarts."""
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
                else:  # ignore the address so that servers of the same size are grouped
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
    """Return the sizes of a stack's servers by name. `flavors` maps a flavor id to its disk size in GB."""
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
    """Return the disk size in GB of each flavor in a foundation stack, by flavor id."""
    flavors = (resource for resource in resources if resource["type"] == FLAVOR)
    return {str(one.get("id")): int((one.get("inputs") or {}).get("disk") or 0) for one in flavors}
