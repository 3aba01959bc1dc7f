"""Lists the hosts of a cloud: every server of every service, with its planned fixed IP address."""

from collections.abc import Callable, Iterator, Mapping
from dataclasses import dataclass, field
from functools import cache, cached_property, partial
from pathlib import Path
from typing import Any

from govcloud.errors import InputInvalid
from govcloud.text import Text
from stacks.fixed_ips import fixed_addresses
from topology.addressing.addresses import AddressPlan
from topology.derived.application_traffic import get_service_zone
from topology.derived.hostnames import server_name
from topology.derived.program_files import ProgramFile
from topology.kind_names import MANAGED_APPLICATION
from topology.model import Cloud, Service, SiteRole

MIB_PER_GIB = 1024
FixedAddressLookup = Callable[[str, str, str], Mapping[tuple[str, int], str]]
"""Returns the `fixed_addresses` of a department, zone and site."""


@dataclass(frozen=True)
class PlannedHost:
    """One server of a service, as planned from the topology; `number` counts from 1 within its service and site."""

    name: str
    site: str
    service: str
    number: int
    department: str
    zone: str
    address: str

    @property
    def peer(self) -> dict[str, Any]:
        """The host's name and address, as used in other hosts' variables."""
        return {"name": self.name, "address": self.address}


@dataclass(frozen=True)
class ProgramFolder:
    """The files of a managed application's program or, in `error`, why they could not be read."""

    files: tuple[ProgramFile, ...] = ()
    error: str = ""


@dataclass(frozen=True)
class HostRegistry:
    """All planned hosts of a cloud, in topology order: by service, site and number.

    `bundle` is the package directory on the Ansible controller, or None if there is none yet. `programs` has the
    files of the managed applications by application name, once they are loaded.

    Every host's variables use these look-ups, so none of them may search all hosts: that would take quadratic time.
    """

    cloud: Cloud
    addresses: AddressPlan
    hosts: tuple[PlannedHost, ...]
    bundle: Path | None = None
    programs: Mapping[str, ProgramFolder] = field(default_factory=dict)

    @cached_property
    def by_name(self) -> dict[str, PlannedHost]:
        return {host.name: host for host in self.hosts}

    @cached_property
    def platform_hosts(self) -> tuple[PlannedHost, ...]:
        """The hosts of the declared services. They precede those of managed applications."""
        return tuple(host for host in self.hosts if self.service(host).kind != MANAGED_APPLICATION)

    @cached_property
    def find_fixed_addresses(self) -> FixedAddressLookup:
        return cache(partial(fixed_addresses, self.cloud, self.addresses))

    @cached_property
    def _by_service(self) -> dict[str, list[PlannedHost]]:
        return self._group_hosts(lambda host: host.service)

    @cached_property
    def _by_kind(self) -> dict[str, list[PlannedHost]]:
        return self._group_hosts(lambda host: self.service(host).kind)

    def _group_hosts(self, key: Callable[[PlannedHost], str]) -> dict[str, list[PlannedHost]]:
        groups: dict[str, list[PlannedHost]] = {}
        for host in self.hosts:
            groups.setdefault(key(host), []).append(host)
        return groups

    def of_service(self, service: str, site: str | None = None) -> tuple[PlannedHost, ...]:
        """Return the hosts of a service, at one site or at all sites."""
        return tuple(h for h in self._by_service.get(service, ()) if site in {None, h.site})

    def of_site_role(self, service: str, role: SiteRole) -> tuple[PlannedHost, ...]:
        """Return the hosts of a service at the active sites or at the DR sites, according to `role`."""
        return tuple(h for h in self.of_service(service) if self.cloud.sites[h.site].role is role)

    def of_kind(self, kind: str) -> tuple[PlannedHost, ...]:
        return tuple(self._by_kind.get(kind, ()))

    def service(self, host: PlannedHost) -> Service:
        return self.cloud.services[host.service]

    def city(self, host: PlannedHost) -> str:
        return self.cloud.sites[host.site].city

    def role(self, host: PlannedHost) -> SiteRole:
        return self.cloud.sites[host.site].role

    def sites_local_first(self, site: str) -> tuple[str, ...]:
        """Return all site names: this site first, then the others in topology order."""
        return (site, *(other for other in self.cloud.sites if other != site))


def build_host_registry(cloud: Cloud, addresses: AddressPlan) -> HostRegistry:
    """Return every host that the topology calls for, each with its name and planned fixed IP address.

    Raises InputInvalid if two hosts would get the same name (Patroni could then silently lose its synchronous
    standby), or if a service is placed at a site that its department does not use.
    """
    find_addresses = cache(partial(fixed_addresses, cloud, addresses))
    hosts = tuple(host for name in cloud.services for host in _plan_service_hosts(cloud, find_addresses, name))
    seen: dict[str, PlannedHost] = {}
    for host in hosts:
        if host.name in seen:
            raise _duplicate_name_error(host, seen[host.name])
        seen[host.name] = host
    return HostRegistry(cloud, addresses, hosts)


def _plan_service_hosts(cloud: Cloud, find_addresses: FixedAddressLookup, name: str) -> Iterator[PlannedHost]:
    service = cloud.services[name]
    zone = get_service_zone(cloud, name)
    for site in cloud.sites:
        count = service.placement.get(site, 0)
        if not count:
            continue
        if site not in cloud.sites_of(service.department):
            raise _department_not_at_site_error(name, site, service.department)
        planned = find_addresses(service.department, zone, site)
        for number in range(1, count + 1):
            host = server_name(f"{name}-{site}", number)
            yield PlannedHost(host, site, name, number, service.department, zone, planned[name, number])


def _duplicate_name_error(first: PlannedHost, other: PlannedHost) -> InputInvalid:
    return InputInvalid(
        Text(
            f"services {other.service} and {first.service} would both have a host named {first.name}",
            f"服务 {other.service} 与 {first.service} 会有同名成员 {first.name}",
        ),
        code="host-name-duplicate",
        where=f"services.{first.service}",
        fix=Text("rename one of the two services", "请重命名其中一个服务"),
    )


def _department_not_at_site_error(service: str, site: str, department: str) -> InputInvalid:
    return InputInvalid(
        Text(
            f"the service is placed at {site}, which is not a site of its department {department}",
            f"该服务部署在 {site}，但其所属部门 {department} 未使用该中心",
        ),
        code="department-not-at-site",
        where=f"services.{service}.placement",
        fix=Text(
            f"add {site} to the sites of {department}, or place the service elsewhere",
            f"请把 {site} 加入 {department} 的 sites，或改变部署位置",
        ),
    )
