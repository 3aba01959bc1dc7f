"""Rebuilds hosts from their declared image, one at a time, keeping their addresses and volumes."""

import os
import time
from collections.abc import Callable, Collection, Iterator
from dataclasses import replace
from datetime import datetime
from functools import cache, partial
from threading import Event
from typing import Any

from govcloud.errors import GateRefused, GovcloudError, OutsideFailed
from govcloud.text import Text
from health.probes.exporter import HostReading, read_host
from health.readings import Readings
from inventories.hostkeys import KnownHosts
from inventories.hosts import HostRegistry, PlannedHost
from inventories.loading import KNOWN_HOSTS, stack_output_reader
from inventories.settings.kinds import KIND_SETTINGS
from operations.maintenance.observe import probe_configured_hosts
from operations.maintenance.restart_order import POLL_INTERVAL_S, RestartCoordinator
from operations.maintenance.rollout import HostRollout, raise_if_stopped, roll_out_change
from operations.maintenance.stale_bundle import explain_stale_bundle
from playbooks.controller.configure import ConfigureTerminal, configure_with_lock
from playbooks.controller.configured import HostConfigStatus
from playbooks.controller.deployed_cloud import DeployedCloud
from playbooks.controller.find_bundle import bundle_missing_error, find_bundle
from playbooks.controller.selection import ConfigureOptions
from stacks import names
from stacks.rollout.locking import lock_cloud
from stacks.rollout.site_inventory import find_booted_server
from stacks.rollout.terminal import confirm_action
from stacks.rollout.workspace import topology_folder
from stacks.sites import Connection, call_catching_errors, connect
from stacks.store.sharing import PushState
from topology.derived.applications import find_application
from topology.derived.protection import ProtectionCause, assess_own_protection
from topology.derived.service_kind import get_kind_spec, list_leased_databases
from topology.kind_names import MANAGED_APPLICATION
from topology.model import SiteRole

REBUILD_TIMEOUT_S = 1800.0
VOLUME_REBUILD_VERSION = "2.93"
"""The first Nova microversion in which a rebuild rewrites a root volume. openstacksdk uses it if the site has it."""
LOCAL_DATA_CAUSES = frozenset({ProtectionCause.VOLUME, ProtectionCause.UNDECLARED, ProtectionCause.OWN_REPLICATION})
"""The protection causes which indicate that an application may store data on its hosts' local disks."""
_connection = cache(connect)


def find_outdated_images(cloud: DeployedCloud, chosen: Collection[str]) -> dict[str, str]:
    """Return the hosts that need reimaging, each with the ID of the image that the topology declares for it.

    These are the hosts that run another image or whose server is in Nova's ERROR state. Raises if a site is down.
    """
    inventory = cloud.inventory
    outputs = cache(stack_output_reader(cloud.home, topology_folder(cloud.path), os.environ, cloud.note))
    outdated = {}
    candidates = cloud.configured_variables.keys() & chosen
    for host in (host for host in inventory.registry.hosts if host.name in candidates):
        images = outputs(names.stack_name(inventory.cloud.name, host.site, names.FOUNDATION))["images"]
        wanted = images[inventory.registry.service(host).image]
        if _call_site(cloud, host, read_running_image) != wanted:
            outdated[host.name] = wanted
    return outdated


def read_running_image(site: Connection, server_id: str) -> str:
    """Return the id of the image that a server's root disk was made from, or "" if the server is in ERROR."""
    server = site.compute.get_server(server_id)
    if server.status == "ERROR":
        return ""
    if server.image:
        return str(server.image["id"])
    volumes = (site.block_storage.get_volume(attached["id"]) for attached in server.attached_volumes)
    root = next((volume for volume in volumes if find_booted_server(volume) == server_id), None)
    return str((root.volume_image_metadata or {}).get("image_id", "")) if root else ""


def can_rebuild(site: Connection, server_id: str) -> bool:
    """Return whether Nova can write another image to a server's root disk."""
    from openstack.utils import supports_microversion  # noqa: PLC0415 - load openstacksdk only when it is needed

    is_local = bool(site.compute.get_server(server_id).image)
    return is_local or supports_microversion(site.compute, VOLUME_REBUILD_VERSION)


