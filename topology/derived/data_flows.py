"""Resolves the source and target database of each data flow, and the database service that runs the flow."""

from collections.abc import Mapping
from dataclasses import dataclass

from topology.derived.applications import ResolvedNeed, list_applications
from topology.derived.database_packages import list_database_packages
from topology.model import Cloud

WAVE_MAX_LAG_S = 300


@dataclass(frozen=True)
class FlowDatabase:
    """The source or target database of a data flow.

    It is either in the external system `system` or in the cloud's database service `service`. Both are empty if the
    topology does not declare the database.
    """

    name: str
    system: str
    service: str


@dataclass(frozen=True)
class ResolvedDataFlow:
    """A data flow with the locations of its source and target databases.

    Each database that a migration wave moves also has a data flow, which is named WAVE/DATABASE and has `wave` set.
    """

    name: str
    source: FlowDatabase
    target: FlowDatabase
    max_lag_s: int
    wave: str = ""

    @property
    def ends(self) -> tuple[FlowDatabase, FlowDatabase]:
        return self.source, self.target

    @property
    def runner(self) -> str:
        """The database service whose primary runs the data flow: the source's, unless the source is external.

        A migration always runs at its target, because it needs pg_dump of the target's PostgreSQL version.
        """
        return self.target.service if self.wave else self.source.service or self.target.service


def map_database_services(cloud: Cloud) -> dict[str, str]:
    """Return the service of each application's database."""
    needs = (need for application in list_applications(cloud) for need in application.list_needs("database"))
    return {need.storage_name: need.service or "" for need in needs}


def list_data_flows(cloud: Cloud) -> list[ResolvedDataFlow]:
    """Return the flows declared under `data_flows`, and one for each database of a migration wave."""
    services = map_database_services(cloud) if cloud.data_flows or cloud.waves else {}
    return [
        ResolvedDataFlow(name, _resolve_end(flow.source, services), _resolve_end(flow.target, services), flow.max_lag)
        for name, flow in cloud.data_flows.items()
    ] + [
        ResolvedDataFlow(f"{name}/{new}", *_resolve_wave_ends(old, new, wave.to, services), WAVE_MAX_LAG_S, name)
        for name, wave in cloud.waves.items()
        for new, old in wave.databases.items()
    ]


def list_service_flows(cloud: Cloud, service: str) -> list[ResolvedDataFlow]:
    """Return the data flows whose source or target is in a database service."""
    return [flow for flow in list_data_flows(cloud) if service in {end.service for end in flow.ends}]


def list_hosted_databases(cloud: Cloud, service: str) -> list[ResolvedNeed]:
    """Return the applications' databases in a service, including those that a wave moves to or from it."""
    moving = {flow.target.name for flow in list_service_flows(cloud, service) if flow.wave}
    needs = (need for application in list_applications(cloud) for need in application.list_needs("database"))
    return [need for need in needs if need.service == service or need.storage_name in moving]


def list_service_packages(cloud: Cloud, service: str) -> list[str]:
    """Return the Debian packages of the extensions and collations that a database service's databases declare."""
    needs = [need.spec for need in list_hosted_databases(cloud, service)]
    return list_database_packages(needs, cloud.get_platform(service).postgresql)


def _resolve_wave_ends(
    old: str, new: str, to: str | None, services: Mapping[str, str]
) -> tuple[FlowDatabase, FlowDatabase]:
    if to:
        return FlowDatabase(new, "", old.partition("/")[0]), FlowDatabase(new, "", to)
    return _resolve_end(old, services), _resolve_end(new, services)


def _resolve_end(reference: str, services: Mapping[str, str]) -> FlowDatabase:
    system, _, name = reference.rpartition("/")
    return FlowDatabase(name, system, "" if system else services.get(name, ""))
