"""Computes what a topology requires of a site before it can be deployed there; performs no I/O."""

from collections.abc import Iterator, Mapping
from dataclasses import dataclass
from functools import cached_property
from ipaddress import IPv4Network

from stacks import duties
from stacks.edges import edge_vlans
from stacks.inputs import DepartmentInputs, FlavorInput, FoundationInputs, NetworkInput
from stacks.names import zone_network
from stacks.rollout.records import BuildRecord, BuildResult
from stacks.shards import Shard
from topology.addressing.addresses import AddressPlan
from topology.derived.whole_servers import ProtectedApplication, list_protected_applications
from topology.model import Cloud, External, Image, RoleName, Site

MAX_TRIAL_PREFIX = 26
"""The cloud name is cut to this length to leave space for the trial's `-try` suffix."""
ROLES: tuple[RoleName, ...] = ("manager", "member", "reader")


@dataclass(frozen=True)
class RequiredName:
    """The name of an object to be created, which must be unique among objects of its kind at the site."""

    kind: str
    name: str


@dataclass(frozen=True)
class EdgeNetwork:
    """The Neutron external network that an edge zone (a network zone facing the provider) requires at a site.

    `addresses` is how many IP addresses routers and servers will use in that network.
    """

    zone: str
    name: str
    given: External
    cidr: IPv4Network | None
    segment: int | None
    addresses: int


@dataclass(frozen=True)
class RequiredServers:
    """A set of identical servers, each of which needs a different compute host."""

    department: str
    name: str
    count: int
    flavor: FlavorInput
    image: str
    volume_gb: int
    volume_type: str | None = None
    root_volume_gb: int = 0

    @property
    def volumes(self) -> tuple[int, ...]:
        """The sizes of each server's volumes."""
        return tuple(size for size in (self.root_volume_gb, self.volume_gb) if size)

    @property
    def local_gb(self) -> int:
        """The disk space that each server needs on its compute host."""
        return 0 if self.root_volume_gb else self.flavor.disk_gb


@dataclass(frozen=True)
class SiteRequirements:
    """The part of a cloud that is still to be deployed at one site, and what it requires.

    `pending` are the stacks that are not fully deployed. `fresh` are the pending stacks that were never started;
    only their names and addresses must be unused. `edges` are the required external networks; there are none once
    the site's shared foundation stack is deployed.
    """

    cloud: Cloud
    site: str
    pending: tuple[Shard, ...]
    fresh: tuple[Shard, ...]
    edges: tuple[EdgeNetwork, ...]
    servers: tuple[RequiredServers, ...]
    addresses: AddressPlan

    @property
    def declared(self) -> Site:
        """The site's definition in the topology."""
        return self.cloud.sites[self.site]

    @property
    def key(self) -> str:
        """The site's key path in the topology."""
        return f"sites.{self.site}"

    @property
    def roles(self) -> Mapping[RoleName, str]:
        """The names that this site's Keystone uses for the manager, member and reader roles."""
        return {role: duties.site_role_name(self.declared, role) for role in ROLES}

    @property
    def departments(self) -> tuple[DepartmentInputs, ...]:
        return tuple(shard.typed for shard in self.pending if isinstance(shard.typed, DepartmentInputs))

    @property
    def images(self) -> Mapping[str, Image]:
        """The images of the servers that are still to be created."""
        used = {servers.image for servers in self.servers}
        return {name: image for name, image in self.cloud.images.items() if name in used}

    @cached_property
    def protected(self) -> list[ProtectedApplication]:
        """The applications whose servers are copied from or to the site."""
        return [one for one in list_protected_applications(self.cloud) if self.site in {*one.sources, one.protect.to}]

    @property
    def volumes_gb(self) -> int:
        return sum(servers.count * sum(servers.volumes) for servers in self.servers)

    @property
    def unstarted_servers(self) -> tuple[RequiredServers, ...]:
        """The server sets of departments whose deployment has not started; the site needs capacity for all of them."""
        departments = {shard.department for shard in self.fresh}
        return tuple(servers for servers in self.servers if servers.department in departments)

    @property
    def shared_objects(self) -> Mapping[str, int]:
        """How many Neutron resources the site's shared foundation stack creates in the admin project, by quota name."""
        base = next((shard.typed for shard in self.fresh if isinstance(shard.typed, FoundationInputs)), None)
        if base is None:
            return {}
        nets = len(base.zones) + sum(1 for edge in self.edges if not edge.given.network)
        rules = len(base.base_group.openings)
        return {"network": nets, "subnet": nets, "security_group": 1, "security_group_rule": rules}

    @property
    def names(self) -> tuple[RequiredName, ...]:
        """The project, group, user and flavor names that the deployment will create; none may exist yet."""
        return tuple(name for shard in self.fresh for name in _list_required_names(shard))

    @property
    def blocks(self) -> tuple[IPv4Network, ...]:
        """The address blocks of the site's servers, which other networks must route to the site."""
        tenant = (name for name, zone in self.cloud.zones.items() if zone.kind == "tenant")
        return tuple(self.addresses.site_block(zone, self.site) for zone in tenant)

    @property
    def ranges(self) -> tuple[IPv4Network, ...]:
        """The address ranges of the subnets that the deployment will create; no existing subnet may overlap them."""
        return tuple(IPv4Network(net.cidr) for shard in self.fresh for net in _list_networks(shard))


