"""What drills and recoveries need besides the `DeployedCloud`: fencing, power control, observation and a lab."""

from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, field
from functools import partial

from dr_drills.drills.lab_access import FindLab, LabAccess, LabPowerControl
from dr_drills.failover.drivers import DatabaseDriver, ServiceDrivers
from dr_drills.failover.engines import DRIVER_CLASSES
from dr_drills.failover.hosts.fallback_power import FallbackPowerControl
from dr_drills.failover.hosts.fences import HostFirewallFencer
from dr_drills.failover.hosts.interfaces import PowerControl
from dr_drills.failover.hosts.nova import NovaPower, NovaServerRef
from dr_drills.failover.observe.evidence import OffProof
from dr_drills.failover.observe.observer import ClusterObserver
from dr_drills.workloads.applications import ApplicationWorkload
from dr_drills.workloads.workload_runner import WorkloadRunner
from govcloud.errors import InputInvalid
from govcloud.parallel import Unknown, call_parallel
from govcloud.text import Text
from health.probes.credentials import ProbeCredentials
from health.probes.http_client import ProbeClient
from health.probes.patroni import PatroniReading, read_patroni
from inventories.components import DATABASE_COMPONENTS, Component
from inventories.derive import derive_inventory
from inventories.fences import site_networks
from inventories.fleet import Fleet, Host
from inventories.hosts import HostRegistry
from inventories.loading import LoadedInventory
from playbooks.controller.connections import HostConnections
from playbooks.controller.deployed_cloud import DeployedCloud
from topology.derived.service_kind import get_kind_spec

ROLE_TIMEOUT_S = 5.0
_DEPLOY_HINT = Text("deploy it first: govcloud deploy", "请先部署：govcloud deploy")


@dataclass
class FailoverTools:
    """The means to observe, fence and power off the hosts of a deployed cloud.

    `fencer` is None if no host accepts an SSH login; steps that need neither SSH nor fencing can still run.
    `workload_runner` holds the test clients while they run.
    """

    deployed: DeployedCloud
    credentials: ProbeCredentials
    fencer: HostFirewallFencer | None
    power: FallbackPowerControl
    observer: ClusterObserver
    lab: LabAccess | None
    workload_runner: WorkloadRunner | None = None
    application_workload: ApplicationWorkload | None = None
    attestations: Mapping[str, OffProof] = field(default_factory=dict)
    """Verified power-off attestations, by site."""

    @property
    def ssh(self) -> HostConnections | None:
        """The cloud's SSH connections, or None if no host accepted a login."""
        return self.deployed.hosts if self.fencer else None

    def map_database_hosts(self) -> dict[tuple[str, str], str]:
        """Return the database server that a fault targets, for each (service, site) pair."""
        servers: dict[tuple[str, str], list[Host]] = {}
        for host in self.deployed.fleet.running(*DATABASE_COMPONENTS):
            servers.setdefault((host.service, host.site), []).append(host)
        rivals = [host for hosts in servers.values() if len(hosts) > 1 for host in hosts]
        readings = call_parallel({host.name: partial(self._read_patroni, host) for host in rivals}, ROLE_TIMEOUT_S + 1)
        return {key: choose_target_server([host.name for host in hosts], readings) for key, hosts in servers.items()}

    def _read_patroni(self, host: Host) -> PatroniReading:
        return read_patroni(ProbeClient(self.credentials, ROLE_TIMEOUT_S), host.address)


def choose_target_server(names: Sequence[str], readings: Mapping[str, PatroniReading | Unknown]) -> str:
    """Return the primary among a site's database servers, else a synchronous standby, else the first server.

    A server that did not respond may be the primary, so it is preferred to every known standby.
    """

    def rank(name: str) -> tuple[bool, bool, bool]:
        if isinstance(reading := readings.get(name), PatroniReading):
            return reading.role == "primary", False, reading.synchronous
        return False, True, False

    return max(names, key=rank)


def build_failover_tools(deployed: DeployedCloud, find_lab: FindLab) -> FailoverTools:
    """Log in to a cloud's hosts and return the tools for it. Raises InputInvalid if it has no credentials yet."""
    keys, note = deployed.operator, deployed.note
    if keys is None:
        raise InputInvalid(
            Text("this cloud has not been configured yet", "该云尚未配置"),
            code="cloud-not-configured",
            where=deployed.cloud.name,
            fix=_DEPLOY_HINT,
        )
    inventory, fleet, hosts = deployed.inventory, deployed.fleet, deployed.hosts
    fences = HostFirewallFencer(fleet, hosts, site_networks(inventory.registry), note)
    reachable = hosts.open(fences.hosts)
    if fences.hosts and not reachable:
        host, why = next(iter(hosts.list_login_failures().items()))
        note(Text(f"SSH login failed on every host; {host}: {why.en}", f"所有主机均无法登录；{host}：{why.zh}"))
    if reachable:  # A department's host is not waited for, and does not count as access to the cloud.
        hosts.open((host.name for host in fleet.running(Component.APPLICATION)), 0.0)
    fencer = fences if reachable else None
    sites = {host.name: deployed.cloud.sites[host.site] for host in inventory.registry.hosts}
    power_off_commands = {host: site.power_off for host, site in sites.items() if site.power_off}
    return FailoverTools(
        deployed,
        credentials=ProbeCredentials.from_operator_keys(keys),
        fencer=fencer,
        power=FallbackPowerControl(build_nova_power(inventory), power_off_commands),
        observer=ClusterObserver(fleet, ProbeCredentials.from_operator_keys(keys), fencer),
        lab=find_lab(deployed.cloud),
    )


def build_database_driver(
    tools: FailoverTools, note: Callable[[Text], None] = lambda _: None, power: PowerControl | None = None
) -> DatabaseDriver:
    """Return the driver for a cloud's databases. `note` receives the progress of long steps.

    `power` replaces that of the tools.
    """
    power = power or tools.power
    power = LabPowerControl(tools.lab.injector, power) if tools.lab else power
    kinds = {host.service: host.kind for host in tools.deployed.fleet.hosts if get_kind_spec(host.kind).is_database}
    drivers = {
        kind: DRIVER_CLASSES[kind](
            *(tools.deployed.fleet, tools.credentials, tools.observer),
            fencer=tools.fencer,
            hosts=tools.ssh,
            power=power,
            attestations=tools.attestations,
            show_progress=note,
        )
        for kind in dict.fromkeys(kinds.values())
    }
    return ServiceDrivers(drivers, kinds)


def build_nova_power(inventory: LoadedInventory) -> NovaPower:
    entries = {host.name: inventory.cloud.sites[host.site].openstack for host in inventory.registry.hosts}
    return NovaPower({host: NovaServerRef(entries[host], id_) for host, id_ in inventory.deployed.servers.items()})


def build_fleet(hosts: HostRegistry) -> Fleet:
    """Return the hosts of a cloud with their Ansible variables."""
    return Fleet.from_variables(derive_inventory(hosts).variables)