def find_release_mismatches(register: HostRegistry, readings: Readings) -> tuple[str, ...]:
    """Return the hosts whose OS release differs from the declared one. They must be reimaged before configuration."""
    return tuple(
        host
        for host, reading in readings.of(read_host).items()
        if isinstance(reading, HostReading)
        and reading.system.release not in {"", register.cloud.release_of(register.by_name[host].service)}
    )


def list_reimage_blockers(register: HostRegistry, host: PlannedHost, reading: object) -> Iterator[Text]:
    """Yield the reasons why a host's root disk must not be erased. `reading` is the result of reading its metrics."""
    service = register.service(host)
    kind = get_kind_spec(service.kind)
    if service.kind == MANAGED_APPLICATION:
        yield from _list_application_blockers(register, host)
    elif KIND_SETTINGS[service.kind].DATA:
        if not isinstance(reading, HostReading):
            yield Text(
                "the host is unreachable, so the location of its data is unknown", "主机不可达，无法确认数据所在位置"
            )
        elif reading.on_root or not service.volume_gb:
            yield Text(
                "reimaging would erase data on the root disk: set `volume_gb` and run `deploy --move-data` first",
                "其数据在系统盘上：请先设置 `volume_gb` 并执行 `deploy --move-data`",
            )
        elif kind.version_follows_release and reading.system.release != register.cloud.release_of(host.service):
            yield Text(
                "the new image's PostgreSQL major version cannot read this host's data: see `govcloud migrate`",
                "PostgreSQL 的其他主版本无法读取其数据：见 `govcloud migrate`",
            )
    if service.kind == "etcd" and len(register.of_service(host.service)) < 3:
        yield Text(
            "the etcd cluster would lose quorum while this host is being reimaged", "缺少该主机时 etcd 将失去多数派"
        )


def _list_application_blockers(register: HostRegistry, host: PlannedHost) -> Iterator[Text]:
    """Yield a reason not to reimage a host if its application may store data on the host's local disks."""
    application = find_application(register.cloud, host.service)
    assert application
    if assess_own_protection(register.cloud, application).cause in LOCAL_DATA_CAUSES:
        yield Text(
            "the application may keep data on this host: if it does not, declare `data: needs` or `data: none`",
            "该应用可能在此主机上保存数据：若没有，请声明 `data: needs` 或 `data: none`",
        )


def reimage_hosts(
    cloud: DeployedCloud, chosen: Collection[str], terminal: ConfigureTerminal, *, yes: bool
) -> HostRollout:
    """Reimage outdated hosts. Raises GateRefused up front if data would be lost or a primary is at the DR site."""
    images, register, coordinator = (
        find_outdated_images(cloud, chosen),
        cloud.inventory.registry,
        RestartCoordinator(cloud),
    )
    if not images:
        return HostRollout([])
    _require_current_bundle(cloud, images)
    readings = probe_configured_hosts(cloud, read_host).of(read_host)
    for host in images:
        if why := next(list_reimage_blockers(register, register.by_name[host], readings[host]), None):
            fix = Text(
                "to reimage the other hosts, exclude this one with --limit", "如需重建其他主机，请用 --limit 将其排除"
            )
            raise GateRefused(why, code="reimage-unsafe", where=host, fix=fix)
        if not _call_site(cloud, register.by_name[host], can_rebuild):
            raise GateRefused(
                Text(
                    "the server boots from a volume, which Nova can reimage only from OpenStack Zed on",
                    "该服务器从云硬盘启动，而 Nova 自 OpenStack Zed 起才能重建此类系统盘",
                ),
                code="reimage-unsupported",
                where=host,
                fix=Text(
                    "replace the server (docs/runbooks/maintenance.md), or exclude it with --limit",
                    "请替换该服务器（见 docs/zh/maintenance.md），或用 --limit 将其排除",
                ),
            )
    for service in list_leased_databases(register.cloud):
        # Reimaging would erase the proxy routes to the DR site and the fences, which are stored on root disks.
        state = coordinator.observe_service(service)
        if not state.primary or register.role(register.by_name[state.primary]) is SiteRole.DR:
            fix = Text("run `govcloud recover PATH` first", "请先执行 `govcloud recover PATH`")
            what = Text("the database has no primary at an active site", "该数据库在生产中心没有主库")
            raise GateRefused(what, code="reimage-needs-active-primary", where=service, fix=fix)
    listed = ", ".join(images)
    what = Text(f"erase the root disks of {listed}, one at a time", f"逐台清空并重建系统盘：{listed}")
    confirm_action(terminal, what, yes=yes)
    with lock_cloud(cloud.home, "govcloud deploy", cloud.note) as (stop, share):
        return roll_out_change(
            coordinator, list(images), partial(_rebuild_host, coordinator, images, terminal, stop, share), stop
        )


