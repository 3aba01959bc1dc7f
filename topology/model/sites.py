"""The part of the topology model that describes sites and the links between them."""

from collections.abc import Mapping
from enum import StrEnum
from typing import Annotated, Literal

from pydantic import Field

from topology.model.values import (
    Address,
    CloudEntry,
    CommandLine,
    Duration,
    JumpHostAddress,
    Name,
    Network,
    OpenStackName,
    Positive,
    Strict,
    TimeServer,
    Title,
    Titles,
)
from topology.model.whole_servers import Ceph, Movers

RoleName = Literal["manager", "member", "reader"]
PreflightCheckId = Literal[
    "P01", "P02", "P03", "P04", "P05", "P06", "P07", "P08", "P09", "P10", "P11", "P12", "P13", "P14", "P15"
]


class SiteRole(StrEnum):
    ACTIVE = "active"
    DR = "dr"


class Capacity(Strict):
    """The resources available at a site: virtual CPUs, GiB of memory and TiB of block storage."""

    vcpus: Positive
    ram_gb: Positive
    disk_tb: Positive


class Location(Strict):
    """The coordinates of a site, in degrees north and east."""

    latitude: Annotated[float, Field(ge=-90, le=90, strict=True, allow_inf_nan=False)]
    longitude: Annotated[float, Field(ge=-180, le=180, strict=True, allow_inf_nan=False)]


class External(Strict):
    """A site's external network for an edge zone: an existing `network`, or the physical network to create it on.

    `cidr`, `gateway` and `pool` come from the provider. Without them the site uses its block of the zone's `cidr`.
    """

    network: OpenStackName | None = None
    physical_network: OpenStackName = "public"
    type: Literal["vlan", "flat"] = "vlan"
    segment: Annotated[int, Field(ge=1, le=4094, strict=True)] | None = None
    cidr: Network | None = None
    gateway: Address | None = None
    pool: Annotated[tuple[Address, ...], Field(max_length=2)] = ()


class Access(Strict):
    """How operators reach a site's servers; by default by a direct route from the cloud's `management` network.

    `jump` lists SSH jump hosts in order. `floating` gives each server of a service a floating IP address for SSH.
    """

    jump: Annotated[tuple[JumpHostAddress, ...], Field(max_length=4)] = ()
    floating: Annotated[bool, Field(strict=True)] = False
    management: Network | None = None


class Limits(Strict):
    """A site's timeouts: `api` for one OpenStack request, `boot` for a new server to accept SSH."""

    api: Duration = 10
    boot: Duration = 300


class PowerOff(Strict):
    """A site's out-of-band power control: `command` powers a server off, `query` exits with 0 once it is off.

    Both run without a shell, with the host name appended. `limit` is the timeout for both together.
    """

    command: CommandLine
    query: CommandLine
    limit: Duration = 60


class Site(Strict):
    """One data centre. `openstack` is its entry in clouds.yaml; the fields after `capacity` describe what exists there.

    `external` is keyed by edge zone. `images` maps topology images to Glance names or IDs. `roles` maps the standard
    Keystone roles to the names that the site uses. `waived_checks` maps preflight checks to the reason for each waiver.
    """

    role: SiteRole
    city: Name
    openstack: CloudEntry
    title: Titles = Titles()
    location: Location | None = None
    power: tuple[Name, ...] = ()
    capacity: Capacity
    external: Mapping[Name, External] = {}
    images: Mapping[Name, OpenStackName] = {}
    roles: Mapping[RoleName, OpenStackName] = {}
    availability_zone: OpenStackName | None = None
    volume_zone: OpenStackName | None = None
    volume_type: OpenStackName | None = None
    boot_from_volume: Annotated[bool, Field(strict=True)] = False
    flavor_properties: Mapping[OpenStackName, OpenStackName] = {}
    dns_servers: Annotated[tuple[Address, ...], Field(max_length=3)] = ()
    domain: OpenStackName | None = None
    access: Access = Access()
    power_off: PowerOff | None = None
    time_servers: Annotated[tuple[TimeServer, ...], Field(max_length=8)] = ()
    limits: Limits = Limits()
    movers: Movers | None = None
    ceph: Ceph | None = None
    waived_checks: Mapping[PreflightCheckId, Title] = {}


class Link(Strict):
    """A WAN link between two sites. Latency is one-way; with `transit` it may carry traffic of other sites."""

    between: tuple[Name, Name]
    kind: Literal["government-direct", "leased", "dark-fibre", "vpn"]
    latency_ms: Annotated[float, Field(ge=0, le=1000, strict=True, allow_inf_nan=False)]
    bandwidth_mbps: Positive
    carrier: Name
    duct: Name | None = None
    transit: Annotated[bool, Field(strict=True)] = False
