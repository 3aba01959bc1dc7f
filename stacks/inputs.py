"""The inputs of each stack's Pulumi program, as frozen plain data. Nothing else affects what the program builds."""

from collections.abc import Mapping
from dataclasses import dataclass

from stacks import names


@dataclass(frozen=True)
class FlavorInput:
    """A Nova flavor to create. Memory and disk are in GiB."""

    name: str
    vcpus: int
    ram_gb: int
    disk_gb: int


@dataclass(frozen=True)
class ImageInput:
    """A boot image to upload. `file` is relative to the topology's folder; `content` is the file's SHA-256."""

    name: str
    file: str
    content: str
    disk_format: str
    min_disk_gb: int
    min_ram_mb: int


@dataclass(frozen=True)
class ProvidedImage:
    """An existing Glance image, by name or id. Servers boot from it, and govcloud never changes it."""

    name: str
    image: str


@dataclass(frozen=True)
class NetworkInput:
    """A network with one subnet. `first` to `last` is the allocation pool; govcloud assigns the other addresses."""

    zone: str
    name: str
    cidr: str
    gateway: str
    first: str
    last: str
    dns_servers: tuple[str, ...] = ()


@dataclass(frozen=True)
class EdgeNetworkInput:
    """An external network to create for floating IPs and router gateways. `vlan` is None for a flat network."""

    net: NetworkInput
    physical_network: str
    vlan: int | None


@dataclass(frozen=True)
class ProvidedEdge:
    """An existing external network, by name or id. It is looked up and never changed."""

    zone: str
    network: str


@dataclass(frozen=True)
class RoleAssignmentInput:
    """A role assignment: a Keystone group and its role in a department's project."""

    group: str
    role: str


@dataclass(frozen=True)
class IngressRuleInput:
    """One ingress rule. Without `port` it allows all ports of the protocol; without `prefix`, any source.

    With `last_port` it allows the range from `port` to `last_port`.
    """

    protocol: str
    port: int | None
    prefix: str | None
    last_port: int | None = None


@dataclass(frozen=True)
class SecurityGroup:
    """A security group and its ingress rules."""

    name: str
    openings: tuple[IngressRuleInput, ...]


@dataclass(frozen=True)
class ServerInput:
    """One server. `address` is fixed for a service or routed application, and None if OpenStack allocates it."""

    name: str
    address: str | None


@dataclass(frozen=True)
class ServerSet:
    """The identical servers of one application or service at a site. `volume_gb` is 0 for no volume.

    `floating` gives each server a floating IP for its users; `entered` gives it one for operators' SSH access.
    `root_volume_gb` is 0 if the root disk is on the hypervisor.
    """

    name: str
    application: str | None
    service: str | None
    service_kind: str | None
    tier: str | None
    zone: str
    flavor: str
    image: str
    groups: tuple[str, ...]
    volume_gb: int
    floating: bool
    servers: tuple[ServerInput, ...]
    entered: bool = False
    volume_type: str | None = None
    root_volume_gb: int = 0


@dataclass(frozen=True)
class QuotaInput:
    """A department's quota at a site. Memory is in MiB and block storage in GiB."""

    cores: int
    ram_mb: int
    servers: int
    volumes: int
    disk_gb: int
    networks: int
    ports: int
    floating_addresses: int
    security_groups: int
    security_group_rules: int


@dataclass(frozen=True)
class FoundationInputs:
    """The inputs of the stack that holds a site's shared resources. `openstack` is the site's clouds.yaml entry."""

    cloud: str
    site: str
    openstack: str
    roles: tuple[str, ...]
    groups: tuple[str, ...]
    flavors: tuple[FlavorInput, ...]
    images: tuple[ImageInput, ...]
    edges: tuple[EdgeNetworkInput, ...]
    zones: tuple[NetworkInput, ...]
    base_group: SecurityGroup
    provided_edges: tuple[ProvidedEdge, ...] = ()
    provided_images: tuple[ProvidedImage, ...] = ()
    domain: str | None = None
    flavor_properties: tuple[tuple[str, str], ...] = ()

    @property
    def stack(self) -> str:
        return names.stack_name(self.cloud, self.site, names.FOUNDATION)


@dataclass(frozen=True)
class DepartmentInputs:
    """The inputs of one department's stack at one site. `foundation` names the stack of the shared resources."""

    cloud: str
    site: str
    openstack: str
    foundation: str
    department: str
    quota: QuotaInput
    access: tuple[RoleAssignmentInput, ...]
    own_access: RoleAssignmentInput
    builder_role: str
    edge_zone: str | None
    edge_network: str | None
    availability_zone: str | None
    nets: tuple[NetworkInput, ...]
    security_groups: tuple[SecurityGroup, ...]
    sets: tuple[ServerSet, ...]
    domain: str | None = None
    volume_zone: str | None = None

    @property
    def stack(self) -> str:
        return names.stack_name(self.cloud, self.site, names.department_shard(self.department))


ShardInputs = FoundationInputs | DepartmentInputs
PlainData = Mapping[str, object]
