"""The input of review rules: the cloud, the servers it declares, and facts gathered on this machine."""

from collections import Counter
from collections.abc import Callable, Iterable, Iterator, Mapping
from dataclasses import dataclass, field
from datetime import UTC, date, datetime
from functools import cached_property
from typing import TYPE_CHECKING, NamedTuple

from govcloud.text import Text
from topology.derived.dependencies import list_dependencies
from topology.derived.network_flows import list_source_applications
from topology.derived.protection import Protection, list_protection
from topology.derived.whole_servers import count_servers_by_site
from topology.diagnostics.findings import Severity
from topology.diagnostics.review_rule import FileProblem, ReviewRule
from topology.diagnostics.rules import Path, Problem, ValidationRule
from topology.language.positions import Places
from topology.model import Cloud, FlavorSize, Service, SiteRole, Tier

if TYPE_CHECKING:
    from topology.addressing.addresses import AddressPlan
    from topology.derived.calendars import CalendarSchedule
    from topology.derived.service_kind import ServiceDependency
    from topology.review.image_files import ImageFile
    from topology.review.program_lines import ProgramText


class TieredWorkload(NamedTuple):
    """An application or service that has a tier, with its topology path, the tier, and the sites of its servers.

    `name` is the name of the tier.
    """

    path: Path
    name: str
    tier: Tier
    sites: tuple[str, ...]


class ServerSet(NamedTuple):
    """The identical servers of one application or service at one site. `path` is their owner's topology path.

    `service` is the name of the service or managed application, and is empty for a self-managed application.
    `has_fixed_addresses` is false if the servers get their addresses from the subnet's allocation pool.
    """

    path: Path
    department: str
    site: str
    zone: str
    servers: int
    flavor: FlavorSize
    volume_gb: int
    floating: bool
    tier: str | None
    service: str = ""
    has_fixed_addresses: bool = False
    boots_from_volume: bool = False

    @property
    def storage_gb(self) -> int:
        """The block storage of each server."""
        return self.volume_gb + self.boots_from_volume * self.flavor.disk_gb


@dataclass(frozen=True)
class ReviewContext:
    """A validated cloud with the derived data that review rules share.

    `schedules` is keyed by calendar expression, and is None if systemd is unavailable. `images` is keyed by image name.
    `program_texts` and `artifact_checksums` are keyed by their path relative to the topology.
    `support_date` is the day with which ends of life are compared.
    """

    cloud: Cloud
    schedules: Mapping[str, CalendarSchedule] | None = None
    images: Mapping[str, ImageFile] = field(default_factory=dict)
    places: Places = field(default_factory=lambda: Places(""))
    program_texts: Mapping[str, ProgramText] = field(default_factory=dict)
    now: datetime = field(default_factory=lambda: datetime.now(UTC))
    artifact_checksums: Mapping[str, str] = field(default_factory=dict)
    addresses: AddressPlan | None = None
    support_date: date = date.min

    @cached_property
    def active_sites(self) -> tuple[str, ...]:
        return tuple(name for name, site in self.cloud.sites.items() if site.role is SiteRole.ACTIVE)

    @cached_property
    def server_sets(self) -> tuple[ServerSet, ...]:
        return tuple(server_set for server_set in _list_server_sets(self.cloud) if server_set.servers)

    @cached_property
    def demand(self) -> dict[str, Counter[str]]:
        """The vCPUs, memory, disk and other resources that the declared servers need, by site."""
        by_site: dict[str, list[ServerSet]] = {site: [] for site in self.cloud.sites}
        for one in self.server_sets:
            by_site[one.site].append(one)
        return {site: sum_resources(sets) for site, sets in by_site.items()}

    @cached_property
    def protection(self) -> tuple[Protection, ...]:
        return list_protection(self.cloud)

    @cached_property
    def tiered_workloads(self) -> tuple[TieredWorkload, ...]:
        return tuple(_list_tiered_workloads(self))

    @cached_property
    def needs(self) -> tuple[tuple[str, ServiceDependency, str], ...]:
        """The required dependencies of all services, as (service, dependency, service that provides it)."""
        return tuple(
            (name, need, found[0])
            for name, need, found in list_dependencies(self.cloud)
            if len(found) == 1 and not need.optional and not need.many
        )

    def sites_of(self, service: Service) -> tuple[str, ...]:
        """Return the sites where a service has servers, in file order."""
        return tuple(site for site in self.cloud.sites if service.placement.get(site))

    def cities(self, sites: tuple[str, ...]) -> tuple[str, ...]:
        return tuple(dict.fromkeys(self.cloud.sites[site].city for site in sites))

    def tier(self, name: str | None) -> Tier | None:
        return None if name is None else self.cloud.tiers[name]

    def zone(self, service: Service) -> str:
        """Return a service's zone, which defaults to the first tenant zone in the file."""
        return service.zone or next(name for name, zone in self.cloud.zones.items() if zone.kind == "tenant")

    @cached_property
    def _links_by_pair(self) -> dict[frozenset[str], list[int]]:
        indexes_by_pair: dict[frozenset[str], list[int]] = {}
        for index, link in enumerate(self.cloud.links):
            indexes_by_pair.setdefault(frozenset(link.between), []).append(index)
        return indexes_by_pair

    def links_between(self, one: str, other: str) -> list[int]:
        """Return the indexes of the links between two sites."""
        return self._links_by_pair.get(frozenset({one, other}), [])


