"""Translates a fault into what each host must do, and chooses the hosts that observe it. Has no side effects."""

from collections.abc import Collection, Iterable
from dataclasses import dataclass
from hashlib import sha256
from typing import Literal

from dr_drills.faults.active_fault import ActiveFault
from dr_drills.faults.errors import build_unknown_target_error
from dr_drills.faults.rules import TrafficCut
from inventories.components import Component
from inventories.fences import SiteNetworks
from inventories.fleet import Fleet, Host
from topology.derived.links import link_names
from topology.derived.service_units import DATABASE_HOMES, SERVICE_UNITS
from topology.model import Cloud

ALL_UNITS = (
    *SERVICE_UNITS,
    "prometheus-node-exporter.service",
    *("govcloud-*.service", "govcloud-*.timer", "govcloud-*.scope"),
)
"""The systemd units that a simulated power loss or freeze affects. SSH, the firewall and the clock keep running."""
PROBE_PORTS = (22, 53, 443, 2380, 8008, 9100)
PROBED_HOSTS_PER_SITE = 3


@dataclass(frozen=True)
class HostEffect:
    """The effect of a fault on one host: which traffic is dropped, and what is done to its running systemd `units`.

    The actions `crash` and `freeze` are applied once. `kill` and `freeze-all` are repeated if systemd restarts a unit.
    `stall` freezes the database's volume and leaves the units running.
    """

    cut: TrafficCut | None = None
    action: Literal["", "stop", "crash", "kill", "freeze", "freeze-all", "stall"] = ""
    units: tuple[str, ...] = ()


HOST_EFFECTS = {
    "cut": HostEffect(TrafficCut("all")),
    "power": HostEffect(TrafficCut("all"), "kill", ALL_UNITS),
    # The SSH server of a frozen host would not answer, so the planner must not reach it either.
    "freeze": HostEffect(TrafficCut("ssh"), "freeze-all", ALL_UNITS),
    "crash-database": HostEffect(None, "crash", tuple(DATABASE_HOMES)),
    "stop-database": HostEffect(None, "stop", tuple(DATABASE_HOMES)),
    "stop-service": HostEffect(None, "stop", SERVICE_UNITS),
    "freeze-service": HostEffect(None, "freeze", SERVICE_UNITS),
    "disk-stall": HostEffect(None, "stall", tuple(DATABASE_HOMES)),
}


def compute_fault_id(fault: ActiveFault) -> str:
    """Return a fault's ID on the hosts: a hash, so that topology names never appear in nftables rules or paths."""
    return sha256("/".join(fault).encode()).hexdigest()[:12]


@dataclass(frozen=True)
class FaultTargets:
    """Maps a fault to the hosts and networks that it affects. Site and link faults skip the `spared` hosts."""

    cloud: Cloud
    fleet: Fleet
    networks: SiteNetworks
    spared: Collection[str] = ()

    def map_effects(self, fault: ActiveFault) -> dict[str, HostEffect]:
        """Return a fault's effect on each affected host; empty for a fault injected through Nova. Raises WrongUsage."""
        self._require_known(fault)
        if fault.kind == "host":
            return {fault.name: HOST_EFFECTS[fault.fault]} if fault.fault in HOST_EFFECTS else {}
        if fault.kind == "site":
            cut = HostEffect(TrafficCut("outside", tuple(self.networks[fault.name])))
            effect = cut if fault.fault == "cut" else HOST_EFFECTS[fault.fault]
            return {host.name: effect for host in self._list_hosts(fault.name)}
        return {
            host.name: HostEffect(TrafficCut("networks", tuple(self.networks[other])))
            for site, other in self._list_directions(fault)
            for host in self._list_hosts(site)
        }

    def pick_host_per_site(self, excluded: Collection[str] = ()) -> tuple[str, ...]:
        """Return one platform host from each site, skipping the `excluded` hosts."""
        firsts = (self._list_platform_hosts(site, excluded)[:1] for site in self.fleet.sites)
        return tuple(host.name for hosts in firsts for host in hosts)

    def list_fault_record_hosts(self) -> tuple[str, ...]:
        """Return the hosts that keep a record of each active fault, so that other govcloud processes can find it.

        These are two platform hosts per site, so that each site has a record even if one of the two is the fault's
        target.
        """
        witnesses = self.pick_host_per_site()
        return (*witnesses, *self.pick_host_per_site(witnesses))

    def map_peer_probes(self, fault: ActiveFault) -> dict[str, tuple[Host, ...]]:
        """Return, for each probing host, the hosts that a network cut must make unreachable; empty for other faults."""
        if fault.fault not in {"cut", "power"}:
            return {}
        if fault.kind == "link":
            return {
                peer.name: self._list_probed_hosts(other)
                for site, other in self._list_directions(fault)
                for peer in self._list_platform_hosts(site)[:1]
            }
        affected = self.map_effects(fault)
        if fault.kind == "site":
            return dict.fromkeys(self._list_outside_peers(fault.name), self._list_probed_hosts(fault.name))
        monitors = [host.name for host in self.fleet.running(Component.MONITORING) if host.name not in affected]
        return dict.fromkeys((*self.pick_host_per_site(affected), *monitors[:1]), (self.fleet.get_host(fault.name),))

    def _list_outside_peers(self, site: str) -> Iterable[str]:
        return self.pick_host_per_site([host.name for host in self.fleet.hosts if host.site == site])

    def _list_directions(self, fault: ActiveFault) -> tuple[tuple[str, str], ...]:
        one, other = link_names(self.cloud)[fault.name].between
        return (one, other), (other, one)

    def _list_hosts(self, site: str) -> list[Host]:
        return [host for host in self.fleet.hosts if host.site == site and host.name not in self.spared]

    def _list_probed_hosts(self, site: str) -> tuple[Host, ...]:
        return tuple(self._list_platform_hosts(site, self.spared)[:PROBED_HOSTS_PER_SITE])

    def _list_platform_hosts(self, site: str, excluded: Collection[str] = ()) -> list[Host]:
        """Return a site's hosts, etcd and database hosts first, without the untrusted application hosts."""
        hosts = (
            host
            for host in self.fleet.hosts
            if host.site == site and host.name not in excluded and not host.runs(Component.APPLICATION)
        )
        return sorted(hosts, key=lambda host: (not host.runs(Component.ETCD), not host.runs(Component.PATRONI)))

    def _require_known(self, fault: ActiveFault) -> None:
        known: dict[str, Collection[str]] = {
            "host": [host.name for host in self.fleet.hosts],
            "site": self.fleet.sites,
            "link": link_names(self.cloud),
        }
        if fault.name not in known[fault.kind]:
            raise build_unknown_target_error(fault, known[fault.kind])
