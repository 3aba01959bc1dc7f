"""Predicts, for `govcloud plan`, how a deployment would affect running hosts: restarts, patches and reboots."""

import os
from collections.abc import Iterator
from dataclasses import dataclass
from datetime import UTC, datetime
from typing import Any

from govcloud.text import Text
from health.probes.exporter import read_host
from health.status.upkeep import build_host_maintenance_view
from inventories.operator_credentials import open_vault
from inventories.renewal import renew_expiring
from operations.maintenance.observe import probe_configured_hosts
from operations.maintenance.reimage import find_release_mismatches
from playbooks.controller.configured import changed_parts
from playbooks.controller.deployed_cloud import DeployedCloud
from playbooks.controller.plays import read_plays
from playbooks.controller.selection import ConfigureOptions, select_hosts
from topology.assess.server_changes import WritePause, predict_write_pause, serialize_write_pause

IMPACT_DESCRIPTIONS = {
    "settings": Text("reconfigured; services with changed settings restart", "重新配置；设置有变的服务将重启"),
    "secrets": Text("certificates replaced; services reload or restart", "更换证书；服务将重载或重启"),
    "patch": Text("patched; services restart", "更新软件包；服务将重启"),
    "reboot": Text("patched and rebooted", "更新软件包并重启主机"),
    "release": Text(
        "OS release differs from the topology: use deploy --reimage", "与声明的系统版本不符：deploy --reimage"
    ),
}
REBOOT_PACKAGE_PREFIXES = ("linux-image-", "dbus")


@dataclass(frozen=True)
class HostImpact:
    """One kind of impact that a deployment has on hosts of a service. `rule` is a key of IMPACT_DESCRIPTIONS."""

    rule: str
    service: str
    hosts: tuple[str, ...]
    pause: WritePause | None

    def document(self) -> dict[str, Any]:
        named = {"rule": self.rule, "reason": IMPACT_DESCRIPTIONS[self.rule]._asdict(), "owner": self.service}
        return {**named, "servers": list(self.hosts), **serialize_write_pause(self.pause)}


def predict_host_impacts(cloud: DeployedCloud, sites: tuple[str, ...]) -> Iterator[HostImpact]:
    register, impacts = cloud.inventory.registry, dict[tuple[str, str], list[str]]()
    for host, rule in _list_impacts_by_host(cloud):
        if not sites or register.by_name[host].site in sites:
            impacts.setdefault((rule, register.by_name[host].service), []).append(host)
    for (rule, service), hosts in impacts.items():
        yield HostImpact(
            rule, service, tuple(hosts), None if rule == "secrets" else predict_write_pause(register.cloud, service)
        )


def _list_impacts_by_host(cloud: DeployedCloud) -> Iterator[tuple[str, str]]:
    inventory, entries = cloud.inventory, cloud.configured.read()
    credentials = renew_expiring(
        inventory.registry, open_vault(inventory, os.environ, cloud.note).read(entries), datetime.now(UTC)
    )
    chosen = select_hosts(inventory, credentials, read_plays(), entries, ConfigureOptions())
    for host in (host for host in chosen.changed if host in entries):
        parts = changed_parts(entries[host], chosen.digests[host]) or ("settings",)
        yield from ((host, part) for part in parts if part in IMPACT_DESCRIPTIONS)
    readings = probe_configured_hosts(cloud, read_host)
    view = build_host_maintenance_view(cloud.configured_fleet, readings)
    for host in view.hosts_to_patch:
        yield (
            host,
            "reboot"
            if any(name.startswith(REBOOT_PACKAGE_PREFIXES) for name in view.outdated_packages(host))
            else "patch",
        )
    yield from ((host, "release") for host in find_release_mismatches(inventory.registry, readings))
