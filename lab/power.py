"""Simulates power loss, with no clean shutdown, for sites, power feeds and hosts, and restores power."""

from __future__ import annotations

import time
from collections.abc import Collection
from dataclasses import dataclass

from govcloud.errors import GateRefused, OutsideFailed, WrongUsage
from govcloud.text import Text
from lab import cut
from lab.hosts import groups
from lab.hosts.machine import Machine
from lab.hosts.roster import find
from lab.locks import locked
from lab.openstack import probe
from lab.openstack.database import data_lock
from lab.outages import dark, write_dark
from lab.passwords import keep_passwords
from lab.place import Place
from lab.processes import holder, kill
from lab.services import SERVICES
from lab.site import LabSite
from lab.up import Listen, known_sites, ready_mark, up
from lab.wan.settle import read_faults
from topology.model import Cloud

START_S = 60.0
NOVA_FIRST = sorted(SERVICES, key=lambda service: service.name != "nova")
"""The order in which services are killed. If Nova saw its servers die, it would not boot them again."""


@dataclass(frozen=True)
class Targets:
    """The sites, power feeds and hosts to power off or on; a feed means all the sites that it supplies."""

    sites: tuple[str, ...] = ()
    feeds: tuple[str, ...] = ()
    hosts: tuple[str, ...] = ()


def sites_of(cloud: Cloud, targets: Targets) -> tuple[str, ...]:
    """Return the targeted sites in topology order; raise WrongUsage for an unknown site or power feed."""
    feeds = {feed for site in cloud.sites.values() for feed in site.power}
    for names, known, word in (
        (targets.sites, set(cloud.sites), Text("site", "站点")),
        (targets.feeds, feeds, Text("power feed", "供电线路")),
    ):
        for name in names:
            if name not in known:
                there = ", ".join(sorted(known))
                raise WrongUsage(
                    Text(f"there is no {word.en} named {name}", f"没有名为 {name} 的{word.zh}"),
                    code="lab-target-unknown",
                    where=cloud.name,
                    fix=Text(f"choose one of: {there}", f"可选：{there}"),
                )
    chosen = [name for name, site in cloud.sites.items() if name in targets.sites or {*site.power} & {*targets.feeds}]
    return tuple(chosen)


def off(cloud: Cloud, place: Place, targets: Targets) -> tuple[str, ...]:
    """Kill everything that runs at the targets and return the names of the sites and hosts. Idempotent."""
    names = _some(cloud, targets)
    sites = {site.name: site for site in known_sites(cloud, place)}
    hosts = [find(sites.values(), name) for name in targets.hosts]
    with locked(place.run / "up.lock"):
        already = dark(place)
        was_cut = {fault.name for fault in read_faults(place.run) if fault.act == "cut" and fault.kind == "site"}
        write_dark(place, {**{name: name in was_cut for name in names}, **already})
        for name in names:
            _kill_site(sites[name])
        if names:
            cut.cut(cloud, place, cut.Targets(sites=names))
        for host in hosts:
            host.stop()
    return (*names, *targets.hosts)


def on(cloud: Cloud, place: Place, targets: Targets, listen: Listen) -> tuple[str, ...]:
    """Restart what was running at the targets when they lost power, and return the names of the sites and hosts.

    Raises GateRefused for a host whose site is still powered off, OutsideFailed if something fails to start.
    """
    names = _some(cloud, targets)
    sites = {site.name: site for site in known_sites(cloud, place)}
    hosts = [find(sites.values(), name) for name in targets.hosts]
    before = dark(place)
    left = {name: cut_before for name, cut_before in before.items() if name not in names}
    _refuse_dark(sites.values(), hosts, left)
    healed = tuple(name for name in names if before.get(name) is False)
    if healed:
        cut.heal(cloud, place, cut.Targets(sites=healed))
    if names:
        up(cloud, place, listen, despite=names)
    write_dark(place, left)  # written last, so a site that failed to start still counts as powered off
    for host in hosts:
        _start(place, next(site for site in sites.values() if site.namespace == host.site), host)
    return (*names, *targets.hosts)


def _some(cloud: Cloud, targets: Targets) -> tuple[str, ...]:
    if targets == Targets():
        raise WrongUsage(
            Text("no target was given", "未指定目标"),
            code="lab-target-missing",
            fix=Text("add --site, --feed or --host", "请加上 --site、--feed 或 --host"),
        )
    return sites_of(cloud, targets)


def _kill_site(site: LabSite) -> None:
    ready_mark(site).unlink(missing_ok=True)
    locks = [*(site.lock(service) for service in NOVA_FIRST), data_lock(site.data)]
    kill([pid for lock in locks if (pid := holder(lock))])
    if groups.populated(site.namespace) and not groups.kill(site.namespace):
        raise OutsideFailed(
            Text("some processes of the site's hosts could not be killed", "该站点主机的部分进程无法终止"),
            code="lab-host-kill-failed",
            where=site.name,
        )


def _refuse_dark(sites: Collection[LabSite], hosts: Collection[Machine], without: Collection[str]) -> None:
    for site in sites:
        if site.name in without and any(host.site == site.namespace for host in hosts):
            raise GateRefused(
                Text("the host's site is powered off", "该主机所在站点已断电"),
                code="lab-site-powered-off",
                where=site.name,
                fix=Text(f"power on the site first, with --site {site.name}", f"请先给站点供电：--site {site.name}"),
            )


def _start(place: Place, site: LabSite, host: Machine) -> None:
    """Start the server through Nova, retrying until Nova has noticed that it is off."""
    password = keep_passwords(place.root).admin
    asked, end = False, time.monotonic() + START_S
    while not host.running():
        if time.monotonic() > end:
            raise OutsideFailed(
                Text(f"Nova did not start the host within {START_S:.0f} s", f"Nova 未在 {START_S:.0f} 秒内启动该主机"),
                code="lab-host-power-on-timeout",
                where=host.spec.name,
                fix=Text(f"see {site.log}/nova.log", f"请查看 {site.log}/nova.log"),
            )
        asked = asked or probe.start_server(site, password, host.uuid)
        time.sleep(0.2)
