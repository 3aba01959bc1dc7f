"""Simulates power loss, with no clean shutdown, for sites, power feeds and hosts, and restores power."""

from collections.abc import Collection
from dataclasses import dataclass

from govcloud.errors import GateRefused, OutsideFailed, WrongUsage
from govcloud.text import MAX_CHOICES, Text, abbreviate_names
from lab import cut, guests
from lab.hosts import cgroups, disk_faults, nics
from lab.hosts.lookup import find_machine, list_machines
from lab.hosts.machine import LabMachine
from lab.layout import LabLayout
from lab.locks import file_lock
from lab.openstack.database import data_lock
from lab.passwords import ensure_passwords
from lab.power_state import read_powered_off, write_powered_off
from lab.processes import kill_processes, lock_holder
from lab.services import SERVICES
from lab.site import LabSite
from lab.up import StageListener, load_sites, ready_marker, start_lab
from lab.wan.reconcile import read_faults
from topology.model import Cloud

KILL_ORDER = sorted(SERVICES, key=lambda service: service.name != "nova")
"""The order in which a site's OpenStack services are killed at a power-off: Nova first.

If Nova saw its servers die, they could not be told from those that were stopped on purpose.
"""


@dataclass(frozen=True)
class PowerTargets:
    """The sites, power feeds and hosts to power off or on; a feed means all the sites that it supplies."""

    sites: tuple[str, ...] = ()
    feeds: tuple[str, ...] = ()
    hosts: tuple[str, ...] = ()


def resolve_sites(cloud: Cloud, targets: PowerTargets) -> tuple[str, ...]:
    """Return the targeted sites in topology order; raise WrongUsage for an unknown site or power feed."""
    feeds = {feed for site in cloud.sites.values() for feed in site.power}
    for names, known, word in (
        (targets.sites, set(cloud.sites), Text("site", "站点")),
        (targets.feeds, feeds, Text("power feed", "供电线路")),
    ):
        for name in names:
            if name not in known:
                valid_names = abbreviate_names(sorted(known), MAX_CHOICES)
                raise WrongUsage(
                    Text(f"there is no {word.en} named {name}", f"没有名为 {name} 的{word.zh}"),
                    code="lab-target-unknown",
                    where=cloud.name,
                    fix=Text(f"choose one of: {valid_names.en}", f"可选：{valid_names.zh}"),
                )
    chosen = [name for name, site in cloud.sites.items() if name in targets.sites or {*site.power} & {*targets.feeds}]
    return tuple(chosen)


def power_off(cloud: Cloud, layout: LabLayout, targets: PowerTargets) -> tuple[str, ...]:
    """Simulate a power loss: kill everything that runs at the targets. Return the site and host names. Idempotent."""
    names = _require_targets(cloud, targets)
    sites = {site.name: site for site in load_sites(cloud, layout)}
    hosts = [find_machine(sites.values(), name) for name in targets.hosts]
    with file_lock(layout.run / "up.lock"):
        already = read_powered_off(layout)
        was_cut = {fault.name for fault in read_faults(layout.run) if fault.act == "cut" and fault.kind == "site"}
        write_powered_off(layout, {**{name: name in was_cut for name in names}, **already})
        if names:  # before the kill, or the kernel would deliver unsent data and close the connections
            cut.cut_targets(cloud, layout, cut.NetworkTargets(sites=names))
        for name in names:
            _kill_site(sites[name])
        for host in hosts:
            host.stop()
    return (*names, *targets.hosts)


def power_on(
    cloud: Cloud, layout: LabLayout, targets: PowerTargets, listen: StageListener, *, start_servers: bool = True
) -> tuple[str, ...]:
    """Restore the power of the targets, and return the names of the sites and hosts.

    Nova leaves a site's servers off. `start_servers` adds the operator's step of starting those that were running.

    Raises GateRefused for a host whose site is still powered off, OutsideFailed if something fails to start.
    """
    names = _require_targets(cloud, targets)
    sites = {site.name: site for site in load_sites(cloud, layout)}
    hosts = [find_machine(sites.values(), name) for name in targets.hosts]
    before = read_powered_off(layout)
    still_off = {name: cut_before for name, cut_before in before.items() if name not in names}
    _require_site_power(sites.values(), hosts, still_off)
    password = ensure_passwords(layout.root).admin
    healed = tuple(name for name in names if before.get(name) is False)
    if healed:
        cut.heal_targets(cloud, layout, cut.NetworkTargets(sites=healed))
    if names:
        start_lab(cloud, layout, listen, power_on=names)
    if start_servers:
        guests.start_interrupted_hosts([site for site in sites.values() if site.name in names], password)
    write_powered_off(layout, still_off)  # written last, so a site that failed to start still counts as powered off
    by_namespace = {site.namespace: site for site in sites.values()}
    guests.start_hosts([(by_namespace[host.site], host) for host in hosts], password)
    return (*names, *targets.hosts)


def _require_targets(cloud: Cloud, targets: PowerTargets) -> tuple[str, ...]:
    if targets == PowerTargets():
        raise WrongUsage(
            Text("no site, power feed or host was given as the target", "未指定目标站点、供电线路或主机"),
            code="lab-target-missing",
            fix=Text("add --site, --feed or --host", "请加上 --site、--feed 或 --host"),
        )
    return resolve_sites(cloud, targets)


def _kill_site(site: LabSite) -> None:
    ready_marker(site).unlink(missing_ok=True)
    locks = [*(site.lock(service) for service in KILL_ORDER), data_lock(site.data)]
    kill_processes([pid for lock in locks if (pid := lock_holder(lock))])
    cgroups.kill(site.namespace, 0.0)
    for machine in list_machines(site.namespace, site.folder):
        disk_faults.resume_disk(machine.folder)  # a process that waits for a stalled disk cannot die
        nics.set_nics_down(machine.namespace)  # so that it stays silent when the site is reconnected
    if cgroups.is_populated(site.namespace) and not cgroups.kill(site.namespace):
        raise OutsideFailed(
            Text("some processes of the site's hosts could not be killed", "该站点主机的部分进程无法终止"),
            code="lab-host-kill-failed",
            where=site.name,
        )


def _require_site_power(
    sites: Collection[LabSite], hosts: Collection[LabMachine], powered_off: Collection[str]
) -> None:
    for site in sites:
        if site.name in powered_off and any(host.site == site.namespace for host in hosts):
            raise GateRefused(
                Text("the host's site is powered off", "该主机所在站点已断电"),
                code="lab-site-powered-off",
                where=site.name,
                fix=Text(f"power on the site first, with --site {site.name}", f"请先给站点供电：--site {site.name}"),
            )