ReviewCheck = Callable[[ReviewContext], Iterator[Problem | FileProblem]]


def warning_rule(number: str, en: str, zh: str, run: ReviewCheck) -> ReviewRule:
    """Return a review rule whose findings are warnings."""
    return ReviewRule(ValidationRule(number, Text(en, zh), Severity.WARNING), run)


def note_rule(number: str, en: str, zh: str, run: ReviewCheck) -> ReviewRule:
    """Return a review rule for advice or a guess, whose findings do not fail `--strict`."""
    return ReviewRule(ValidationRule(number, Text(en, zh), Severity.NOTE), run)


def error_rule(number: str, en: str, zh: str, run: ReviewCheck) -> ReviewRule:
    """Return a review rule whose findings are errors, for configurations that can never work."""
    return ReviewRule(ValidationRule(number, Text(en, zh)), run)


def get_data_capacity_gb(service: Service) -> int:
    """Return how many GiB each server of a service has for data: its volume's size, or its root disk's without one."""
    return service.volume_gb or service.flavor.disk_gb


def sum_resources(sets: Iterable[ServerSet]) -> Counter[str]:
    """Return the resources that the servers need, keyed by quota name. `disk_gb` is block storage."""
    total: Counter[str] = Counter()
    for one in sets:
        total["servers"] += one.servers
        total["vcpus"] += one.servers * one.flavor.vcpus
        total["ram_gb"] += one.servers * one.flavor.ram_gb
        total["disk_gb"] += one.servers * one.storage_gb
        total["volumes"] += one.servers * (bool(one.volume_gb) + one.boots_from_volume)
        total["floating_addresses"] += one.servers * one.floating
    return total


def _list_tiered_workloads(context: ReviewContext) -> Iterator[TieredWorkload]:
    cloud = context.cloud
    for name, service in cloud.declared_services.items():
        # The placement of etcd members is checked by the quorum rules instead.
        if service.tier and service.kind != "etcd":
            path: Path = ("services", name, "placement")
            yield TieredWorkload(path, service.tier, cloud.tiers[service.tier], context.sites_of(service))
    for name, department in cloud.departments.items():
        for title, application in department.applications.items():
            sites = tuple(count_servers_by_site(cloud, name, application))
            path = ("departments", name, "applications", title)
            yield TieredWorkload(path, application.tier, cloud.tiers[application.tier], sites)


def _list_server_sets(cloud: Cloud) -> Iterator[ServerSet]:
    sources = list_source_applications(cloud)
    for name, department in cloud.departments.items():
        for site in cloud.sites_of(name):
            for title, application in department.applications.items():
                if not application.template:
                    continue
                shape = cloud.get_template(application)
                yield ServerSet(
                    ("departments", name, "applications", title),
                    name,
                    site,
                    shape.zone,
                    cloud.count_instances(application, site),
                    shape.flavor,
                    shape.volume_gb,
                    shape.floating,
                    application.tier,
                    f"{name}-{title}" if application.program else "",
                    has_fixed_addresses=bool(application.program or application.port or f"{name}-{title}" in sources),
                    boots_from_volume=cloud.sites[site].boot_from_volume,
                )
    context = ReviewContext(cloud)
    for name, service in cloud.declared_services.items():
        for site in context.sites_of(service):
            yield ServerSet(
                ("services", name),
                service.department,
                site,
                context.zone(service),
                service.placement[site],
                service.flavor,
                service.volume_gb,
                False,
                service.tier,
                name,
                has_fixed_addresses=True,
                boots_from_volume=cloud.sites[site].boot_from_volume,
            )
