"""The input of the change review rules: two revisions of a topology, and the workloads that are in both."""

from collections.abc import Iterator, Mapping
from dataclasses import dataclass
from datetime import date
from functools import cached_property
from pathlib import Path as FilePath
from typing import NamedTuple

from govcloud.text import NOTHING, Text
from topology.addressing.addresses import AddressPlan
from topology.addressing.slots import AddressLedger
from topology.derived.applications import DeclaredApplication, list_applications
from topology.derived.protection import list_data_needs
from topology.diagnostics.rules import Path, ValidationRule
from topology.kind_names import MANAGED_APPLICATION
from topology.model import Cloud, Service, Site, Template
from topology.review.context import ReviewContext
from topology.review.program_lines import ProgramText, read_program_texts

SHARP_CUT_FACTOR = 2
"""A size or quota that shrinks by this factor or more is reported as a sharp cut."""


class Harm(NamedTuple):
    """A warning about one harmful consequence of a topology change, such as deleted data.

    `advice` is a way to avoid the consequence other than reverting the change.
    """

    rule: ValidationRule
    path: Path
    message: Text
    advice: Text = NOTHING


@dataclass(frozen=True)
class Workload:
    """A service or an application with its servers. `spec` is the service, or the application's template.

    `name` is the name to show. `servers` has the number of servers at each site that has any.
    """

    name: str
    path: Path
    kind: str
    department: str
    tier: str | None
    zone: str
    spec: Service | Template
    servers: Mapping[str, int]
    application: DeclaredApplication | None = None

    @property
    def is_floating(self) -> bool:
        return isinstance(self.spec, Template) and self.spec.floating

    @property
    def has_disposable_servers(self) -> bool:
        """Whether this is an application that declares that its servers' disks hold nothing to keep."""
        if self.application is None:
            return False
        data = self.application.spec.data
        is_in_needs = data == "needs" or (data is None and not self.spec.volume_gb)
        return data == "none" or (is_in_needs and bool(list_data_needs(self.application)))

    @property
    def may_hold_data(self) -> bool:
        if self.application is None or list_data_needs(self.application):
            return True
        return bool(self.servers) and not self.has_disposable_servers

    @property
    def is_self_managed(self) -> bool:
        return self.application is not None and not self.application.is_managed


class WorkloadChange(NamedTuple):
    """The old and the new version of a service or application that exists in both topology revisions."""

    old: Workload
    new: Workload

    @property
    def keeps_servers(self) -> bool:
        return any(site in self.new.servers for site in self.old.servers)

    def locate(self, *keys: str) -> Path:
        """Return the topology path at which to report a changed setting of this service or application.

        This is the key in the service or in the server template, or the application's `template` key if the application
        now uses another template.
        """
        if self.old.application is None or self.new.application is None:
            return (*self.new.path, *keys)
        template = self.new.application.spec.template
        is_same = template == self.old.application.spec.template
        return ("templates", template, *keys) if template and is_same else (*self.new.path, "template")


@dataclass(frozen=True)
class CloudRevision:
    """One git revision of a cloud's topology, with its IP address plan.

    `recorded` is the content of its address ledger file, and `folder` holds its other files.
    """

    cloud: Cloud
    addresses: AddressPlan
    recorded: AddressLedger
    folder: FilePath

    @cached_property
    def workloads(self) -> Mapping[Path, Workload]:
        """The services and applications, keyed by topology path. A rename with `renamed_from` keeps the path."""
        return {one.path: one for one in _list_workloads(self.cloud)}

    @cached_property
    def program_texts(self) -> Mapping[str, ProgramText]:
        return read_program_texts(self.cloud, self.folder)


@dataclass(frozen=True)
class TopologyChange:
    """A topology change under review, from the `base` git revision to the `head` revision, on the date `today`."""

    base: CloudRevision
    head: CloudRevision
    today: date

    @property
    def before(self) -> Cloud:
        return self.base.cloud

    @property
    def after(self) -> Cloud:
        return self.head.cloud

    @cached_property
    def workloads(self) -> tuple[WorkloadChange, ...]:
        """The services and applications that are in both revisions with the same kind."""
        pairs = ((self.base.workloads.get(path), new) for path, new in self.head.workloads.items())
        return tuple(WorkloadChange(old, new) for old, new in pairs if old and old.kind == new.kind)

    def pair_sites(self) -> Iterator[tuple[str, Site, Site]]:
        """Yield the name, the old and the new version of each site that is in both revisions."""
        return pair_entries(self.before.sites, self.after.sites)

    def pair_services(self) -> Iterator[tuple[str, Service, Service]]:
        """Yield the name, old version and new version of each service that has the same kind in both revisions."""
        pairs = pair_entries(self.before.declared_services, self.after.declared_services)
        return ((name, old, new) for name, old, new in pairs if old.kind == new.kind)

    def pair_applications(self) -> Iterator[tuple[DeclaredApplication, DeclaredApplication]]:
        """Yield the old and the new version of each application that is in both revisions."""
        pairs = ((old.application, new.application) for old, new in self.workloads)
        return ((old, new) for old, new in pairs if old and new)


def pair_entries[Entry](old: Mapping[str, Entry], new: Mapping[str, Entry]) -> Iterator[tuple[str, Entry, Entry]]:
    """Yield the name, the old and the new value of each entry that is in both mappings."""
    return ((name, old[name], entry) for name, entry in new.items() if name in old)


def is_sharp_cut(old: float, new: float) -> bool:
    return old > 0 and new * SHARP_CUT_FACTOR <= old


def _list_workloads(cloud: Cloud) -> Iterator[Workload]:
    context = ReviewContext(cloud)
    for name, service in cloud.declared_services.items():
        servers = {site: service.placement[site] for site in context.sites_of(service)}
        zone = context.zone(service)
        yield Workload(name, ("services", name), service.kind, service.department, service.tier, zone, service, servers)
    for one in list_applications(cloud):
        template = cloud.get_template(one.spec)
        counts = {site: cloud.count_instances(one.spec, site) for site in cloud.sites_of(one.department)}
        servers = {site: count for site, count in counts.items() if count}
        name, tier = one.current_name, one.spec.tier
        yield Workload(name, one.path, MANAGED_APPLICATION, one.department, tier, template.zone, template, servers, one)
