"""The context passed to each failover action: the database service, host access, and earlier steps' results."""

from collections.abc import Callable, Mapping
from dataclasses import dataclass, field

from dr_drills.failover.hosts.interfaces import PowerControl, SiteFencer
from dr_drills.failover.observe.evidence import OffProof, StepEvidence
from dr_drills.failover.observe.services import DatabaseTopology, PatroniCluster, find_databases
from dr_drills.workloads.database_targets import build_probe_login, build_proxy_login, list_usable_probe_databases
from govcloud.errors import InputInvalid
from govcloud.text import Text
from health.probes.credentials import ProbeCredentials
from health.probes.database import DatabaseLogin
from health.probes.http_client import ProbeClient
from inventories.components import Component, ProxyEndpoint
from inventories.fleet import Fleet
from playbooks.controller.connections import HostConnections

API_TIMEOUT_S = 5.0


@dataclass
class ActionTools:
    """Everything that failover actions need to operate on one database service.

    `attestations` holds the signed power-off statements by site. `evidence` holds what earlier steps established, by
    service, and is shared with the cluster observer. `show_progress` prints the progress of a long step.
    """

    fleet: Fleet
    database: DatabaseTopology
    credentials: ProbeCredentials
    fencer: SiteFencer | None = None
    hosts: HostConnections | None = None
    power: PowerControl | None = None
    attestations: Mapping[str, OffProof] = field(default_factory=dict)
    evidence: dict[str, StepEvidence] = field(default_factory=dict)
    show_progress: Callable[[Text], None] = lambda _: None

    @classmethod
    def for_service(cls, fleet: Fleet, service: str, credentials: ProbeCredentials) -> ActionTools:
        """Return the context for acting on one database service. Raises InputInvalid if there is no such service."""
        databases = find_databases(fleet)
        if service not in databases:
            names = ", ".join(databases) or "-"
            raise InputInvalid(
                Text(f"not a database service; choose one of: {names}", f"不是数据库服务；可选：{names}"),
                code="database-service-unknown",
                where=service,
            )
        return cls(fleet, databases[service], credentials)

    @property
    def service_evidence(self) -> StepEvidence:
        return self.evidence.get(self.database.name, StepEvidence())

    def record_evidence(self, evidence: StepEvidence) -> None:
        """Store the facts that plan steps have established about this database service, replacing the earlier ones."""
        self.evidence[self.database.name] = evidence

    def create_client(self, seconds: float) -> ProbeClient:
        """Return an HTTPS client whose calls time out after `seconds`."""
        return ProbeClient(self.credentials, seconds)

    def get_cluster_at(self, site: str) -> PatroniCluster:
        """Return the Patroni cluster that a site's database servers belong to."""
        if self.database.dr and site == self.database.dr_site:
            return self.database.dr
        return self.database.city

    @property
    def proxy_logins(self) -> Mapping[ProxyEndpoint, DatabaseLogin]:
        """A login at each proxy of this database service: the demo application's, or the built-in SQL probe's."""
        names = {database.name for host in self.database.servers for database in host.patroni.databases}
        if demo := next((host for host in self.fleet.running(Component.APP) if host.app.database in names), None):
            return {proxy: build_proxy_login(demo, proxy.address, proxy.port) for proxy in demo.app.proxies}
        return {
            proxy: build_probe_login(database, proxy)
            for database in list_usable_probe_databases(self.fleet, self.credentials)
            if database.service == self.database.name
            for proxy in database.proxies
        }
