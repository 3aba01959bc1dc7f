"""Upgrades running hosts to the package versions from `govcloud bundle`, and rolls back a host that then fails."""

import json
import time
from collections.abc import Collection
from contextlib import suppress
from functools import partial
from threading import Event
from typing import Any

from dr_drills.failover.hosts.interfaces import CommandRunner
from govcloud.errors import GovcloudError, OutsideFailed
from govcloud.parallel import NoAnswer, call_parallel
from govcloud.text import Text, abbreviate_names
from health.probes.exporter import read_host
from health.status.upkeep import build_host_maintenance_view
from operations.maintenance.observe import probe_configured_hosts
from operations.maintenance.restart_order import (
    POLL_INTERVAL_S,
    RESTART_TIMEOUT_S,
    RestartCoordinator,
    find_only_unhealthy_server,
)
from operations.maintenance.rollout import HostRollout, raise_if_stopped, roll_out_change
from playbooks.controller.deployed_cloud import DeployedCloud
from playbooks.controller.find_bundle import record_installed_packages
from stacks.rollout.locking import lock_cloud
from stacks.rollout.terminal import Prompter, confirm_action

PATCH_TOOL = "/usr/local/sbin/govcloud-patch"
PATCH_TIMEOUT_S, COMMAND_TIMEOUT_S = 3600.0, 20.0
RESYNC_TIMEOUT_S = 120.0
"""Timeout for a patched host's services to resync once the host is up. Any progress restarts the timeout."""
READ_BOOT_ID = ("cat", "/proc/sys/kernel/random/boot_id")


def patch_hosts(cloud: DeployedCloud, chosen: Collection[str], terminal: Prompter, *, yes: bool) -> HostRollout | None:
    """Patch the chosen hosts that are outdated; return None if none is. Raises GateRefused if not confirmed."""
    view = build_host_maintenance_view(cloud.configured_fleet, probe_configured_hosts(cloud, read_host))
    record_installed_packages(
        cloud.home, ((system.release, *row) for system in view.systems.values() for row in system.packages.items())
    )
    if (unreachable := abbreviate_names(host for host in chosen if host not in view.systems)).en:
        cloud.note(
            Text(
                f"these hosts were not checked for patches because their metrics are unreachable: {unreachable.en}",
                f"无法读取以下主机的指标，未检查更新：{unreachable.zh}",
            )
        )
    # Hosts with an interrupted patch go first, because other services may be waiting for them.
    hosts = sorted((h for h in view.hosts_to_patch if h in chosen), key=lambda h: not view.systems[h].patch_unfinished)
    if not hosts:
        return None
    calls = {host: partial(cloud.hosts.run, host, (PATCH_TOOL, "pending"), COMMAND_TIMEOUT_S) for host in hosts}
    pending = call_parallel(calls, COMMAND_TIMEOUT_S)
    if (held := abbreviate_names(host for host in hosts if pending[host] == "")).en:
        cloud.note(
            Text(f"apt is holding back package upgrades on {held.en}", f"apt 暂缓了以下主机的软件包升级：{held.zh}")
        )
    if not (hosts := [host for host in hosts if pending[host] != ""]):
        return None
    confirm_action(
        terminal, Text(f"patch {len(hosts)} host(s), one at a time", f"逐台更新 {len(hosts)} 台主机"), yes=yes
    )
    with lock_cloud(cloud.home, "govcloud deploy", cloud.note) as (stop, _):
        coordinator = RestartCoordinator(cloud, restart_timeout_s=RESYNC_TIMEOUT_S)
        rollout = roll_out_change(coordinator, hosts, partial(patch_host, coordinator, cloud.hosts, stop), stop)
    cloud.refresh()  # patching many hosts can outlast the operator's certificate
    return rollout


def patch_host(coordinator: RestartCoordinator, ssh: CommandRunner, stop: Event, host: str) -> dict[str, Any]:
    service = coordinator.cloud.inventory.registry.by_name[host].service
    try:
        result: dict[str, Any] = json.loads(ssh.run(host, (PATCH_TOOL, "apply"), PATCH_TIMEOUT_S) or "{}")
    except NoAnswer:
        raise
    except OutsideFailed as error:
        raise _roll_back_patch(ssh, host, error) from error
    if result.get("reboot"):
        _reboot(ssh, host, stop)
    try:
        coordinator(service, (), stop)
    except OutsideFailed as error:
        # Roll back only if this host alone is unhealthy: otherwise a site may be down, and this host the last one up.
        if find_only_unhealthy_server([host], coordinator.observe_service(service)):
            raise _roll_back_patch(ssh, host, error) from error
        raise
    raise_if_stopped(stop)
    ssh.run(host, (PATCH_TOOL, "done"), COMMAND_TIMEOUT_S)
    return result


def _reboot(ssh: CommandRunner, host: str, stop: Event) -> None:
    before, until = ssh.run(host, READ_BOOT_ID, COMMAND_TIMEOUT_S), time.monotonic() + RESTART_TIMEOUT_S
    with suppress(OutsideFailed):  # the reboot drops the SSH connection
        ssh.run(host, ("systemctl", "reboot"), COMMAND_TIMEOUT_S)
    while not stop.wait(POLL_INTERVAL_S) and time.monotonic() < until:
        with suppress(OutsideFailed):
            if ssh.run(host, READ_BOOT_ID, COMMAND_TIMEOUT_S) != before:
                return
    raise_if_stopped(stop)
    raise OutsideFailed(
        Text(
            f"the host did not come back within {RESTART_TIMEOUT_S:.0f} s of rebooting",
            f"重启 {RESTART_TIMEOUT_S:.0f} 秒后仍未恢复",
        ),
        code="host-reboot-timeout",
        where=host,
    )


def _roll_back_patch(ssh: CommandRunner, host: str, why: GovcloudError) -> OutsideFailed:
    try:
        remaining = ssh.run(host, (PATCH_TOOL, "undo"), PATCH_TIMEOUT_S).strip()
        end = (
            Text(f"was rolled back except for {remaining}", f"已回退，以下除外：{remaining}")
            if remaining
            else Text("was rolled back", "已回退")
        )
    except OutsideFailed as error:
        end = Text(f"could not be rolled back ({error.what.en})", f"无法回退（{error.what.zh}）")
    return OutsideFailed(
        Text(f"the patch failed and {end.en}: {why.what.en}", f"更新失败，{end.zh}：{why.what.zh}"),
        code="host-patch-failed",
        where=host,
        fix=Text(
            "no further host was patched. Check `journalctl -e` on this host; `deploy --no-patch` skips patching",
            "未再更新其他主机。请在该主机查看 `journalctl -e`；`deploy --no-patch` 不更新软件包",
        ),
    )
