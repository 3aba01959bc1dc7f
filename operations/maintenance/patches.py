"""Upgrades the packages of running hosts to the bundle's versions, and rolls back a host that then fails."""

from __future__ import annotations

import json
import time
from collections.abc import Callable, Collection
from contextlib import closing, suppress
from functools import partial
from threading import Event as Flag
from typing import Any

from dr_drills.drills.cloud import hosts_of
from dr_drills.failover.actions.tools import Hosts
from govcloud.errors import GovcloudError, OutsideFailed
from govcloud.parallel import NoAnswer, ask
from govcloud.text import Text
from health.probes.exporter import read_host
from health.status.upkeep import upkeep_of
from operations.maintenance.rollout import Rollout, refuse_stopped, roll
from operations.maintenance.running import Running
from operations.maintenance.turns import BACK_S, PAUSE_S, Turns, ailing
from playbooks.controller.find_bundle import note_installed
from stacks.rollout.working import alone

TOOL = "/usr/local/sbin/govcloud-patch"
PATCH_S, ASK_S = 3600.0, 20.0
RESTARTED_S = 120.0
"""How long services may stay out of sync without making progress, once their host is up."""
BOOT_ID = ("cat", "/proc/sys/kernel/random/boot_id")


def patch(cloud: Running, chosen: Collection[str], confirm: Callable[[Text], None]) -> Rollout | None:
    """Patch the chosen hosts that are outdated; return None if none is. Raises GateRefused if not confirmed."""
    view, home = upkeep_of(cloud.fleet, cloud.read(read_host)), cloud.opened.home
    note_installed(home, ((one.release, *row) for one in view.systems.values() for row in one.packages.items()))
    if silent := ", ".join(host for host in chosen if host not in view.systems):
        cloud.note(
            Text(
                f"not checked for patches because their metrics are unreachable: {silent}",
                f"无法读取指标，未检查更新：{silent}",
            )
        )
        # Hosts with an interrupted patch go first, because other services may be waiting for them.
    hosts = sorted((h for h in view.to_patch if h in chosen), key=lambda h: not view.systems[h].patch_unfinished)
    if not hosts:
        return None
    with closing(hosts_of(cloud.opened)) as ssh:
        pending = ask({host: partial(ssh.run, host, (TOOL, "pending"), ASK_S) for host in hosts}, ASK_S)
        if held := ", ".join(host for host in hosts if pending[host] == ""):
            cloud.note(
                Text(f"apt is holding back package upgrades on {held}", f"apt 暂缓了以下主机的软件包升级：{held}")
            )
        if not (hosts := [host for host in hosts if pending[host] != ""]):
            return None
        confirm(Text(f"patch {len(hosts)} host(s), one at a time", f"逐台更新 {len(hosts)} 台主机"))
        with alone(home, "govcloud deploy", cloud.note) as (stop, _):
            turns = Turns(cloud, back_s=RESTARTED_S)
            return roll(turns, hosts, partial(patch_host, turns, ssh, stop), stop)


def patch_host(turns: Turns, ssh: Hosts, stop: Flag, host: str) -> dict[str, Any]:
    service = turns.cloud.opened.register.by_name[host].service
    try:
        told: dict[str, Any] = json.loads(ssh.run(host, (TOOL, "apply"), PATCH_S) or "{}")
    except NoAnswer:
        raise
    except OutsideFailed as error:
        raise _undone(ssh, host, error) from error
    if told.get("reboot"):
        _reboot(ssh, host, stop)
    try:
        turns(service, (), stop)
    except OutsideFailed as error:
        # Roll back only if this host alone is unhealthy: otherwise a site may be down, and this host the last one up.
        if ailing([host], turns.look(service)):
            raise _undone(ssh, host, error) from error
        raise
    refuse_stopped(stop)
    ssh.run(host, (TOOL, "done"), ASK_S)
    return told


def _reboot(ssh: Hosts, host: str, stop: Flag) -> None:
    before, until = ssh.run(host, BOOT_ID, ASK_S), time.monotonic() + BACK_S
    with suppress(OutsideFailed):  # the reboot drops the SSH connection
        ssh.run(host, ("systemctl", "reboot"), ASK_S)
    while not stop.wait(PAUSE_S) and time.monotonic() < until:
        with suppress(OutsideFailed):
            if ssh.run(host, BOOT_ID, ASK_S) != before:
                return
    refuse_stopped(stop)
    raise OutsideFailed(
        Text(f"the host did not come back within {BACK_S:.0f} s of rebooting", f"重启 {BACK_S:.0f} 秒后仍未恢复"),
        code="host-reboot-timeout",
        where=host,
    )


def _undone(ssh: Hosts, host: str, why: GovcloudError) -> OutsideFailed:
    try:
        left = ssh.run(host, (TOOL, "undo"), PATCH_S).strip()
        end = (
            Text(f"was rolled back except for {left}", f"已回退，以下除外：{left}")
            if left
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
