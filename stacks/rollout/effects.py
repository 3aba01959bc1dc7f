"""Predicts how planned changes affect existing servers: restart, resize, replacement, or an impossible change."""

from collections.abc import Callable, Iterable, Iterator, Mapping
from dataclasses import dataclass
from enum import StrEnum
from ipaddress import IPv4Address, IPv4Network
from typing import Any, NamedTuple

from govcloud.text import Text
from stacks.engine.events import Op, ResourceChange
from stacks.engine.urns import name_of
from stacks.inputs import ServerSet
from topology.assess.server_changes import SERVER_CHANGE_KINDS, WritePause, serialize_write_pause

FLAVOR = "openstack:compute/flavor:Flavor"
INSTANCE = "openstack:compute/instance:Instance"
PORT = "openstack:networking/port:Port"
VOLUME = "openstack:blockstorage/volume:Volume"
_ACTION_DESCRIPTIONS = {act.id: act.meaning for act in SERVER_CHANGE_KINDS}


class ServerEffect(StrEnum):
    """What a planned change does to an existing server."""

    RESTARTS = "restarts"
    RESIZES = "resizes"
    """The server is stopped, given another flavor, and started."""
    REPLACES = "replaces"
    READDRESSES = "readdresses"
    """The server's port gets a new IP address, which the guest picks up only at its next DHCP request."""
    OPENS = "opens"
    CLOSES = "closes"
    REFUSED = "refused"
    """OpenStack cannot make the change, so the deployment does not start."""


RESTARTING_EFFECTS = frozenset({ServerEffect.RESTARTS, ServerEffect.RESIZES})
"""The effects that stop a server temporarily and keep its disks."""


class ServerSize(NamedTuple):
    """A server's root disk and volume sizes in GB (0 if absent or unknown), and its fixed address.

    `pool_address` is the address that Neutron chose, if none is fixed. `subnets` are the planned CIDRs of its stack.
    `root_volume_gb` is 0 if the root disk is on the hypervisor.
    """

    disk_gb: int = 0
    volume_gb: int = 0
    address: str = ""
    pool_address: str = ""
    subnets: tuple[str, ...] = ()
    root_volume_gb: int = 0


def _moves_within_subnet(old: ServerSize, new: ServerSize) -> bool:
    """Return whether a server's fixed IP would change although its subnet is not renumbered."""
    is_changed = bool(old.address and new.address) and old.address != new.address
    return is_changed and any(IPv4Address(old.address) in IPv4Network(cidr) for cidr in new.subnets)


@dataclass(frozen=True)
class EffectRule:
    """A rule that maps a changed property to its effect on a server, such as a restart. The first match applies.

    An empty `property` matches any change that forces a replacement. `fits` is called with the current and the desired
    sizes. `field` is the corresponding topology key.
    """

    id: str
    type: str
    property: str
    effect: ServerEffect
    reason: Text
    fits: Callable[[ServerSize, ServerSize], bool] = lambda *_: True
    field: str = ""


EFFECT_RULES = (
    EffectRule(
        "refuse-volume",
        VOLUME,
        "size",
        ServerEffect.REFUSED,
        _ACTION_DESCRIPTIONS["refuse-volume"],
        lambda old, new: old.volume_gb > new.volume_gb,
        "volume_gb",
    ),
    EffectRule(
        "refuse-disk",
        INSTANCE,
        "flavorId",
        ServerEffect.REFUSED,
        _ACTION_DESCRIPTIONS["refuse-disk"],
        lambda old, new: old.disk_gb > new.disk_gb > 0,
        "disk_gb",
    ),
    EffectRule(
        "refuse-address",
        PORT,
        "fixedIps",
        ServerEffect.REFUSED,
        Text("the address of a running server cannot change", "运行中的服务器不能更改地址"),
        _moves_within_subnet,
        "address",
    ),
    EffectRule(
        "fix-address",
        PORT,
        "fixedIps",
        ServerEffect.READDRESSES,
        Text(
            "given a fixed IP address: unreachable until they are restarted or renew their DHCP lease",
            "改用固定地址：重启或续订 DHCP 租约之前无法访问",
        ),
        lambda old, new: new.address not in {"", old.pool_address} and not old.address,
    ),
    EffectRule(
        "resize-without-root",
        INSTANCE,
        "flavorId",
        ServerEffect.RESIZES,
        Text(
            "restarted to be resized; their root volumes do not grow until you extend them in Cinder",
            "重启以调整规格；其系统盘为云硬盘，须在 Cinder 中另行扩容",
        ),
        lambda old, new: bool(old.root_volume_gb) and new.disk_gb > old.disk_gb,
    ),
    EffectRule("resize", INSTANCE, "flavorId", ServerEffect.RESIZES, _ACTION_DESCRIPTIONS["resize"]),
    EffectRule("power", INSTANCE, "powerState", ServerEffect.RESTARTS, Text("stopped or started", "停止或启动")),
    EffectRule(
        "replace",
        INSTANCE,
        "",
        ServerEffect.REPLACES,
        Text("re-created: their disks are deleted", "重新创建：原磁盘将删除"),
    ),
)


