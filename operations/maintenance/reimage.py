"""Rebuilds hosts from their declared image, one at a time, keeping their addresses and volumes."""

from __future__ import annotations

import os
import time
from collections.abc import Callable, Collection, Iterator
from dataclasses import replace
from functools import cache, partial
from threading import Event as Flag
from typing import Any

from govcloud.errors import GateRefused, GovcloudError, OutsideFailed
from govcloud.text import Text
from health.probes.exporter import HostReading, read_host
from health.status.readings import Readings
from inventories.derive import settings_of
from inventories.hostkeys import KnownHosts
from inventories.hosts import Host, Register
from inventories.opening import KNOWN_HOSTS, outputs_of
from operations.maintenance.rollout import Rollout, refuse_stopped, roll
from operations.maintenance.running import Running
from operations.maintenance.turns import PAUSE_S, Turns
from playbooks.controller.configure import Terminal, configure_held
from playbooks.controller.configured import Standing
from playbooks.controller.selection import Options
from stacks import names
from stacks.rollout.sites import connect, understood
from stacks.rollout.working import alone
from stacks.store.sharing import Share
from topology.model import SiteRole

REBUILD_S = 1800.0
_connection = cache(connect)


def outdated(cloud: Running, chosen: Collection[str]) -> dict[str, str]:
    """Return the declared image id of each host that runs another image or is in ERROR. Raises if a site is down."""
    opened, source = cloud.opened, cloud.source
    outputs = cache(outputs_of(opened.home, source if source.is_dir() else source.parent, os.environ, cloud.note))
    found = {}
    for host in (host for host in opened.register.hosts if host.name in chosen and host.name in cloud.variables):
        images = outputs(names.stack_name(opened.cloud.name, host.site, names.FOUNDATION))["images"]
        wanted = images[opened.register.service(host).image]
        server = _ask(cloud, host, lambda nova, id_: nova.get_server(id_))
        if server.image.id != wanted or server.status == "ERROR":
            found[host.name] = wanted
    return found


def other_release(register: Register, readings: Readings) -> tuple[str, ...]:
    """Return the hosts whose OS release differs from the declared one. They must be reimaged before configuration."""
    return tuple(
        host
        for host, told in readings.of(read_host).items()
        if isinstance(told, HostReading)
        and told.system.release not in {"", register.cloud.release_of(register.by_name[host].service)}
    )


def objections(register: Register, host: Host, told: object) -> Iterator[Text]:
    """Yield the reasons why a host's root disk must not be erased. `reading` is the result of reading its metrics."""
    service = register.service(host)
    if hasattr(settings_of(service.kind), "DATA"):
        if not isinstance(told, HostReading):
            yield Text(
                "the host is unreachable, so the location of its data is unknown", "主机不可达，无法确认数据所在位置"
            )
        elif told.on_root or not service.volume_gb:
            yield Text(
                "its data is on the root disk: set `volume_gb` and run `deploy --move-data` first",
                "其数据在系统盘上：请先设置 `volume_gb` 并执行 `deploy --move-data`",
            )
        elif service.kind == "postgresql" and told.system.release != register.cloud.release_of(host.service):
            yield Text(
                "the new image's PostgreSQL major version cannot read this host's data: see `govcloud migrate`",
                "PostgreSQL 的其他主版本无法读取其数据：见 `govcloud migrate`",
            )
    if service.kind == "etcd" and len(register.of(host.service)) < 3:
        yield Text("its etcd cluster would lose quorum without this host", "缺少该主机时 etcd 将失去多数派")


def reimage(cloud: Running, chosen: Collection[str], terminal: Terminal, confirm: Callable[[Text], None]) -> Rollout:
    """Reimage outdated hosts. Raises GateRefused up front if data would be lost or a primary is at the DR site."""
    images, register, turns = outdated(cloud, chosen), cloud.opened.register, Turns(cloud)
    if not images:
        return Rollout([])
    told = cloud.read(read_host).of(read_host)
    for host in images:
        if why := next(objections(register, register.by_name[host], told[host]), None):
            fix = Text(
                "to reimage the other hosts, exclude this one with --limit", "如需重建其他主机，请用 --limit 将其排除"
            )
            raise GateRefused(why, code="reimage-unsafe", where=host, fix=fix)
    for service in register.cloud.of_kind("postgresql"):
        # Reimaging would erase the proxy routes to the DR site and the fences, which are stored on root disks.
        now = turns.look(service)
        if not now.primary or register.role(register.by_name[now.primary]) is SiteRole.DR:
            fix = Text("run `govcloud recover PATH` first", "请先执行 `govcloud recover PATH`")
            what = Text("the database has no primary at an active site", "该数据库在生产中心没有主库")
            raise GateRefused(what, code="reimage-needs-active-primary", where=service, fix=fix)
    listed = ", ".join(images)
    confirm(Text(f"erase the root disks of {listed}, one at a time", f"逐台清空并重建系统盘：{listed}"))
    with alone(cloud.opened.home, "govcloud deploy", cloud.note) as (stop, share):
        return roll(turns, list(images), partial(_rebuild, turns, images, terminal, stop, share), stop)


def _rebuild(
    turns: Turns, images: dict[str, str], terminal: Terminal, stop: Flag, share: Share, name: str
) -> dict[str, Any]:
    cloud = turns.cloud
    host = cloud.opened.register.by_name[name]
    # Clear the recorded server id, so that the next deployment treats the host as new and configures it.
    cloud.configured.put([replace(cloud.configured.read()[name], server="", standing=Standing.ACTING)])
    _ask(cloud, host, lambda nova, id_: nova.rebuild_server(id_, images[name]))
    KnownHosts(cloud.opened.home.folder / KNOWN_HOSTS).forget(name)
    until = time.monotonic() + REBUILD_S
    while (server := _ask(cloud, host, lambda nova, id_: nova.get_server(id_))).status != "ACTIVE":
        if server.status == "ERROR" or time.monotonic() > until:
            why = (server.fault or {}).get("message", server.status)
            what = Text(f"Nova failed to rebuild the server: {why}", f"Nova 未能重建该服务器：{why}")
            raise OutsideFailed(what, code="server-rebuild-failed", where=name)
        time.sleep(PAUSE_S)
    for error in configure_held(cloud.source, Options((name,), yes=True), terminal, stop, share).messages:
        raise error
    turns(host.service, (), stop)
    refuse_stopped(stop)
    return {"image": images[name]}


def _ask(cloud: Running, host: Host, question: Callable[[Any, str], Any]) -> Any:
    site = cloud.opened.cloud.sites[host.site]
    server = cloud.opened.built.servers[host.name]
    told = understood(host.site, lambda: question(_connection(site.openstack, site.limits.api).compute, server))
    if isinstance(told, GovcloudError):
        raise told
    return told
