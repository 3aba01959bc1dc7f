"""Lists the departments' servers with the ingress rules that the topology declares, and those that Neutron has."""

from collections.abc import Iterable, Iterator
from dataclasses import dataclass, field
from ipaddress import IPv4Address, IPv4Network
from typing import Any

from inventories.outputs import ReadStackOutputs
from stacks.ingress_rules import shared_ingress_rules
from stacks.inputs import DepartmentInputs, IngressRuleInput
from stacks.rollout.site_inventory import is_port_unsecured
from stacks.rollout.workspace import Workspace

ALL_PORTS = (1, 65535)
EVERYONE = IPv4Network("0.0.0.0/0")
_PROTOCOLS = {
    None: ("tcp", "udp"),
    "0": ("tcp", "udp"),
    "tcp": ("tcp",),
    "6": ("tcp",),
    "udp": ("udp",),
    "17": ("udp",),
}
"""The transport protocols that each spelling of a Neutron rule's protocol admits."""


@dataclass(frozen=True)
class Admission:
    """An ingress rule in a form that can be compared: a range of TCP or UDP ports that is open to one network.

    `origin` is the ID of the Neutron rule, or of the port without port security. It is empty for a topology's rule.
    """

    protocol: str
    ports: tuple[int, int]
    source: IPv4Network
    origin: str = field(default="", compare=False)


@dataclass(frozen=True)
class TenantServer:
    """A department's deployed server, as the tenant isolation check sees it.

    `workload` names its service or application, and `declared` holds the ingress rules that the topology gives it.
    """

    id: str
    name: str
    site: str
    department: str
    zone: str
    workload: str
    address: IPv4Address
    floating_ip: IPv4Address | None = None
    is_managed: bool = False
    image: str = ""
    declared: frozenset[Admission] = field(default=frozenset(), compare=False)

    @property
    def label(self) -> str:
        """A name that is unique in the cloud. Self-managed servers have the same name at each site."""
        return f"{self.site}/{self.name}"

    @property
    def subnet(self) -> tuple[str, str, str]:
        return self.department, self.zone, self.site

    def get_source_address(self, target: TenantServer) -> IPv4Address:
        """Return the address from which `target` sees this server connect."""
        return self.floating_ip if self.floating_ip and self.subnet != target.subnet else self.address


def list_tenant_servers(workspace: Workspace, outputs: ReadStackOutputs) -> tuple[list[TenantServer], list[str]]:
    """Return the deployed servers of the topology, and the labels of those that are not deployed."""
    servers: list[TenantServer] = []
    missing: list[str] = []
    for shard in workspace.shards:
        if not isinstance(inputs := shard.typed, DepartmentInputs):
            continue
        deployed = {one["name"]: one for one in outputs(shard.stack).get("servers") or () if one["id"]}
        for group in inputs.sets:
            own = (rule for one in inputs.security_groups if one.name in group.groups for rule in one.openings)
            declared = frozenset(convert_declared_rules((*shared_ingress_rules(workspace.cloud, shard.site), *own)))
            missing += (f"{shard.site}/{one.name}" for one in group.servers if one.name not in deployed)
            for built in (deployed[one.name] for one in group.servers if one.name in deployed):
                floating = built.get("floating") or built.get("entrance")
                server = TenantServer(
                    id=built["id"],
                    name=built["name"],
                    site=shard.site,
                    department=inputs.department,
                    zone=group.zone,
                    workload=group.name,
                    address=IPv4Address(built["address"]),
                    floating_ip=IPv4Address(floating) if floating else None,
                    is_managed=group.service is not None,
                    image=group.image,
                    declared=declared,
                )
                servers.append(server)
    return servers, missing


def convert_declared_rules(rules: Iterable[IngressRuleInput]) -> Iterator[Admission]:
    """Yield the topology's TCP and UDP ingress rules in the form in which they are compared with Neutron's."""
    for rule in rules:
        if rule.protocol != "icmp":
            ports = (rule.port, rule.last_port or rule.port) if rule.port else ALL_PORTS
            yield Admission(rule.protocol, ports, IPv4Network(rule.prefix or EVERYONE))


def read_admissions(_site: str, connection: Any) -> dict[str, set[Admission]]:
    """Return the effective IPv4 ingress rules of a site's servers, by server ID. Raises openstacksdk's exceptions."""
    ports = list(connection.network.ports())
    members: dict[str, list[str]] = {}
    for port in ports:
        for group in port.security_group_ids or ():
            members.setdefault(group, []).extend(fixed["ip_address"] for fixed in port.fixed_ips)
    by_group: dict[str, list[Admission]] = {}
    for rule in connection.network.security_group_rules(direction="ingress", ether_type="IPv4"):
        if rule.remote_address_group_id:
            sources = connection.network.get_address_group(rule.remote_address_group_id).addresses
        elif rule.remote_group_id:
            sources = members.get(rule.remote_group_id, ())
        else:
            sources = (rule.remote_ip_prefix or str(EVERYONE),)
        opened = rule.port_range_min or ALL_PORTS[0], rule.port_range_max or ALL_PORTS[1]
        by_group.setdefault(rule.security_group_id, []).extend(
            Admission(protocol, opened, IPv4Network(source, strict=False), rule.id)
            for protocol in _PROTOCOLS.get(rule.protocol, ())
            for source in sources
            if ":" not in source
        )
    by_server: dict[str, set[Admission]] = {}
    for port in ports:
        admitted = by_server.setdefault(port.device_id, set())
        admitted.update(one for group in port.security_group_ids or () for one in by_group.get(group, ()))
        if is_port_unsecured(port):
            admitted.update(Admission(protocol, ALL_PORTS, EVERYONE, port.id) for protocol in _PROTOCOLS[None])
    return by_server
