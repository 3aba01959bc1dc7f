"""What a site has, as it told: frozen values, or the reason why it did not tell."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, field
from ipaddress import IPv4Address, IPv4Network
from typing import Literal, TypeVar

from govcloud.errors import GovcloudError, OutsideFailed
from govcloud.text import Text
from inventories.origin import Origin

T = TypeVar("T")
UNASKED = OutsideFailed(Text("it was not asked", "未询问"))


def known(answer: T | GovcloudError) -> T:
    """Return the answer to a question; raises the reason where there is none."""
    if isinstance(answer, GovcloudError):
        raise answer
    return answer


@dataclass(frozen=True)
class Login:
    """The first token: how long it took, what it is good for; `regions` are those of the catalogue."""

    seconds: float
    roles: frozenset[str]
    project: str
    domain: str
    region: str
    regions: tuple[str, ...] = ()


@dataclass(frozen=True)
class Service:
    """An API of the catalogue: its newest version, and the newest microversion where it has such."""

    version: tuple[int, ...]
    micro: tuple[int, ...] = ()


@dataclass(frozen=True)
class Network:
    """A network that tenants or providers share; `physical` and `segment` say where it lies."""

    id: str
    name: str
    external: bool = False
    kind: str = ""
    physical: str = ""
    segment: int | None = None
    mark: str = ""


@dataclass(frozen=True)
class Subnet:
    """`plain` is reached by its own addresses: external, shared, or behind a router that does not translate."""

    id: str
    network: str
    name: str
    cidr: IPv4Network
    gateway: IPv4Address | None = None
    pools: tuple[tuple[IPv4Address, IPv4Address], ...] = ()
    mark: str = ""
    plain: bool = False


@dataclass(frozen=True)
class Physical:
    """The physical networks that Neutron tells of; `vlans` are first and last VLAN by name, where it says so."""

    names: frozenset[str] = frozenset()
    vlans: Mapping[str, tuple[tuple[int, int], ...]] = field(default_factory=dict)


@dataclass(frozen=True)
class Taken:
    """An object with a name that only one can have; `mark` is its description."""

    kind: str
    name: str
    mark: str = ""


@dataclass(frozen=True)
class Host:
    """A compute host; `up` when it takes new servers."""

    name: str
    zone: str
    up: bool


@dataclass(frozen=True)
class Room:
    """What is free on one compute host, overcommitment included."""

    vcpus: int
    ram_mb: int
    disk_gb: int


@dataclass(frozen=True)
class Pool:
    """A volume back end; `free_gb` is None where it has no limit or tells none."""

    name: str
    free_gb: float | None = None


@dataclass(frozen=True)
class StoredImage:
    """An image in Glance."""

    id: str
    name: str
    status: str
    visibility: str
    disk_format: str
    min_disk_gb: int = 0
    min_ram_mb: int = 0


FileKind = Literal["qcow2", "disk", "recipe", "other", "missing"]


@dataclass(frozen=True)
class ImageFile:
    """The file of an image on this machine; `disk` is a bootable raw disk, `disk_gb` the size of the disk in it."""

    kind: FileKind
    disk_gb: int = 0


@dataclass(frozen=True)
class Trial:
    """A small server was built, booted and entered in so many seconds."""

    seconds: float


@dataclass(frozen=True)
class Facts:
    """Everything that was read of a site; `twins` are sites whose entry names the same Keystone."""

    login: Login | GovcloudError = UNASKED
    twins: tuple[str, ...] = ()
    services: Mapping[str, Service | GovcloudError] | GovcloudError = UNASKED
    roles: frozenset[str] | GovcloudError = UNASKED
    networks: tuple[Network, ...] | GovcloudError = UNASKED
    subnets: tuple[Subnet, ...] | GovcloudError = UNASKED
    addresses: Mapping[str, int] | GovcloudError = UNASKED
    """addresses in use, by external network"""
    physical: Physical | GovcloudError = UNASKED
    taken: tuple[Taken, ...] | GovcloudError = UNASKED
    allowance: Mapping[str, int] | GovcloudError = UNASKED
    """what the administrator's project may still make in Neutron; -1 is no limit"""
    segments: int | GovcloudError | None = UNASKED
    """how many more networks Neutron can make for tenants, None where it does not tell"""
    rooms: tuple[Room, ...] | GovcloudError = UNASKED
    hosts: tuple[Host, ...] | GovcloudError = UNASKED
    pools: tuple[Pool, ...] | GovcloudError = UNASKED
    hypervisors: frozenset[str] | GovcloudError = UNASKED
    """the types of the hypervisors, as Nova names them"""
    images: tuple[StoredImage, ...] | GovcloudError = UNASKED
    files: Mapping[str, ImageFile] = field(default_factory=dict)
    """by image"""
    origin: Origin | GovcloudError = UNASKED
    bundle: bool = False
    trial: Trial | GovcloudError = UNASKED
