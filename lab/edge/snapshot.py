"""A snapshot of the Neutron objects that a site's booted servers depend on."""

from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import NamedTuple

TAP_PREFIX = "tap"
SHORT_ID_LENGTH = 11
"""How many characters of a Neutron UUID fit in a Linux interface name."""


def tap_name(port: str) -> str:
    """Return the name of the edge router's tap interface for a booted server's Neutron port."""
    return f"{TAP_PREFIX}{port[:SHORT_ID_LENGTH]}"


def bridge_name(network: str) -> str:
    """Return the name of the edge router's bridge for a Neutron network."""
    return f"br-{network[:SHORT_ID_LENGTH]}"


class FixedIp(NamedTuple):
    subnet: str
    address: str


class AddressPair(NamedTuple):
    """An allowed address pair: an additional IP address or prefix that a port may send from, and its MAC address."""

    address: str
    mac: str


@dataclass(frozen=True)
class NeutronPort:
    """A server port or a router port. For a router port, `device` is the router's ID."""

    id: str
    network: str
    mac: str
    fixed: tuple[FixedIp, ...]
    device: str
    owner: str
    groups: tuple[str, ...] = ()
    secured: bool = True
    pairs: tuple[AddressPair, ...] = ()


@dataclass(frozen=True)
class NeutronNetwork:
    id: str
    mtu: int
    external: bool


@dataclass(frozen=True)
class NeutronSubnet:
    id: str
    network: str
    cidr: str
    gateway: str | None

    @property
    def prefix_length(self) -> str:
        """The prefix length of the subnet's CIDR, such as "24"."""
        return self.cidr.rpartition("/")[2]


@dataclass(frozen=True)
class NeutronRouter:
    """A Neutron router. `gateway` is its external network. Without `snat`, its subnets are routed directly."""

    id: str
    gateway: str | None
    snat: bool
    routes: tuple[tuple[str, str], ...] = ()


@dataclass(frozen=True)
class FloatingIpMapping:
    address: str
    fixed: str
    router: str


@dataclass(frozen=True)
class NeutronRule:
    """An IPv4 security group rule. `first` and `last` are the port range, or the ICMP type and code."""

    group: str
    ingress: bool
    protocol: str | None
    first: int | None
    last: int | None
    prefix: str | None
    remote: str | None


@dataclass(frozen=True)
class NeutronSnapshot:
    """The ports of booted servers, the router ports that serve them, and the objects that those depend on.

    `members` maps each remote group used in a rule to its members' addresses.
    """

    ports: tuple[NeutronPort, ...] = ()
    router_ports: tuple[NeutronPort, ...] = ()
    networks: Mapping[str, NeutronNetwork] = field(default_factory=dict)
    subnets: Mapping[str, NeutronSubnet] = field(default_factory=dict)
    routers: tuple[NeutronRouter, ...] = ()
    floating: tuple[FloatingIpMapping, ...] = ()
    rules: tuple[NeutronRule, ...] = ()
    members: Mapping[str, tuple[str, ...]] = field(default_factory=dict)

    def list_watched_keys(self) -> frozenset[str]:
        """Return the keys whose mention in a Neutron change notification triggers a reconciliation.

        These are the IDs of the snapshot's objects, and keys for the membership of its remote security groups.
        """
        ids = {port.id for port in (*self.ports, *self.router_ports)} | {router.id for router in self.routers}
        groups = {group for port in self.ports for group in port.groups}
        return frozenset({*ids, *self.networks, *self.subnets, *groups, *(f"member:{name}" for name in self.members)})
