"""Connects to a deployed cloud: loads its inventory and credentials, and sets up SSH, fencing and observation."""

from __future__ import annotations

import os
from collections.abc import Callable, Mapping
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

from dr_drills.drills.lab_access import FindLab, Lab
from dr_drills.failover.hosts.fences import HostFences
from dr_drills.failover.hosts.nova import NovaPower, Server
from dr_drills.failover.hosts.own_power import OwnPower
from dr_drills.failover.hosts.ssh import SshHosts
from dr_drills.failover.observe.evidence import Proof
from dr_drills.failover.observe.observer import Observer
from dr_drills.workloads.watch import Watch
from govcloud.errors import InputInvalid
from govcloud.home import Home, home_of
from govcloud.text import Text
from health.probes.fleet import Fleet
from health.probes.trust import Keys
from inventories.derive import derive
from inventories.fences import Networks, networks_of
from inventories.hosts import Register, register
from inventories.keys import operator_keys
from inventories.opening import Opened, open_hosts, use_doors
from topology.addressing.ledger import plan_for
from topology.load import cloud_of, read
from topology.model import Cloud

_FIRST = Text("deploy it first: govcloud deploy", "请先部署：govcloud deploy")


@dataclass
class OpenCloud:
    """A deployed cloud with the connections that drills and recoveries use.

    `digest` is the hash of the topology, and `watch` holds the probe clients while they run. `hosts` and `borders`
    are None if no host accepts an SSH login; steps that need neither SSH nor fencing can still run.
    """

    path: Path
    cloud: Cloud
    digest: str
    home: Home
    fleet: Fleet
    variables: Mapping[str, Mapping[str, Any]]
    networks: Networks
    hosts: SshHosts | None
    borders: HostFences | None
    power: OwnPower
    keys: Keys
    observer: Observer
    lab: Lab | None
    watch: Watch | None = field(default=None)
    vouched: Mapping[str, Proof] = field(default_factory=dict)
    """Verified power-off attestations, by site."""

    def database_hosts(self) -> dict[tuple[str, str], str]:
        """Return the first database server of each service and site."""
        rows = [
            ((name, place.site), place.host)
            for name, database in self.observer.databases.items()
            for place in database.places
        ]
        return dict(reversed(rows))


def open_cloud(path: Path, find_lab: FindLab, note: Callable[[Text], None]) -> OpenCloud:
    """Connect to the cloud of a topology file. Raises InputInvalid if it has no credentials yet."""
    reading = read(path)
    cloud = cloud_of(reading)
    home = home_of(cloud.name, os.environ)
    keys = operator_keys(home, os.environ, note)
    if keys is None:
        raise InputInvalid(
            Text("this cloud has not been configured yet", "该云尚未配置"),
            code="cloud-not-configured",
            where=cloud.name,
            fix=_FIRST,
        )
    inventory = open_hosts(register(cloud, plan_for(cloud, path)), path, os.environ, note)
    use_doors(inventory)
    variables, networks = inventory.inventory.variables, networks_of(inventory.register)
    everyone, hosts = Fleet.of(variables), hosts_of(inventory)
    fences = HostFences(everyone, hosts, networks)
    entered = hosts.open(fences.hosts)
    if fences.hosts and not entered:
        host, why = next(iter(hosts.silent().items()))
        note(Text(f"SSH login failed on every host; {host}: {why.en}", f"所有主机均无法登录；{host}：{why.zh}"))
    borders = fences if entered else None
    return OpenCloud(
        path=path,
        cloud=cloud,
        digest=reading.digest,
        home=home,
        fleet=everyone,
        variables=variables,
        networks=networks,
        hosts=hosts if entered else None,
        borders=borders,
        power=power_of(inventory),
        keys=Keys.of(keys),
        observer=Observer(everyone, Keys.of(keys), borders),
        lab=find_lab(cloud),
    )


def hosts_of(inventory: Opened) -> SshHosts:
    """Return an SSH command runner for the hosts of an inventory."""
    return SshHosts({host.name: (host.address, inventory.doors[host.name]) for host in inventory.register.hosts})


def power_of(inventory: Opened) -> OwnPower:
    """Return power control for an inventory's hosts: through Nova first, then each site's `power_off` command."""
    sites = {host.name: inventory.cloud.sites[host.site] for host in inventory.register.hosts}
    nova = NovaPower({host: Server(sites[host].openstack, id_) for host, id_ in inventory.built.servers.items()})
    return OwnPower(nova, {host: site.power_off for host, site in sites.items() if site.power_off})


def fleet_of(hosts: Register) -> Fleet:
    """Return the hosts of a cloud with their Ansible variables."""
    return Fleet.of(derive(hosts).variables)
