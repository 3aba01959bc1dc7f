"""The steps of `plan` and `deploy` that maintain a running cloud. Imports are lazy: a new cloud needs none of them."""

from __future__ import annotations

import os
from collections.abc import Iterator, Sequence
from dataclasses import asdict, dataclass
from functools import cached_property
from pathlib import Path
from threading import Event
from typing import TYPE_CHECKING, Any

from commands.durations import format_duration
from commands.plays import PlayTerminal
from commands.tables import affected_servers_table, plan_tables
from govcloud.console import Table
from govcloud.errors import GateRefused, GovcloudError
from govcloud.text import Text

if TYPE_CHECKING:
    from operations.maintenance.deployed_cloud import DeployedCloud
    from operations.maintenance.restart_order import RestartCoordinator
    from operations.maintenance.rollout import HostRollout
    from playbooks.controller.selection import ConfigureOptions
    from stacks.rollout.options import RunOptions
    from stacks.rollout.plan import PlanReport

_DURATION, _REBOOTED = Text("duration", "用时"), Text("host rebooted", "整台主机")


@dataclass
class Maintenance:
    """Maintenance of running hosts during `plan` and `deploy`: rolling changes, reimaging, patching and pruning."""

    path: Path
    terminal: PlayTerminal
    yes: bool = False

    def turn(self, service: str, servers: Sequence[str], stop: Event) -> str:
        return self._turns(service, servers, stop)

    def prepare(self, cloud: str) -> None:
        """Reclaim etcd space and move roles off removed servers, before servers are stopped or deleted."""
        if _has_hosts(cloud):
            from operations.maintenance.etcd_space import reclaim_all_etcd_space
            from operations.maintenance.restart_order import switch_over_removed_primaries

            running = self._open_cloud()
            reclaim_all_etcd_space(running)
            switch_over_removed_primaries(running)

    def reclaim_etcd_space(self, cloud: str) -> None:
        if _has_hosts(cloud):
            from operations.maintenance.etcd_space import reclaim_all_etcd_space

            reclaim_all_etcd_space(self._open_cloud())

    def find_hosts_on_other_release(self) -> frozenset[str]:
        from health.probes.exporter import read_host
        from operations.maintenance.reimage import find_release_mismatches

        cloud = self._open_cloud()
        return frozenset(find_release_mismatches(cloud.opened.register, cloud.read(read_host)))

    def reimage(self, options: ConfigureOptions) -> HostRollout:
        from operations.maintenance.reimage import reimage_hosts
        from playbooks.controller.selection import hosts_within_limit

        cloud = self._open_cloud()
        return reimage_hosts(cloud, hosts_within_limit(cloud.opened, options), self.terminal, self.confirm)

    def patch(self, options: ConfigureOptions) -> HostRollout | None:
        from operations.maintenance.patches import patch_hosts
        from playbooks.controller.selection import hosts_within_limit

        cloud = self._open_cloud()
        return patch_hosts(cloud, hosts_within_limit(cloud.opened, options), self.confirm)

    def prune(self, options: RunOptions, *, dry: bool = False) -> list[dict[str, str]]:
        """With --refresh, remove undeclared resources (with `dry`, only list them) and return them."""
        if not options.refresh:
            return []
        from stacks.rollout.prune import prune

        return [asdict(row) for row in prune(self.path, options, self.terminal, None if dry else self.confirm)]

    def build_plan(self, stacks: PlanReport, options: RunOptions) -> DeploymentPlan:
        return DeploymentPlan(
            stacks, self._plan_host_changes(stacks.cloud, options.sites), self.prune(options, dry=True)
        )

    def _plan_host_changes(self, cloud: str, sites: tuple[str, ...]) -> list[dict[str, Any]] | None:
        if not _has_hosts(cloud):
            return []
        from operations.maintenance.host_impact import predict_host_impacts

        try:
            return [effect.document() for effect in predict_host_impacts(self._open_cloud(), sites)]
        except GovcloudError as error:
            self.terminal.note(
                Text(f"could not plan host changes: {error.what.en}", f"未能规划主机变更：{error.what.zh}")
            )
            return None

    def confirm(self, what: Text) -> None:
        """Raise GateRefused unless the user agrees."""
        if self.yes:
            self.terminal.note(what)
        elif not self.terminal.confirm(Text(f"{what.en}. Type yes to continue:", f"{what.zh}。输入 yes 继续："), "yes"):
            raise GateRefused(Text(f"not confirmed: {what.en}", f"未确认：{what.zh}"), code="not-confirmed")

    @cached_property
    def _turns(self) -> RestartCoordinator:
        from operations.maintenance.restart_order import RestartCoordinator

        return RestartCoordinator(self._open_cloud())

    def _open_cloud(self) -> DeployedCloud:
        """Load the cloud again each time, because every phase changes what is deployed and configured."""
        from operations.maintenance.deployed_cloud import DeployedCloud

        return DeployedCloud(self.path, self.terminal.note)


def _has_hosts(cloud: str) -> bool:
    from govcloud.home import get_state_directory
    from inventories.vault import SECRETS_FILE

    return (get_state_directory(cloud, os.environ).folder / SECRETS_FILE).exists()


@dataclass(frozen=True)
class DeploymentPlan:
    """The result of `govcloud plan`: stack changes and host changes. `hosts` is None if they could not be planned."""

    stacks: PlanReport
    hosts: list[dict[str, Any]] | None
    removed: list[dict[str, str]]

    @property
    def exit_code(self) -> int:
        return self.stacks.exit_code

    @property
    def messages(self) -> tuple[GovcloudError, ...]:
        return self.stacks.messages

    def document(self) -> dict[str, Any]:
        return {**self.stacks.document(), "hosts": self.hosts, "removed": self.removed}

    def tables(self) -> Iterator[Table]:
        yield from plan_tables(self.stacks)
        yield affected_servers_table(self.hosts or ())


def rollout_tables(rebuilt: HostRollout | None, patched: HostRollout | None) -> Iterator[Table]:
    if rebuilt:
        heads = (Text("rebuilt", "已重建"), _DURATION)
        yield Table(heads, tuple((host, format_duration(one["seconds"])) for host, one in rebuilt.done.items()))
    if patched:
        rows = (
            (host, str(len(one.get("packages", ()))), _format_restarts(one), format_duration(one["seconds"]))
            for host, one in patched.done.items()
        )
        yield Table(
            (Text("patched", "已更新"), Text("packages", "软件包"), Text("restarted", "已重启"), _DURATION), tuple(rows)
        )
    waiting = tuple((host,) for one in (rebuilt, patched) if one for host in one.waiting)
    yield Table((Text("still pending", "尚未变更"),), waiting)


def _format_restarts(done: dict[str, Any]) -> str | Text:
    units = ", ".join(unit.removesuffix(".service") for unit in done.get("restarted", ()))
    return _REBOOTED if done.get("reboot") else units or "-"
