"""The topology model: one government cloud as frozen, typed data."""

from collections.abc import Mapping
from ipaddress import IPv4Network, collapse_addresses
from pathlib import Path
from typing import Annotated, Any, Literal, Self

from pydantic import (
    Field,
    PrivateAttr,
    SerializerFunctionWrapHandler,
    StringConstraints,
    field_serializer,
    model_validator,
)

from topology.kind_names import MANAGED_APPLICATION
from topology.model.applications import Application, sort_by_dependencies
from topology.model.billing import Billing, DemandRequest, Owner
from topology.model.data_flows import DataFlow, Wave
from topology.model.flows import ExternalSystem, NetworkFlow
from topology.model.oversight import Accepted, AcceptedDrift, Drill, Duties, Party, Rules, Supervisor
from topology.model.rehearsals import Rehearsals
from topology.model.releases import (
    DEFAULT,
    DEFAULT_ARCHITECTURE,
    DEFAULT_IMAGE,
    RELEASES,
    Architecture,
    Platform,
    Suite,
)
from topology.model.renames import (
    CurrentNames,
    collect_current_names,
    translate_acceptances,
    translate_departments,
    translate_services,
)
from topology.model.sites import (
    Access,
    Capacity,
    External,
    Limits,
    Link,
    Location,
    PowerOff,
    RoleName,
    Site,
    SiteRole,
)
from topology.model.values import (
    Address,
    CloudEntry,
    CommandLine,
    Count,
    Day,
    DomainSuffix,
    Duration,
    Login,
    Name,
    Network,
    Port,
    Positive,
    PublicKey,
    Size,
    Strict,
    TimeServer,
    TimeZone,
    Titles,
    Webhook,
)
from topology.model.workloads import (
    DATABASE_KINDS,
    NO_SERVERS,
    Department,
    FlavorSize,
    Opening,
    Quota,
    Service,
    ServiceKind,
    Template,
)

# The model's other parts and the value types are part of this module's interface.
__all__ = [
    "DEFAULT", "RELEASES", "Accepted", "AcceptedDrift", "Access", "Address", "Application", "Capacity", "Cloud",
    "CloudEntry", "CommandLine", "Count", "Day", "Department", "Drill", "Duration", "Duties", "DutyName", "External",
    "FlavorSize", "Image", "Limits", "Link", "Location", "Login", "Name", "Network", "Opening", "Party", "Port",
    "Positive", "PowerOff", "PublicKey", "Quota", "RoleName", "Rules", "Service", "ServiceKind", "Site", "SiteRole",
    "Size", "Strict", "Suite", "Supervisor", "Template", "Tier", "TimeServer", "TimeZone", "Titles", "Webhook", "Zone",
]  # fmt: skip

DutyName = Literal["supervise", "operate", "use"]


class Zone(Strict):
    """A network zone that exists at every site. An `edge` zone holds the floating IP addresses.

    An edge zone needs no `cidr` if every site declares its provider's range (`sites.*.external`).
    """

    cidr: Network | None = None
    kind: Literal["tenant", "edge"] = "tenant"
    exposure: Literal["internet", "internal", "isolated"] = "internal"
    subnet_prefix: Annotated[int, Field(ge=20, le=29, strict=True)] = 26
    title: Titles = Titles()

    @property
    def addresses(self) -> IPv4Network:
        """The zone's own CIDR. Raises ValueError for an edge zone that has none."""
        if self.cidr is None:
            raise ValueError("this zone has no range of its own")
        return self.cidr


class Tier(Strict):
    """A service tier: RTO and RPO in seconds, the claimed GB/T 20988 level, and failover and backup settings."""

    rto: Duration
    rpo: Duration
    gbt20988: Annotated[int, Field(ge=1, le=6, strict=True)]
    strict: Annotated[bool, Field(strict=True)] | None = None
    failover: Literal["lease", "fast"] = "fast"
    backup_days: Annotated[int, Field(ge=1, le=36500, strict=True)] | None = None
    backup_km: Annotated[int, Field(ge=1, le=20000, strict=True)] | None = None
    full_backup: Literal["weekly", "daily"] = "weekly"
    rehearse_every: Duration | None = None


class Image(Strict):
    """A boot image, uploaded from `file` (relative to the topology). `user` is its SSH login user.

    Without `file`, the image must already exist at every site (`sites.*.images`).
    """

    file: Annotated[str, StringConstraints(pattern=r"^[A-Za-z0-9._/-]{1,200}$")] | None = None
    disk_format: Literal["raw", "qcow2"] = "raw"
    min_disk_gb: Count = 1
    min_ram_mb: Size = 64
    user: Login = "debian"
    release: Suite = DEFAULT
    architecture: Architecture = DEFAULT_ARCHITECTURE

    def path_in(self, folder: Path) -> Path | None:
        """Return the image file's path in the topology's folder, or None if the image already exists at the sites."""
        return None if self.file is None else folder / self.file


