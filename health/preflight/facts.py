"""The facts that preflight reads from a site. Each is an immutable value, or the error that prevented reading it."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, field
from ipaddress import IPv4Address, IPv4Network
from typing import Literal, TypeVar

from govcloud.errors import GovcloudError, OutsideFailed
from govcloud.text import Text
from inventories.origin import Origin

T = TypeVar("T")
UNASKED = OutsideFailed(Text("not queried", "未查询"), code="preflight-fact-unread")


def known(answer: T | GovcloudError) -> T:
    """Return the value of a fact, or raise the error that prevented reading it."""
    if isinstance(answer, GovcloudError):
        raise answer
    return answer


@dataclass(frozen=True)
class Login:
    """The result of the Keystone login: its duration, the token's roles and scope, and the catalog's regions."""

    seconds: float
    roles: frozenset[str]
    project: str
    domain: str
    region: str
    regions: tuple[str, ...] = ()


@dataclass(frozen=True)
class Service:
    """The newest version of an OpenStack API, and its newest microversion if it has any."""

    version: tuple[int, ...]
    micro: tuple[int, ...] = ()


@dataclass(frozen=True)
class Network:
    """A shared, external or provider network in Neutron, with its physical network and segmentation id."""

    id: str
    name: str
    external: bool = False
    kind: str = ""
    physical: str = ""
    segment: int | None = None
    mark: str = ""


@dataclass(frozen=True)
class Subnet:
    """A Neutron subnet. `without_nat` means it is external, shared, or behind a router with SNAT disabled."""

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
    """The physical networks that Neutron reports; `vlans` has their VLAN ranges (first, last) where available."""

    names: frozenset[str] = frozenset()
    vlans: Mapping[str, tuple[tuple[int, int], ...]] = field(default_factory=dict)


@dataclass(frozen=True)
class Taken:
    """An existing OpenStack object whose name must be unique; `mark` is its description, which shows its owner."""

    kind: str
    name: str
    mark: str = ""


@dataclass(frozen=True)
class Host:
    """A Nova compute host; `up` means it is running and enabled."""

    name: str
    zone: str
    up: bool


@dataclass(frozen=True)
class Room:
    """The free capacity of one compute host, including overcommit."""

    vcpus: int
    ram_mb: int
    disk_gb: int


@dataclass(frozen=True)
class Pool:
    """A Cinder storage pool; `free_gb` is None if it is unlimited or not reported."""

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
    """A local image file. The kind `disk` means a bootable raw disk; `disk_gb` is its virtual size."""

    kind: FileKind
    disk_gb: int = 0


@dataclass(frozen=True)
class Trial:
    """A successful trial deployment: the seconds it took to create a small server and log in to it."""

    seconds: float


@dataclass(frozen=True)
class Facts:
    """Everything that preflight read from one site. `twins` are the other sites that use the same Keystone."""

    login: Login | GovcloudError = UNASKED
    twins: tuple[str, ...] = ()
    services: Mapping[str, Service | GovcloudError] | GovcloudError = UNASKED
    roles: frozenset[str] | GovcloudError = UNASKED
    networks: tuple[Network, ...] | GovcloudError = UNASKED
    subnets: tuple[Subnet, ...] | GovcloudError = UNASKED
    addresses: Mapping[str, int] | GovcloudError = UNASKED
    """The number of IP addresses in use, by external network."""
    physical: Physical | GovcloudError = UNASKED
    taken: tuple[Taken, ...] | GovcloudError = UNASKED
    allowance: Mapping[str, int] | GovcloudError = UNASKED
    """The remaining Neutron quota of the admin project, by resource; -1 means unlimited."""
    segments: int | GovcloudError | None = UNASKED
    """How many more tenant networks Neutron can create; None if it does not report that."""
    rooms: tuple[Room, ...] | GovcloudError = UNASKED
    hosts: tuple[Host, ...] | GovcloudError = UNASKED
    pools: tuple[Pool, ...] | GovcloudError = UNASKED
    hypervisors: frozenset[str] | GovcloudError = UNASKED
    """The hypervisor types, as Nova names them."""
    images: tuple[StoredImage, ...] | GovcloudError = UNASKED
    files: Mapping[str, ImageFile] = field(default_factory=dict)
    """The local image files, by image name."""
    origin: Origin | GovcloudError = UNASKED
    bundle: bool = False
    trial: Trial | GovcloudError = UNASKED
