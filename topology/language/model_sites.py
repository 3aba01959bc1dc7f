"""The part of the topology model that describes sites and the links between them."""

from __future__ import annotations

from collections.abc import Mapping
from enum import StrEnum
from typing import Annotated, Literal

from pydantic import Field

from topology.language.values import (
    Address,
    CloudEntry,
    CommandLine,
    Duration,
    ForeignName,
    Jump,
    Name,
    Network,
    Positive,
    Strict,
    TimeServer,
    Titles,
)

RoleName = Literal["manager", "member", "reader"]


class SiteRole(StrEnum):
    ACTIVE = "active"
    DR = "dr"


class Capacity(Strict):
    """What one site offers: virtual CPUs, GiB of memory, TiB of block storage."""

    vcpus: Positive
    ram_gb: Positive
    disk_tb: Positive


class Location(Strict):
    """Where a site stands, in degrees north and east."""

    latitude: Annotated[float, Field(ge=-90, le=90, strict=True, allow_inf_nan=False)]
    longitude: Annotated[float, Field(ge=-180, le=180, strict=True, allow_inf_nan=False)]


class External(Strict):
    """What a site gives an edge zone: a `network` that exists there, or the physical network to make one on.

    `cidr`, `gateway` and `pool` are the provider's; left out, the site has its block of the zone's own `cidr`.
    """

    network: ForeignName | None = None
    physical_network: ForeignName = "public"
    type: Literal["vlan", "flat"] = "vlan"
    segment: Annotated[int, Field(ge=1, le=4094, strict=True)] | None = None
    cidr: Network | None = None
    gateway: Address | None = None
    pool: Annotated[tuple[Address, ...], Field(max_length=2)] = ()


class Access(Strict):
    """How operators get into a site's servers; nothing named: by a direct route, from the cloud's `management`.

    `jump` are SSH hosts to pass, in order. `floating` gives each service server a floating address to be entered by.
    """

    jump: Annotated[tuple[Jump, ...], Field(max_length=4)] = ()
    floating: Annotated[bool, Field(strict=True)] = False
    management: Network | None = None


class Limits(Strict):
    """How long a site may take: `api` for one answer of its OpenStack, `boot` until a new server can be entered."""

    api: Duration = 10
    boot: Duration = 300


class PowerOff(Strict):
    """A site's own way to power a server off: `command` does it, `query` ends with 0 once it is off.

    Both are run as they stand, without a shell, with the host's name added; `limit` is for all of it.
    """

    command: CommandLine
    query: CommandLine
    limit: Duration = 60


class Site(Strict):
    """One data centre; `openstack` is its entry in clouds.yaml, what follows `capacity` is what it has already.

    `external` is by edge zone, `images` are names or ids in its Glance by image, `roles` are the names that its
    Keystone has for the roles of the duties.
    """

    role: SiteRole
    city: Name
    openstack: CloudEntry
    title: Titles = Titles()
    location: Location | None = None
    power: tuple[Name, ...] = ()
    capacity: Capacity
    external: Mapping[Name, External] = {}
    images: Mapping[Name, ForeignName] = {}
    roles: Mapping[RoleName, ForeignName] = {}
    availability_zone: ForeignName | None = None
    access: Access = Access()
    power_off: PowerOff | None = None
    time_servers: Annotated[tuple[TimeServer, ...], Field(max_length=8)] = ()
    limits: Limits = Limits()


class Link(Strict):
    """One line between two sites; latency is one way, in milliseconds; `transit` lets it carry other sites' traffic."""

    between: tuple[Name, Name]
    kind: Literal["government-direct", "leased", "dark-fibre", "vpn"]
    latency_ms: Annotated[float, Field(ge=0, le=1000, strict=True, allow_inf_nan=False)]
    bandwidth_mbps: Positive
    carrier: Name
    duct: Name | None = None
    transit: Annotated[bool, Field(strict=True)] = False
