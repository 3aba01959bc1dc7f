"""The data ("facts") that preflight reads from a site's OpenStack, such as networks, quotas and images.

Each fact is an immutable value, or the error that prevented reading it.
"""

from collections.abc import Mapping
from dataclasses import dataclass, field
from ipaddress import IPv4Address, IPv4Network
from typing import Literal

from govcloud.errors import GovcloudError, OutsideFailed
from govcloud.text import Text
from inventories.source_address import SourceAddressCheck

NOT_QUERIED = OutsideFailed(
    Text("this information was not queried from the site", "未向该中心查询此项信息"), code="preflight-fact-unread"
)


def require_fact[T](fact: T | GovcloudError) -> T:
    """Return a value that preflight read from a site. If the query failed, raise the stored error instead."""
    if isinstance(fact, GovcloudError):
        raise fact
    return fact


@dataclass(frozen=True)
class KeystoneLogin:
    """The result of the Keystone login: its duration, the token's roles and scope, and the catalog's regions."""

    seconds: float
    roles: frozenset[str]
    project: str
    """The id of the token's project; empty if the token has system or domain scope."""
    domain: str
    region: str
    regions: tuple[str, ...] = ()


@dataclass(frozen=True)
class ApiVersion:
    """The newest version of an OpenStack API, and its newest microversion if it has any."""

    version: tuple[int, ...]
    micro: tuple[int, ...] = ()


@dataclass(frozen=True)
class SiteNetwork:
    """A shared, external or provider network in Neutron, with its physical network and segmentation id."""

    id: str
    name: str
    external: bool = False
    kind: str = ""
    physical: str = ""
    segment: int | None = None
    mark: str = ""


@dataclass(frozen=True)
class SiteSubnet:
    """A Neutron subnet. `without_nat` means it is external, shared, or behind a router with SNAT disabled."""

    id: str
    network: str
    name: str
    cidr: IPv4Network
    gateway: IPv4Address | None = None
    pools: tuple[tuple[IPv4Address, IPv4Address], ...] = ()
    mark: str = ""
    without_nat: bool = False


@dataclass(frozen=True)
class PhysicalNetworks:
    """The physical networks mapped by Neutron's agents. `vlans` has their tenant VLAN ranges, if Neutron lists them."""

    names: frozenset[str] = frozenset()
    vlans: Mapping[str, tuple[tuple[int, int], ...]] = field(default_factory=dict)


@dataclass(frozen=True)
class TakenName:
    """An existing OpenStack project, group, user or flavor whose name could clash with one that the cloud needs.

    `mark` is the object's description, which holds an ownership tag if govcloud created the object.
    """

    kind: str
    name: str
    mark: str = ""


@dataclass(frozen=True)
class ComputeHost:
    """A Nova compute host; `up` means it is running and enabled."""

    name: str
    zone: str
    up: bool


@dataclass(frozen=True)
class FreeCapacity:
    """The free capacity of one compute host or shared disk pool, including overcommit.

    `disk_gb` is None for a host that takes its disks from a shared provider. `disk_size_gb` is the total disk size,
    set if the disk may be a shared pool that other hosts also report.
    """

    vcpus: int
    ram_mb: int
    disk_gb: int | None
    host: str = ""
    disk_size_gb: int | None = None


@dataclass(frozen=True)
class CinderPool:
    """A Cinder storage pool; `free_gb` is the space for new volumes, or None if it is unlimited or not reported.

    A thin-provisioned pool is oversubscribed; `physical_gb` is its actual free space.
    """

    name: str
    free_gb: float | None = None
    physical_gb: float | None = None


@dataclass(frozen=True)
class RuleTemplate:
    """A rule that Neutron adds to new security groups. `restriction` lists its protocol, ports and peer, if any."""

    direction: str
    is_ipv4: bool
    restriction: str = ""


@dataclass(frozen=True)
class GlanceImage:
    """An image in Glance."""

    id: str
    name: str
    status: str
    visibility: str
    disk_format: str
    min_disk_gb: int = 0
    min_ram_mb: int = 0
    machine: str = ""
    """The processor architecture in the image's properties, such as `aarch64`; empty if they name none."""
    cdrom_bus: str = ""


FileKind = Literal["qcow2", "disk", "recipe", "other", "missing"]


