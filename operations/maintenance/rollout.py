"""Applies a change to hosts one at a time while their service is healthy; stops at the first host that fails."""

from __future__ import annotations

import time
from collections.abc import Callable, Sequence
from dataclasses import dataclass, field
from threading import Event
from typing import Any

from govcloud.errors import GovcloudError, Interrupted
from govcloud.text import Text
from operations.maintenance.restart_order import RestartCoordinator
from stacks.rollout.report import error_document
from stacks.rollout.rolling import RESUME_HINT


@dataclass
class HostRollout:
    """The progress of a rolling change: `done` has the result per host, `waiting` the hosts not yet changed."""

    waiting: list[str]
    done: dict[str, dict[str, Any]] = field(default_factory=dict)
    messages: tuple[GovcloudError, ...] = ()

    @property
    def exit_code(self) -> int:
        return max((error.exit_code for error in self.messages), default=0)

    def document(self) -> dict[str, Any]:
        return {"done": self.done, "waiting": self.waiting, "errors": list(map(error_document, self.messages))}


def roll_out_change(
    coordinator: RestartCoordinator, hosts: Sequence[str], change: Callable[[str], dict[str, Any]], stop: Event
) -> HostRollout:
    """Call `change` for each host in a safe order. Ctrl-C takes effect between hosts.

    `change` must return only once its host is back in sync, or raise GovcloudError.
    """
    rollout, by_name = HostRollout(list(hosts)), coordinator.cloud.inventory.registry.by_name
    try:
        while rollout.waiting:
            service = by_name[rollout.waiting[0]].service
            host = coordinator(service, [one for one in rollout.waiting if by_name[one].service == service], stop)
            raise_if_stopped(stop)
            began, count = time.monotonic(), f"{len(rollout.done) + 1}/{len(hosts)}"
            coordinator.cloud.note(Text(f"host {count}: {host}", f"主机 {count}：{host}"))
            rollout.done[host] = change(host) | {"seconds": round(time.monotonic() - began, 1)}
            rollout.waiting.remove(host)
    except GovcloudError as error:
        error.fix = error.fix if error.fix.en else RESUME_HINT
        rollout.messages = (error,)
    return rollout


def raise_if_stopped(stop: Event) -> None:
    if stop.is_set():
        fix = Text("run the command again to continue", "重新执行即可继续")
        raise Interrupted(Text("interrupted", "已中断"), code="interrupted", fix=fix)
