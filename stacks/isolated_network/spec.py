"""Describes the network and the servers of a test failover, and the owner mark that all its resources carry."""

from __future__ import annotations

from dataclasses import dataclass
from datetime import datetime
from ipaddress import IPv4Network
from typing import Literal

MARK_PREFIX = "govcloud-test-failover"
"""This differs from the mark of a stack, so that no deployment adopts, changes or deletes a test's resources."""
MARK_KEY = "govcloud_test_failover"
"""The metadata key under which a server has its mark. Other resources have it in their description."""
SSH_PORT = 22


def build_owner_mark(cloud: str, run: str) -> str:
    return f"{MARK_PREFIX} {cloud} {run}"


@dataclass(frozen=True, order=True)
class AllowedTraffic:
    """A security group rule for one TCP port. `peer` is a CIDR."""

    direction: Literal["ingress", "egress"]
    peer: str
    port: int


@dataclass(frozen=True)
class IsolatedServerSpec:
    """A server in the test network. `service` is what it is a copy of; `volume_gb` is 0 for no volume."""

    name: str
    service: str
    address: str
    image_id: str
    flavor_id: str
    vcpus: int
    ram_gb: int
    volume_gb: int
    traffic: tuple[AllowedTraffic, ...]


@dataclass(frozen=True)
class AccessPortSpec:
    """The access server's second port, in a routed network. It accepts SSH from `sources` and can open nothing.

    If `router_id` is set, the port gets a floating IP from that router's external network.
    """

    network_id: str
    sources: tuple[str, ...]
    router_id: str = ""


@dataclass(frozen=True)
class IsolatedNetworkSpec:
    """All resources of one test failover. The servers power themselves off at `deadline`."""

    cloud: str
    run: str
    operator: str
    cidr: IPv4Network
    deadline: datetime
    public_key: str
    access: IsolatedServerSpec
    access_port: AccessPortSpec
    copies: tuple[IsolatedServerSpec, ...]
    availability_zone: str | None = None
    volume_zone: str | None = None

    @property
    def mark(self) -> str:
        return build_owner_mark(self.cloud, self.run)

    @property
    def servers(self) -> tuple[IsolatedServerSpec, ...]:
        return (self.access, *self.copies)

    @property
    def outer_traffic(self) -> tuple[AllowedTraffic, ...]:
        """The rules of the access server's routed port."""
        return tuple(AllowedTraffic("ingress", source, SSH_PORT) for source in self.access_port.sources)
