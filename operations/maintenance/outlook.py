"""Predicts, for `govcloud plan`, how a deployment would affect running hosts: restarts, patches and reboots."""

from __future__ import annotations

import os
from collections.abc import Iterator
from dataclasses import dataclass
from datetime import UTC, datetime
from typing import Any

from govcloud.text import Text
from health.probes.exporter import read_host
from health.status.upkeep import upkeep_of
from inventories.keys import vault_of
from inventories.renewal import due
from operations.maintenance.reimage import other_release
from operations.maintenance.running import Running
from playbooks.controller.configured import changed_parts
from playbooks.controller.order import read_plays
from playbooks.controller.selection import Options, select
from topology.assess.touched import Pause, pause_of, paused

REASONS = {
    "settings": Text("reconfigured; services with changed settings restart", "重新配置；设置有变的服务将重启"),
    "secrets": Text("certificates replaced; services reload or restart", "更换证书；服务将重载或重启"),
    "patch": Text("patched; services restart", "更新软件包；服务将重启"),
    "reboot": Text("patched and rebooted", "更新软件包并重启主机"),
    "release": Text(
        "OS release differs from the topology: use deploy --reimage", "与声明的系统版本不符：deploy --reimage"
    ),
}
REBOOTING = ("linux-image-", "dbus")


@dataclass(frozen=True)
class Effect:
    """One kind of impact that a deployment has on hosts of a service. `rule` is a key of IMPACT_DESCRIPTIONS."""

    rule: str
    service: str
    hosts: tuple[str, ...]
    pause: Pause | None

    def document(self) -> dict[str, Any]:
        named = {"rule": self.rule, "reason": REASONS[self.rule]._asdict(), "owner": self.service}
        return {**named, "servers": list(self.hosts), **paused(self.pause)}


def outlook(cloud: Running, sites: tuple[str, ...]) -> Iterator[Effect]:
    register, found = cloud.opened.register, dict[tuple[str, str], list[str]]()
    for host, rule in _rules(cloud):
        if not sites or register.by_name[host].site in sites:
            found.setdefault((rule, register.by_name[host].service), []).append(host)
    for (rule, service), hosts in found.items():
        yield Effect(rule, service, tuple(hosts), None if rule == "secrets" else pause_of(register.cloud, service))


def _rules(cloud: Running) -> Iterator[tuple[str, str]]:
    opened, entries = cloud.opened, cloud.configured.read()
    credentials = due(opened.register, vault_of(opened, os.environ, cloud.note).read(entries), datetime.now(UTC))
    chosen = select(opened, credentials, read_plays(), entries, Options())
    for host in (host for host in chosen.changed if host in entries):
        parts = changed_parts(entries[host], chosen.digests[host]) or ("settings",)
        yield from ((host, part) for part in parts if part in REASONS)
    readings = cloud.read(read_host)
    view = upkeep_of(cloud.fleet, readings)
    for host in view.to_patch:
        yield host, "reboot" if any(name.startswith(REBOOTING) for name in view.behind(host)) else "patch"
    yield from ((host, "release") for host in other_release(opened.register, readings))
