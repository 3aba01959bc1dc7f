"""The status of each department's application: its instances, its databases and its protection."""

from collections import ChainMap
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import asdict, dataclass, field, replace
from enum import StrEnum
from functools import cache
from typing import Any

from govcloud.parallel import Unknown
from govcloud.text import Text
from health.findings import known_or_none
from health.kinds.object_store import ObjectStoreView
from health.probes.application_agent import InstanceReading, InstanceState, JobRun
from health.probes.application_instances import (
    DomainCertificateReading,
    ObservableApplication,
    list_observable_applications,
    read_domain_certificate,
    read_instance,
    resolve_application_name,
)
from health.probes.exporter import DatabaseSize, read_host
from health.probes.gslb import DnsReading
from health.probes.http_client import ProbeClient
from health.readings import Readings
from health.service_checks import ProbeCall, load_service_checks
from health.verdicts import Verdict
from inventories.applications import ApplicationInstance
from inventories.components import DATABASE_COMPONENTS
from inventories.fleet import Fleet
from topology.derived.protection import Protection

NOT_PROBED = Unknown(Text("the probe did not run", "未执行探测"))


class ApplicationHealth(StrEnum):
    """The overall status of an application. RUNNING means that it works but is not confirmed as protected for DR."""

    HEALTHY = "healthy"
    RUNNING = "running"
    UNHEALTHY = "unhealthy"
    DOWN = "down"
    UNKNOWN = "unknown"
    NOT_PROBED = "not-probed"


@dataclass(frozen=True)
class ApplicationStatusView:
    """The status of one application. It has no `instances` if it is self-managed and has no readiness path.

    `primaries` holds whether each of its database services has a primary, or None if that is unknown. `readings` and
    `certificates` are keyed by instance, `answers` by DNS server, and `sizes` by database. `other_needs` holds whether
    each object store and application that it needs is available, or None if that is unknown.
    """

    protection: Protection
    instances: tuple[ApplicationInstance, ...] = ()
    readings: Mapping[str, InstanceReading | Unknown] = field(default_factory=dict)
    primaries: Mapping[str, bool | None] = field(default_factory=dict)
    dns_name: str = ""
    answers: Mapping[str, DnsReading | Unknown] = field(default_factory=dict)
    sizes: Mapping[str, DatabaseSize] = field(default_factory=dict)
    certificates: Mapping[str, DomainCertificateReading | Unknown] = field(default_factory=dict)
    other_needs: Mapping[str, bool | None] = field(default_factory=dict)
    kind: str = "application"
    may_lose: int | None = None
    versions: tuple[str, ...] = ()

    @property
    def name(self) -> str:
        return self.protection.application.name

    @property
    def is_managed(self) -> bool:
        return self.protection.application.is_managed

    @property
    def is_single_instance(self) -> bool:
        return self.protection.application.spec.run == "one"

    @property
    def ready_instances(self) -> tuple[str, ...]:
        """The names of the ready instances. For `run: one`, this is the holder of the lease."""
        known = ((name, known_or_none(reading)) for name, reading in self.readings.items())
        return tuple(name for name, reading in known if reading and reading.state is InstanceState.READY)

    @property
    def unreachable_instances(self) -> tuple[str, ...]:
        """The names of the instances that did not answer and may be running."""
        return tuple(name for name, one in self.readings.items() if isinstance(one, Unknown) and not one.is_refused)

    @property
    def down_databases(self) -> tuple[str, ...]:
        return tuple(service for service, has_primary in self.primaries.items() if has_primary is False)

    @property
    def down_needs(self) -> tuple[str, ...]:
        """The names of the object stores and other applications that this application depends on and that are down."""
        return tuple(name for name, is_available in self.other_needs.items() if is_available is False)

    @property
    def is_available(self) -> bool | None:
        """Whether the application has a ready instance and all its dependencies are up; None if that is unknown."""
        parts = {self._has_ready_instance, *self.primaries.values(), *self.other_needs.values()}
        if False in parts:
            return False
        return None if None in parts else True

    @property
    def _has_ready_instance(self) -> bool | None:
        if self.ready_instances:
            return True
        return None if self.unreachable_instances or not self.instances else False

    @property
    def last_job_runs(self) -> tuple[JobRun, ...]:
        """The newest run of each job that any instance reports."""
        runs = (job for one in self.readings.values() if isinstance(one, InstanceReading) for job in one.jobs)
        return tuple({job.name: job for job in sorted(runs, key=lambda job: (job.started, job.missed))}.values())

    def judge_health(self, verdict: Verdict) -> ApplicationHealth:
        """Return the overall status, given the combined verdict of the application's health rules."""
        if self.is_available is False:
            return ApplicationHealth.DOWN
        if verdict is not Verdict.PASS:
            return ApplicationHealth.UNHEALTHY if verdict is Verdict.FAIL else ApplicationHealth.UNKNOWN
        if not self.instances:
            return ApplicationHealth.NOT_PROBED
        if None in self.other_needs.values():
            return ApplicationHealth.UNKNOWN
        return ApplicationHealth.HEALTHY if self.protection.is_pass else ApplicationHealth.RUNNING

    def summary(self) -> Text:
        states = ", ".join(
            f"{instance.site} {reading.state if (reading := known_or_none(self.readings[instance.name])) else '?'}"
            for instance in self.instances
        )
        if names := ", ".join(self.down_databases):
            return Text(f"down because its database {names} is down", f"其数据库 {names} 已中断，应用随之中断")
        if names := ", ".join(self.down_needs):
            return Text(f"down because it needs {names}, which is down", f"其依赖的 {names} 已中断，应用随之中断")
        return Text(states, states)

    def document(self) -> dict[str, Any]:
        certificates = (one for one in map(known_or_none, self.certificates.values()) if one and one.names_domain)
        return {
            **self.protection.document(),
            "dns_name": self.dns_name or None,
            "instances": {instance.name: self._describe_instance(instance) for instance in self.instances},
            "database_services": {service: {"has_primary": found} for service, found in self.primaries.items()},
            "other_needs": {name: {"available": found} for name, found in self.other_needs.items()},
            "databases": {name: asdict(size) for name, size in self.sizes.items()},
            "jobs": {
                job.name: {"last_run": job.started or None, "ok": job.has_succeeded}
                | ({"missed": job.missed} if job.missed else {})
                for job in self.last_job_runs
            },
            "certificate_days": min((int(one.days_left) for one in certificates), default=None),
        }

    def _describe_instance(self, instance: ApplicationInstance) -> dict[str, Any]:
        reading = self.readings[instance.name]
        state, reason = (None, reading.reason.en) if isinstance(reading, Unknown) else (reading.state, reading.reason)
        return {"site": instance.site, "state": state and str(state), "reason": reason or None}