def trial_name(cloud: str) -> str:
    """Return the name of the temporary cloud that `--try` deploys, which is also the name of its only department."""
    return f"{cloud[:MAX_TRIAL_PREFIX]}-try"


def compute_requirements(
    cloud: Cloud, addresses: AddressPlan, shards: tuple[Shard, ...], site: str, records: Mapping[str, BuildRecord]
) -> SiteRequirements:
    """Return what is still to be deployed at a site; `records` are the records of the existing stacks."""
    site_shards = tuple(shard for shard in shards if shard.site == site)
    pending = tuple(s for s in site_shards if s.stack not in records or records[s.stack].result is not BuildResult.DONE)
    sizes = {
        flavor.name: flavor for s in site_shards if isinstance(s.typed, FoundationInputs) for flavor in s.typed.flavors
    }
    fresh = tuple(shard for shard in pending if shard.stack not in records)
    edges = _list_edge_networks(cloud, addresses, site, fresh) if any(s.kind == "foundation" for s in pending) else ()
    return SiteRequirements(
        cloud, site, pending, fresh, edges, tuple(_list_required_servers(pending, sizes)), addresses
    )


def _list_required_servers(shards: tuple[Shard, ...], sizes: Mapping[str, FlavorInput]) -> Iterator[RequiredServers]:
    for shard in shards:
        if isinstance(typed := shard.typed, DepartmentInputs):
            for server_set in typed.sets:
                if server_set.servers:
                    flavor = sizes[server_set.flavor]
                    yield RequiredServers(
                        typed.department,
                        server_set.name,
                        len(server_set.servers),
                        flavor,
                        server_set.image,
                        server_set.volume_gb,
                        server_set.volume_type if server_set.volume_gb or server_set.root_volume_gb else None,
                        server_set.root_volume_gb,
                    )


def _list_edge_networks(
    cloud: Cloud, addresses: AddressPlan, site: str, shards: tuple[Shard, ...]
) -> tuple[EdgeNetwork, ...]:
    planned = edge_vlans(cloud.name, addresses.edge_zones)
    return tuple(
        _build_edge_network(cloud, addresses, site, zone, planned[zone], _count_external_addresses(shards, zone))
        for zone in addresses.edge_zones
    )


def _build_edge_network(
    cloud: Cloud, addresses: AddressPlan, site: str, zone: str, vlan: int, taken: int
) -> EdgeNetwork:
    given = cloud.sites[site].external.get(zone, External())
    planned = None if given.network else addresses.site_block(zone, site)
    segment = None if given.type == "flat" else given.segment or vlan
    return EdgeNetwork(zone, zone_network(cloud.name, zone), given, given.cidr or planned, segment, taken)


def _count_external_addresses(shards: tuple[Shard, ...], zone: str) -> int:
    """Return how many external addresses departments use in an edge zone: one per router, plus floating IPs."""
    departments = [shard.typed for shard in shards if isinstance(shard.typed, DepartmentInputs)]
    floating = sum(
        len(server_set.servers)
        for typed in departments
        for server_set in typed.sets
        if server_set.floating and typed.edge_zone == zone
    )
    return floating + sum(len(typed.nets) for typed in departments if typed.edge_zone == zone)


def _list_required_names(shard: Shard) -> Iterator[RequiredName]:
    typed = shard.typed
    if isinstance(typed, DepartmentInputs):
        yield RequiredName("project", typed.department)
        yield RequiredName("group", typed.own_access.group)
        yield RequiredName("user", f"{typed.department}-builder")
        return
    yield from (RequiredName("group", group) for group in typed.groups)
    yield from (RequiredName("flavor", flavor.name) for flavor in typed.flavors)


def _list_networks(shard: Shard) -> Iterator[NetworkInput]:
    typed = shard.typed
    yield from typed.nets if isinstance(typed, DepartmentInputs) else typed.zones
