"""The steps of `plan` and `deploy` that maintain a running cloud. Imports are lazy: a new cloud needs none of them."""

from __future__ import annotations

import os
from collections.abc import Iterator, Sequence
from dataclasses import asdict, dataclass
from functools import cached_property
from pathlib import Path
from threading import Event
from typing import TYPE_CHECKING, Any

from commands.durations import span
from commands.plays import PlayTerminal
from commands.tables import plan_tables, touched_table
from govcloud.console import Table
from govcloud.errors import GateRefused, GovcloudError
from govcloud.text import Text

if TYPE_CHECKING:
    from operations.maintenance.rollout import Rollout
    from operations.maintenance.running import Running
    from operations.maintenance.turns import Turns
    from playbooks.controller.selection import Options
    from stacks.rollout.options import RunOptions
    from stacks.rollout.plan import PlanReport

_TOOK, _REBOOTED = Text("duration", "用时"), Text("host rebooted", "整台主机")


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
            from operations.maintenance.etcd_space import reclaim_all
            from operations.maintenance.turns import hand_over_removed

            running = self._open()
            reclaim_all(running)
            hand_over_removed(running)

    def reclaim(self, cloud: str) -> None:
        if _has_hosts(cloud):
            from operations.maintenance.etcd_space import reclaim_all

            reclaim_all(self._open())

    def other_release(self) -> frozenset[str]:
        from health.probes.exporter import read_host
        from operations.maintenance.reimage import other_release

        cloud = self._open()
        return frozenset(other_release(cloud.opened.register, cloud.read(read_host)))

    def reimage(self, options: Options) -> Rollout:
        from operations.maintenance.reimage import reimage
        from playbooks.controller.selection import chosen_hosts

        cloud = self._open()
        return reimage(cloud, chosen_hosts(cloud.opened, options), self.terminal, self.confirm)

    def patch(self, options: Options) -> Rollout | None:
        from operations.maintenance.patches import patch
        from playbooks.controller.selection import chosen_hosts

        cloud = self._open()
        return patch(cloud, chosen_hosts(cloud.opened, options), self.confirm)

    def prune(self, options: RunOptions, *, dry: bool = False) -> list[dict[str, str]]:
        """With --refresh, remove undeclared resources (with `dry`, only list them) and return them."""
        if not options.refresh:
            return []
        from stacks.rollout.prune import prune

        return [asdict(row) for row in prune(self.path, options, self.terminal, None if dry else self.confirm)]

    def planned(self, stacks: PlanReport, options: RunOptions) -> WholePlan:
        return WholePlan(stacks, self._outlook(stacks.cloud, options.sites), self.prune(options, dry=True))

    def _outlook(self, cloud: str, sites: tuple[str, ...]) -> list[dict[str, Any]] | None:
        if not _has_hosts(cloud):
            return []
        from operations.maintenance.outlook import outlook

        try:
            return [effect.document() for effect in outlook(self._open(), sites)]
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
    def _turns(self) -> Turns:
        from operations.maintenance.turns import Turns

        return Turns(self._open())

    def _open(self) -> Running:
        """Load the cloud again each time, because every phase changes what is deployed and configured."""
        from operations.maintenance.running import Running

        return Running(self.path, self.terminal.note)


def _has_hosts(cloud: str) -> bool:
    from govcloud.home import home_of
    from inventories.vault import SECRETS

    return (home_of(cloud, os.environ).folder / SECRETS).exists()


@dataclass(frozen=True)
class WholePlan:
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
        yield touched_table(self.hosts or ())


def rollout_tables(rebuilt: Rollout | None, patched: Rollout | None) -> Iterator[Table]:
    if rebuilt:
        heads = (Text("rebuilt", "已重建"), _TOOK)
        yield Table(heads, tuple((host, span(one["seconds"])) for host, one in rebuilt.done.items()))
    if patched:
        rows = (
            (host, str(len(one.get("packages", ()))), _restarted(one), span(one["seconds"]))
            for host, one in patched.done.items()
        )
        yield Table(
            (Text("patched", "已更新"), Text("packages", "软件包"), Text("restarted", "已重启"), _TOOK), tuple(rows)
        )
    waiting = tuple((host,) for one in (rebuilt, patched) if one for host in one.waiting)
    yield Table((Text("still pending", "尚未变更"),), waiting)


def _restarted(done: dict[str, Any]) -> str | Text:
    units = ", ".join(unit.removesuffix(".service") for unit in done.get("restarted", ()))
    return _REBOOTED if done.get("reboot") else units or "-"
