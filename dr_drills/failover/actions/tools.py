"""What plan actions work with: the database service, access to its hosts and fences, and the evidence so far."""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Protocol

from dr_drills.failover.hosts.fencer import SiteFencer
from dr_drills.failover.observe.evidence import OffProof, StepEvidence
from dr_drills.failover.observe.services import DatabaseTopology, PatroniCluster, find_databases
from govcloud.errors import InputInvalid
from govcloud.text import Text
from health.probes.credentials import ProbeCredentials
from health.probes.fleet import Fleet, Host
from health.probes.http_client import ProbeClient

API_TIMEOUT_S = 5.0


class CommandRunner(Protocol):
    """Runs commands on hosts as root, each with a timeout."""

    def run(self, host: str, words: Sequence[str], seconds: float) -> str:
        """Return a command's output. Raises NoAnswer if the login fails, OutsideFailed if the command fails."""


class PowerControl(Protocol):
    """Controls the power of hosts through their cloud's API. Every call raises OutsideFailed if the API is down."""

    def off(self, host: str) -> bool:
        """Return whether a host's server is shut off."""

    def shut_off(self, host: str) -> bool:
        """Shut a host's server off, and return whether it is."""

    def start(self, host: str) -> None:
        """Start a host's server unless it is already running."""


@dataclass
class ActionTools:
    """Everything that plan actions need to operate on one database service.

    `attestations` holds the power-off attestations by site. `evidence`, by service, is shared with the observer.
    `show` prints the progress of a long step.
    """

    fleet: Fleet
    database: DatabaseTopology
    keys: ProbeCredentials
    borders: SiteFencer | None = None
    hosts: CommandRunner | None = None
    power: PowerControl | None = None
    attestations: Mapping[str, OffProof] = field(default_factory=dict)
    evidence: dict[str, StepEvidence] = field(default_factory=dict)
    show: Callable[[Text], None] = lambda _: None

    @classmethod
    def for_service(cls, fleet: Fleet, service: str, keys: ProbeCredentials) -> ActionTools:
        """Return the tools for one database service. Raises InputInvalid if there is no such service."""
        found = find_databases(fleet)
        if service not in found:
            names = ", ".join(found) or "-"
            raise InputInvalid(
                Text(f"not a database service; choose one of: {names}", f"不是数据库服务；可选：{names}"),
                code="database-service-unknown",
                where=service,
            )
        return cls(fleet, found[service], keys)

    @property
    def service_evidence(self) -> StepEvidence:
        return self.evidence.get(self.database.name, StepEvidence())

    def record_evidence(self, evidence: StepEvidence) -> None:
        """Replace the evidence recorded for the service."""
        self.evidence[self.database.name] = evidence

    def create_client(self, seconds: float) -> ProbeClient:
        """Return an HTTPS client whose calls time out after `seconds`."""
        return ProbeClient(self.keys, seconds)

    def get_cluster_at(self, site: str) -> PatroniCluster:
        """Return the cluster that a site's servers belong to."""
        if self.database.dr and site == self.database.dr_site:
            return self.database.dr
        return self.database.city

    @property
    def app_hosts(self) -> tuple[Host, ...]:
        """The application hosts that use this database service."""
        names = {row["name"] for place in self.database.places for row in place.variables["patroni_databases"]}
        return tuple(
            place for place in self.fleet.hosts_with("app_database") if place.variables["app_database"] in names
        )
