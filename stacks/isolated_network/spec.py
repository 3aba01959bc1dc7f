"""Describes the isolated network and the servers of a test failover, and the owner label on all its resources."""

from dataclasses import dataclass
from datetime import datetime
from ipaddress import IPv4Network
from typing import Literal

MARK_PREFIX = "govcloud-test-failover"
"""The first word of the owner label on a test failover's resources.

It differs from that of a stack's label, so that no deployment adopts, changes or deletes a test's resources.
"""
MARK_KEY = "govcloud_test_failover"
"""The Nova metadata key for a test server's owner label. Other resources have the label in their description."""
SSH_PORT = 22
BOOT_TEST_PREFIX = "test-boot-"
"""The beginning of the run ID of a test that boots recovery points."""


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
    """A server to create in a test failover's network, as a copy of `service`. `volume_gb` is 0 for no volume."""

    name: str
    service: str
    address: str
    image_id: str
    flavor_id: str
    vcpus: int
    ram_gb: int
    volume_gb: int
    traffic: tuple[AllowedTraffic, ...]
    volume_type: str | None = None
    root_volume_gb: int = 0
    """0 if the root disk is on the hypervisor."""


@dataclass(frozen=True)
class AccessPortSpec:
    """The port through which operators reach a test failover's access server (jump host) from a routed network.

    The port accepts SSH from `sources` and allows no outgoing connections.

    If `router_id` is set, the port gets a floating IP from that router's external network.
    """

    network_id: str
    sources: tuple[str, ...]
    router_id: str = ""


@dataclass(frozen=True)
class IsolatedRunSpec:
    """The owner of one test failover's resources, and the time at which they are due for removal."""

    cloud: str
    run: str
    operator: str
    deadline: datetime

    @property
    def mark(self) -> str:
        return build_owner_mark(self.cloud, self.run)


@dataclass(frozen=True)
class IsolatedNetworkSpec(IsolatedRunSpec):
    """The network and servers to create for one test failover. The servers power themselves off at `deadline`."""

    cidr: IPv4Network
    public_key: str
    access: IsolatedServerSpec
    access_port: AccessPortSpec
    copies: tuple[IsolatedServerSpec, ...]
    availability_zone: str | None = None
    volume_zone: str | None = None

    @property
    def servers(self) -> tuple[IsolatedServerSpec, ...]:
        return (self.access, *self.copies)

    @property
    def outer_traffic(self) -> tuple[AllowedTraffic, ...]:
        """The security group rules of the port through which operators reach the test's access server (jump host)."""
        return tuple(AllowedTraffic("ingress", source, SSH_PORT) for source in self.access_port.sources)