class StackServer(NamedTuple):
    name: str
    site: str
    stack: str


@dataclass(frozen=True)
class AffectedServers:
    """Servers of one service or application that a plan affects in the same way.

    `service` is empty for the servers of an application.
    """

    rule: EffectRule
    owner: str
    service: str
    servers: tuple[StackServer, ...]
    was: ServerSize
    wanted: ServerSize
    pause: WritePause | None = None

    def document(self) -> dict[str, Any]:
        return {
            "rule": self.rule.id,
            "effect": str(self.rule.effect),
            "reason": self.rule.reason._asdict(),
            "owner": self.owner,
            "servers": [server.name for server in self.servers],
            **serialize_write_pause(self.pause),
        }


@dataclass(frozen=True)
class StackChanges:
    """The data needed to predict how one stack's changes affect servers: the changes, and desired and current sizes.

    `disks` maps a flavor name to its disk size in GB.
    """

    stack: str
    site: str
    changes: tuple[ResourceChange, ...]
    sets: tuple[ServerSet, ...]
    was: Mapping[str, ServerSize]
    disks: Mapping[str, int]
    subnets: tuple[str, ...] = ()


def may_affect_server(change: ResourceChange) -> bool:
    """Return whether a change may affect an existing server."""
    return any(_rule_matches(rule, change) for rule in EFFECT_RULES)


def find_affected_servers(
    stacks: Iterable[StackChanges], pause: Callable[[str], WritePause | None]
) -> Iterator[AffectedServers]:
    """Yield the servers that planned changes affect, grouped across sites by service or application and by effect.

    `pause` returns how long a service stops accepting writes during a rolling restart.
    """
    found: dict[tuple[str, str, str, ServerSize, ServerSize], list[StackServer]] = {}
    for stack in stacks:
        set_by_server = {server.name: server_set for server_set in stack.sets for server in server_set.servers}
        addresses = {server.name: server.address or "" for server_set in stack.sets for server in server_set.servers}
        for change in filter(may_affect_server, stack.changes):
            if owner := set_by_server.get(name_of(change.urn)):
                server = StackServer(name_of(change.urn), stack.site, stack.stack)
                was, wanted = (
                    stack.was.get(server.name, ServerSize()),
                    ServerSize(stack.disks[owner.flavor], owner.volume_gb),
                )
                if change.type == PORT:
                    wanted = wanted._replace(address=addresses[server.name], subnets=stack.subnets)
                else:  # ignore the address so that servers of the same size are grouped
                    was = was._replace(address="", pool_address="")
                if rule := next(
                    (rule for rule in EFFECT_RULES if _rule_matches(rule, change) and rule.fits(was, wanted)), None
                ):
                    key = (rule.id, owner.service or owner.name, owner.service or "", was, wanted)
                    found.setdefault(key, []).append(server)
    rules = {rule.id: rule for rule in EFFECT_RULES}
    for (rule_id, owner_name, service, was, wanted), servers in found.items():
        stops = pause(service) if service and rules[rule_id].effect in RESTARTING_EFFECTS else None
        yield AffectedServers(rules[rule_id], owner_name, service, tuple(servers), was, wanted, stops)


def _rule_matches(rule: EffectRule, change: ResourceChange) -> bool:
    if rule.type != change.type:
        return False
    return change.op is Op.UPDATE and rule.property in change.keys if rule.property else change.op is Op.REPLACE


def server_sizes(resources: Iterable[Mapping[str, Any]], flavors: Mapping[str, int]) -> dict[str, ServerSize]:
    """Return the sizes of a stack's servers by name. `flavors` maps a flavor id to its disk size in GB."""
    found: dict[str, ServerSize] = {}
    for resource in resources:
        name, inputs = name_of(resource["urn"]), resource.get("inputs") or {}
        if resource["type"] == INSTANCE:
            root_gb = sum(int(device.get("volumeSize") or 0) for device in inputs.get("blockDevices") or ())
            disk_gb = flavors.get(str(inputs.get("flavorId")), 0)
            found[name] = found.get(name, ServerSize())._replace(disk_gb=disk_gb, root_volume_gb=root_gb)
        elif resource["type"] == VOLUME:
            found[name] = found.get(name, ServerSize())._replace(volume_gb=int(inputs.get("size") or 0))
        elif resource["type"] == PORT and inputs.get("fixedIps"):
            fixed = inputs["fixedIps"][0].get("ipAddress") or ""
            chosen = "" if fixed else next(iter((resource.get("outputs") or {}).get("allFixedIps") or ()), "")
            found[name] = found.get(name, ServerSize())._replace(address=fixed, pool_address=chosen)
    return found


def flavor_disk_sizes(resources: Iterable[Mapping[str, Any]]) -> dict[str, int]:
    """Return the disk size in GB of each flavor in a foundation stack, by flavor id."""
    flavors = (resource for resource in resources if resource["type"] == FLAVOR)
    return {str(flavor.get("id")): int((flavor.get("inputs") or {}).get("disk") or 0) for flavor in flavors}
