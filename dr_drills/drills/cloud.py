"""Connects to a deployed cloud: loads its inventory and credentials, and sets up SSH, fencing and observation."""

from __future__ import annotations

import os
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, field
from functools import partial
from pathlib import Path
from typing import Any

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
from govcloud.home import StateDirectory, get_state_directory
from govcloud.parallel import Unknown, call_parallel
from govcloud.text import Text
from health.probes.credentials import ProbeCredentials
from health.probes.http_client import ProbeClient
from health.probes.patroni import PatroniReading, read_patroni
from inventories.components import DATABASE_COMPONENTS, Component
from inventories.derive import derive_inventory
from inventories.fences import SiteNetworks, site_networks
from inventories.fleet import Fleet, Host
from inventories.hosts import HostRegistry, build_host_registry
from inventories.loading import LoadedInventory, open_inventory_for_hosts, use_inventory_routes
from inventories.operator_credentials import issue_operator_credentials
from playbooks.controller.connections import HostConnections, connect_hosts
from topology.addressing.ledger import load_address_plan
from topology.derived.service_kind import get_kind_spec
from topology.load import cloud_of, read
from topology.model import Cloud

ROLE_TIMEOUT_S = 5.0
_DEPLOY_HINT = Text("deploy it first: govcloud deploy", "请先部署：govcloud deploy")


@dataclass
class CloudConnection:
    """A deployed cloud with the connections that drills and recoveries use.

    `digest` is the hash of the topology, and `workload_runner` holds the test clients while they run. `hosts` and
    `fencer` are None if no host accepts an SSH login; steps that need neither SSH nor fencing can still run.
    """

    path: Path
    cloud: Cloud
    digest: str
    state_directory: StateDirectory
    fleet: Fleet
    variables: Mapping[str, Mapping[str, Any]]
    networks: SiteNetworks
    hosts: HostConnections | None
    fencer: HostFirewallFencer | None
    power: FallbackPowerControl
    credentials: ProbeCredentials
    observer: ClusterObserver
    lab: LabAccess | None
    inventory: LoadedInventory
    workload_runner: WorkloadRunner | None = field(default=None)
    application_workload: ApplicationWorkload | None = None
    attestations: Mapping[str, OffProof] = field(default_factory=dict)
    """Verified power-off attestations, by site."""

    def map_database_hosts(self) -> dict[tuple[str, str], str]:
        """Return the database server that a fault targets, for each (service, site) pair."""
        servers: dict[tuple[str, str], list[Host]] = {}
        for host in self.fleet.running(*DATABASE_COMPONENTS):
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


def connect_to_cloud(path: Path, find_lab: FindLab, note: Callable[[Text], None]) -> CloudConnection:
    """Connect to the cloud of a topology file. Raises InputInvalid if it has no credentials yet."""
    reading = read(path)
    cloud = cloud_of(reading)
    state_directory = get_state_directory(cloud.name, os.environ)
    keys = issue_operator_credentials(state_directory, os.environ, note)
    if keys is None:
        raise InputInvalid(
            Text("this cloud has not been configured yet", "该云尚未配置"),
            code="cloud-not-configured",
            where=cloud.name,
            fix=_DEPLOY_HINT,
        )
    inventory = open_inventory_for_hosts(
        build_host_registry(cloud, load_address_plan(cloud, path)), path, os.environ, note
    )
    use_inventory_routes(inventory)
    variables, networks = inventory.inventory.variables, site_networks(inventory.registry)
    fleet, hosts = Fleet.from_variables(variables), connect_hosts(inventory)
    fences = HostFirewallFencer(fleet, hosts, networks, note)
    reachable = hosts.open(fences.hosts)
    if fences.hosts and not reachable:
        host, why = next(iter(hosts.list_login_failures().items()))
        note(Text(f"SSH login failed on every host; {host}: {why.en}", f"所有主机均无法登录；{host}：{why.zh}"))
    if reachable:  # A department's host is not waited for, and does not count as access to the cloud.
        hosts.open((host.name for host in fleet.running(Component.APPLICATION)), 0.0)
    fencer = fences if reachable else None
    return CloudConnection(
        path=path,
        cloud=cloud,
        digest=reading.digest,
        state_directory=state_directory,
        fleet=fleet,
        variables=variables,
        networks=networks,
        hosts=hosts if reachable else None,
        fencer=fencer,
        power=build_power_control(inventory),
        credentials=ProbeCredentials.from_operator_keys(keys),
        observer=ClusterObserver(fleet, ProbeCredentials.from_operator_keys(keys), fencer),
        lab=find_lab(cloud),
        inventory=inventory,
    )


def build_database_driver(
    connection: CloudConnection, note: Callable[[Text], None] = lambda _: None, power: PowerControl | None = None
) -> DatabaseDriver:
    """Return the driver for a cloud's databases. `note` receives the progress of long steps.

    `power` replaces the connection's power control.
    """
    power = power or connection.power
    power = LabPowerControl(connection.lab.injector, power) if connection.lab else power
    kinds = {host.service: host.kind for host in connection.fleet.hosts if get_kind_spec(host.kind).is_database}
    drivers = {
        kind: DRIVER_CLASSES[kind](
            *(connection.fleet, connection.credentials, connection.observer),
            fencer=connection.fencer,
            hosts=connection.hosts,
            power=power,
            attestations=connection.attestations,
            show_progress=note,
        )
        for kind in dict.fromkeys(kinds.values())
    }
    return ServiceDrivers(drivers, kinds)


def build_power_control(inventory: LoadedInventory) -> FallbackPowerControl:
    """Return power control for an inventory's hosts: through Nova first, then each site's `power_off` command."""
    sites = {host.name: inventory.cloud.sites[host.site] for host in inventory.registry.hosts}
    nova = NovaPower(
        {host: NovaServerRef(sites[host].openstack, id_) for host, id_ in inventory.deployed.servers.items()}
    )
    return FallbackPowerControl(nova, {host: site.power_off for host, site in sites.items() if site.power_off})


def build_fleet(hosts: HostRegistry) -> Fleet:
    """Return the hosts of a cloud with their Ansible variables."""
    return Fleet.from_variables(derive_inventory(hosts).variables)