class Cloud(Strict):
    """The root of a topology: one whole cloud. `management` is the network from which operators reach servers.

    A department or application with `renamed_from` is listed and referred to by that name, as its resources are.
    `current_names` has the names that the file uses.
    """

    cloud: Name
    title: Titles = Titles()
    time_zone: TimeZone | None = None
    sites: Annotated[Mapping[Name, Site], Field(min_length=1, max_length=8)]
    links: tuple[Link, ...] = ()
    zones: Annotated[Mapping[Name, Zone], Field(min_length=1, max_length=8)]
    management: Network = IPv4Network("10.250.0.0/16")
    internal_domains: tuple[DomainSuffix, ...] | None = None
    tiers: Mapping[Name, Tier] = {}
    images: Mapping[Name, Image] = {}
    default_image: Name = DEFAULT_IMAGE
    templates: Mapping[Name, Template] = {}
    services: Mapping[Name, Service] = {}
    departments: Mapping[Name, Department] = {}
    external_systems: Mapping[Name, ExternalSystem] = {}
    network_flows: Mapping[Name, NetworkFlow] = {}
    billing: Billing | None = None
    owners: Mapping[Name, Owner] = {}
    demand: Mapping[Name, DemandRequest] = {}
    data_flows: Mapping[Name, DataFlow] = {}
    waves: Mapping[Name, Wave] = {}
    rules: Rules = Rules()
    duties: Duties = Duties()
    drills: Mapping[Name, Drill] = {}
    rehearsals: Rehearsals | None = None
    accepted: tuple[Accepted, ...] = ()
    accepted_drift: tuple[AcceptedDrift, ...] = ()
    _current_names: CurrentNames = PrivateAttr(default_factory=CurrentNames)

    @model_validator(mode="after")
    def _use_permanent_names(self) -> Self:
        """Key renamed departments and applications by their original names, so that resource names never change."""
        names = collect_current_names(
            {name: one.renamed_from for name, one in self.departments.items()},
            {
                name: {key: application.renamed_from for key, application in one.applications.items()}
                for name, one in self.departments.items()
            },
        )
        if names:
            self._current_names = names
            self.__dict__.update(  # the model is frozen for its users
                departments=translate_departments(self.departments, names.reverse),
                services=translate_services(self.services, names.reverse),
                accepted=translate_acceptances(self.accepted, names),
            )
        return self

    @model_validator(mode="after")
    def _resolve_default_sync(self) -> Self:
        """Lower the default of `sync` to "none" for each service that cannot commit synchronously."""
        services = dict(self.services)
        for name, service in self.services.items():
            can_sync = service.kind in DATABASE_KINDS and self.spans_active_sites(service)
            if not can_sync and "sync" not in service.model_fields_set:
                # The key stays unset, so that checks and dumps can still tell a default from a choice.
                services[name] = Service.model_construct(service.model_fields_set, **{**dict(service), "sync": "none"})
        self.__dict__["services"] = services  # the model is frozen for its users
        return self

    @model_validator(mode="after")
    def _resolve_default_image(self) -> Self:
        """Give `default_image` to each template and service that names no image. Their key stays unset."""
        for section in ("templates", "services"):
            self.__dict__[section] = {  # the model is frozen for its users
                name: one
                if "image" in one.model_fields_set
                else one.model_construct(one.model_fields_set, **{**dict(one), "image": self.default_image})
                for name, one in getattr(self, section).items()
            }
        return self

    @model_validator(mode="after")
    def _add_managed_applications(self) -> Self:
        """Add a derived service for each managed application, so that its hosts are deployed like any service's.

        These services follow the declared ones, each after the applications that it needs.
        """
        owned = {
            f"{department}-{key}": (department, application)
            for department, owner in self.departments.items()
            for key, application in owner.applications.items()
            if application.program or application.needs
        }
        services = self.declared_services
        for name in sort_by_dependencies({name: application for name, (_, application) in owned.items()}):
            department, application = owned[name]
            # A declared service of the same name wins. Validation reports that, and also an unknown template.
            if application.program and application.template in self.templates and name not in services:
                services[name] = self._derive_service(department, application)
        self.__dict__["services"] = services  # the model is frozen for its users
        return self

    @field_serializer("services", mode="wrap")
    def _serialize_declared_services(self, _services: object, serialize: SerializerFunctionWrapHandler) -> Any:
        """Serialise only the services that the topology declares, omitting those derived from managed applications."""
        return serialize(translate_services(self.declared_services, self.current_names))

    @field_serializer("departments", mode="wrap")
    def _serialize_current_names(self, _departments: object, serialize: SerializerFunctionWrapHandler) -> Any:
        return serialize(translate_departments(self.departments, self.current_names))

    def _derive_service(self, department: str, application: Application) -> Service:
        template = self.get_template(application)
        holders = (need.provider for need in application.needs.values())
        counts = {site: self.count_instances(application, site) for site in self.sites_of(department)}
        return Service.model_construct(
            kind=MANAGED_APPLICATION,
            department=department,
            placement={site: count for site, count in counts.items() if count},
            tier=application.tier,
            sync="none",
            uses=tuple(name for name in dict.fromkeys((*holders, application.dns)) if name and name in self.services),
            zone=template.zone,
            flavor=template.flavor,
            image=template.image,
            volume_gb=template.volume_gb,
            openings=template.openings,
            drills=application.drills,
            title=application.title,
        )

    @property
    def name(self) -> str:
        return self.cloud

    @property
    def current_names(self) -> CurrentNames:
        return self._current_names

    @property
    def declared_services(self) -> dict[str, Service]:
        """The services that the topology lists under `services`, without those of managed applications."""
        return {name: service for name, service in self.services.items() if service.kind != MANAGED_APPLICATION}

    @property
    def releases(self) -> tuple[Suite, ...]:
        """The Debian releases of the cloud's boot images, oldest first."""
        declared = {image.release for image in self.images.values()} or {DEFAULT}
        return tuple(suite for suite in RELEASES if suite in declared)

    @property
    def architecture(self) -> Architecture:
        """The processor architecture of the services' hosts; T325 checks that they have only one."""
        images = (self.images[service.image] for service in self.services.values() if service.image in self.images)
        return next((image.architecture for image in images), DEFAULT_ARCHITECTURE)

    def release_of(self, service: str) -> Suite:
        image = self.images.get(self.services[service].image)
        return image.release if image else DEFAULT

    def get_platform(self, service: str) -> Platform:
        return Platform(self.release_of(service), self.architecture)

    def sites_of(self, department: str) -> tuple[str, ...]:
        """Return the sites at which a department has a stack, in the order of the file.

        Stacks, subnets and quotas all follow from this list, so leaving out its `existing` sites keeps them untouched.
        """
        owner = self.departments[department]
        return tuple(s for s in self.sites if (not owner.sites or s in owner.sites) and s not in owner.existing)

    def spans_active_sites(self, service: Service) -> bool:
        """Return whether a service has servers at two active sites of one city, as `sync: city` requires."""
        sites = (self.sites[name] for name, count in service.placement.items() if count and name in self.sites)
        cities = [site.city for site in sites if site.role is SiteRole.ACTIVE]
        return len(set(cities)) < len(cities)

    def of_kind(self, kind: str) -> dict[str, Service]:
        """Return the services of a kind, in the order of the file."""
        return {name: service for name, service in self.services.items() if service.kind == kind}

    def management_at(self, site: str) -> tuple[IPv4Network, ...]:
        """Return the source networks from which operators may reach a site's servers: cloud-wide and site-specific."""
        own = self.sites[site].access.management
        return tuple(collapse_addresses((self.management, own or self.management)))

    def ranges_of(self, zone: str) -> tuple[IPv4Network, ...]:
        """Return all CIDRs of a zone: its own, and the provider ranges that the sites declare for it."""
        own = self.zones[zone].cidr
        given = (site.external[zone].cidr for site in self.sites.values() if zone in site.external)
        return tuple(dict.fromkeys(net for net in (own, *given) if net is not None))

    def get_template(self, application: Application) -> Template:
        """Return an application's server template. If it runs elsewhere, that has no servers, zone or volume."""
        return self.templates[application.template] if application.template else NO_SERVERS

    def servers_of(self, application: Application, site: str) -> int:
        """Return a self-managed application's number of servers at a site; 0 for a managed application.

        The servers of a managed application are counted in its derived service.
        """
        return 0 if application.program else self.count_instances(application, site)

    def count_instances(self, application: Application, site: str) -> int:
        """Return how many servers run an application at a site, whether it is managed or not."""
        template = self.get_template(application)
        if self.sites[site].role is SiteRole.ACTIVE:
            return template.count if application.count is None else application.count
        return template.dr_count if application.dr_count is None else application.dr_count