def list_certificate_probes(fleet: Fleet, web: ProbeClient, protection: Sequence[Protection]) -> Iterator[ProbeCall]:
    """Yield a probe of the own-domain certificate for each instance that serves a domain over TLS."""
    domains = {one.application.name: one.application.spec.domain for one in protection}
    for application in list_observable_applications(fleet):
        domain, deployed = domains.get(application.name), application.deployed
        if domain and deployed and deployed.tls and deployed.port:
            for instance in application.instances:
                yield ProbeCall(read_domain_certificate, instance.name, (web, instance.address, deployed.port, domain))


def list_application_status(
    fleet: Fleet, readings: Readings, protection: Sequence[Protection], store_views: Iterable[ObjectStoreView]
) -> list[ApplicationStatusView]:
    """Return the status of every application of the topology, whether or not it can be probed."""
    views = {view.name: view for view in _read_applications(fleet, readings, protection)}
    stores = {store.name: store.accepts_writes for store in store_views}

    @cache
    def add_needs(name: str) -> ApplicationStatusView:
        # Validation refuses circular needs, so this recursion ends.
        needs = views[name].protection.application.spec.needs.values()
        available = {need.service: stores[need.service] for need in needs if need.service and need.service in stores}
        for other in (need.application for need in needs if need.application):
            if other in views and views[other].instances:
                available[other] = add_needs(other).is_available
        return replace(views[name], other_needs=available)

    return [add_needs(name) for name in views]


def _read_applications(
    fleet: Fleet, readings: Readings, protection: Sequence[Protection]
) -> Iterator[ApplicationStatusView]:
    observable = {application.name: application for application in list_observable_applications(fleet)}
    primaries = ChainMap(*(kind.find_primaries(fleet, readings) for kind in load_service_checks()))
    sizes = _collect_sizes(fleet, readings)
    certificates = readings.of(read_domain_certificate)
    for one in protection:
        name, needs = one.application.name, one.application.list_needs("database")
        found = observable.get(name) or ObservableApplication(name, False, False, ())
        names = [instance.name for instance in found.instances]
        yield ApplicationStatusView(
            one,
            found.instances,
            {instance: readings.of(read_instance).get(instance, NOT_PROBED) for instance in names},
            {need.service: primaries[need.service] for need in needs if need.service and need.service in primaries},
            found.dns_name,
            {
                server.name: readings.of(resolve_application_name).get((server.name, found.dns_name), NOT_PROBED)
                for server in found.dns_servers
            },
            {need.storage_name: size for need in needs if (size := sizes.get((need.service or "", need.storage_name)))},
            {instance: certificates[instance] for instance in names if instance in certificates},
        )


def _collect_sizes(fleet: Fleet, readings: Readings) -> dict[tuple[str, str], DatabaseSize]:
    """Return the size of each database, by service and name. Only a primary reports sizes."""
    return {
        (host.service, name): size
        for host in fleet.running(*DATABASE_COMPONENTS)
        if (reading := known_or_none(readings.of(read_host).get(host.name, NOT_PROBED)))
        for name, size in reading.database_sizes.items()
    }