def _require_current_bundle(cloud: DeployedCloud, images: dict[str, str]) -> None:
    """Raise GateRefused if an erased host might be unable to install its services. `images` has image ids by host."""
    folder, register = topology_folder(cloud.path), cloud.inventory.registry
    bundle = find_bundle(cloud.cloud, folder)
    if bundle is None:
        raise bundle_missing_error(cloud.path)
    for image_id, host in {image_id: register.by_name[name] for name, image_id in images.items()}.items():
        name = register.service(host).image
        image = cloud.cloud.images[name]
        file = None if name in cloud.cloud.sites[host.site].images else image.path_in(folder)
        if why := explain_stale_bundle(bundle, image.release, file, partial(_read_upload_time, cloud, host, image_id)):
            command = f"govcloud bundle {cloud.path} --refresh"
            fix = Text(
                f"run `{command}` with a current Debian mirror, then deploy again; nothing was erased",
                f"请使用最新的 Debian 软件源执行 `{command}` 后重新部署；未清空任何磁盘",
            )
            raise GateRefused(why, code="reimage-bundle-stale", where=f"images.{name}", fix=fix)


def _read_upload_time(cloud: DeployedCloud, host: PlannedHost, image_id: str) -> datetime:
    return datetime.fromisoformat(_call_site(cloud, host, lambda site, _: site.image.get_image(image_id).created_at))


def _rebuild_host(
    coordinator: RestartCoordinator,
    images: dict[str, str],
    terminal: ConfigureTerminal,
    stop: Event,
    share: PushState,
    name: str,
) -> dict[str, Any]:
    cloud = coordinator.cloud
    host = cloud.inventory.registry.by_name[name]
    # Clear the recorded server id, so that the next deployment treats the host as new and configures it.
    cloud.configured.put([replace(cloud.configured.read()[name], server="", standing=HostConfigStatus.IN_PROGRESS)])
    _call_site(cloud, host, lambda site, id_: site.compute.rebuild_server(id_, images[name]))
    KnownHosts(cloud.home.folder / KNOWN_HOSTS).forget(name)
    until = time.monotonic() + REBUILD_TIMEOUT_S
    while (server := _call_site(cloud, host, lambda site, id_: site.compute.get_server(id_))).status != "ACTIVE":
        if server.status == "ERROR" or time.monotonic() > until:
            why = (server.fault or {}).get("message", server.status)
            what = Text(f"Nova failed to rebuild the server: {why}", f"Nova 未能重建该服务器：{why}")
            raise OutsideFailed(what, code="server-rebuild-failed", where=name)
        time.sleep(POLL_INTERVAL_S)
    for error in configure_with_lock(cloud, ConfigureOptions((name,), yes=True), terminal, stop, share).messages:
        raise error
    coordinator(host.service, (), stop)
    raise_if_stopped(stop)
    return {"image": images[name]}


def _call_site[T](cloud: DeployedCloud, host: PlannedHost, request: Callable[[Connection, str], T]) -> T:
    site = cloud.cloud.sites[host.site]
    server = cloud.inventory.deployed.servers[host.name]
    result = call_catching_errors(host.site, lambda: request(_connection(site.openstack, site.limits.api), server))
    if isinstance(result, GovcloudError):
        raise result
    return result