@dataclass(frozen=True)
class ImageFile:
    """A local image file. The kind `disk` means a bootable raw disk; `disk_gb` is its virtual size."""

    kind: FileKind
    disk_gb: int = 0


@dataclass(frozen=True)
class SiteConventions:
    """A site's volume types, the extra specs that all its own flavors have, and the resolvers of most subnets."""

    volume_types: tuple[str, ...] = ()
    flavor_properties: tuple[tuple[str, str], ...] = ()
    dns_servers: tuple[str, ...] = ()


@dataclass(frozen=True)
class TrialResult:
    """A successful trial deployment: the seconds it took to create a small server and log in to it."""

    seconds: float


@dataclass(frozen=True)
class ReaderTrial:
    """The result of testing the reader role: the OpenStack services that wrongly accepted a write from it."""

    writable: tuple[str, ...]


@dataclass(frozen=True)
class ServerSize:
    vcpus: int
    ram_mb: int
    disks_gb: tuple[int, ...] = ()


@dataclass(frozen=True)
class CopyFacts:
    """What a site offers for copying whole servers in `project`, the account's own. It has a role in `projects`.

    `unresolved` has the errors of the movers' network, image and flavor. `movers` are the departments that have one.
    `quota` has each limit, with what others use of it. `sizes` are those of existing servers, by ID.
    """

    project: str
    unresolved: Mapping[str, GovcloudError]
    flavor: ServerSize | None
    movers: frozenset[str]
    quota: Mapping[str, tuple[int, int]]
    projects: frozenset[str]
    sizes: Mapping[str, ServerSize] | GovcloudError


@dataclass(frozen=True)
class SiteFacts:
    """Everything that preflight read from one site. A field whose query failed holds the error instead."""

    login: KeystoneLogin | GovcloudError = NOT_QUERIED
    keystone_sharing_sites: tuple[str, ...] = ()
    services: Mapping[str, ApiVersion | GovcloudError] | GovcloudError = NOT_QUERIED
    roles: frozenset[str] | GovcloudError = NOT_QUERIED
    implied_roles: Mapping[str, frozenset[str]] | GovcloudError = NOT_QUERIED
    """The roles that each role directly implies."""
    has_domain: bool | GovcloudError = NOT_QUERIED
    """Whether the Keystone domain for the cloud's objects exists."""
    rule_templates: tuple[RuleTemplate, ...] | GovcloudError | None = NOT_QUERIED
    """Neutron's default rules for new security groups; None if this Neutron version does not support them."""
    networks: tuple[SiteNetwork, ...] | GovcloudError = NOT_QUERIED
    subnets: tuple[SiteSubnet, ...] | GovcloudError = NOT_QUERIED
    addresses: Mapping[str, int] | GovcloudError = NOT_QUERIED
    """The number of IP addresses in use, by external network."""
    physical: PhysicalNetworks | GovcloudError = NOT_QUERIED
    taken: tuple[TakenName, ...] | GovcloudError = NOT_QUERIED
    remaining_quota: Mapping[str, int] | GovcloudError = NOT_QUERIED
    """The remaining Neutron quota of the admin project, by resource; -1 means unlimited."""
    segments: int | GovcloudError | None = NOT_QUERIED
    """How many more tenant networks Neutron can create; None if it does not report that."""
    free_capacity: tuple[FreeCapacity, ...] | GovcloudError = NOT_QUERIED
    hosts: tuple[ComputeHost, ...] | GovcloudError = NOT_QUERIED
    pools: tuple[CinderPool, ...] | GovcloudError = NOT_QUERIED
    volume_types: Mapping[str, str] | GovcloudError = NOT_QUERIED
    conventions: SiteConventions | GovcloudError = NOT_QUERIED
    hypervisors: frozenset[str] | GovcloudError = NOT_QUERIED
    """The hypervisor types, as Nova names them."""
    images: tuple[GlanceImage, ...] | GovcloudError = NOT_QUERIED
    copies: CopyFacts | GovcloudError | None = NOT_QUERIED
    """None if the site has no Cinder."""
    files: Mapping[str, ImageFile] = field(default_factory=dict)
    """The local image files, by image name."""
    origin: SourceAddressCheck | GovcloudError = NOT_QUERIED
    bundle: bool = False
    trial: TrialResult | GovcloudError = NOT_QUERIED
    reader_trial: ReaderTrial | GovcloudError = NOT_QUERIED
