"""Applies a change to hosts one at a time while their service is healthy; stops at the first host that fails."""

from __future__ import annotations

import time
from collections.abc import Callable, Sequence
from dataclasses import dataclass, field
from threading import Event as Flag
from typing import Any

from govcloud.errors import GovcloudError, Interrupted
from govcloud.text import Text
from operations.maintenance.turns import Turns
from stacks.rollout.report import error_document
from stacks.rollout.rolling import AGAIN


@dataclass
class Rollout:
    """The progress of a rolling change: `done` has the result per host, `waiting` the hosts not yet changed."""

    waiting: list[str]
    done: dict[str, dict[str, Any]] = field(default_factory=dict)
    messages: tuple[GovcloudError, ...] = ()

    @property
    def exit_code(self) -> int:
        return max((error.exit_code for error in self.messages), default=0)

    def document(self) -> dict[str, Any]:
        return {"done": self.done, "waiting": self.waiting, "errors": list(map(error_document, self.messages))}


def roll(turns: Turns, hosts: Sequence[str], change: Callable[[str], dict[str, Any]], stop: Flag) -> Rollout:
    """Call `change` for each host in a safe order. Ctrl-C takes effect between hosts.

    `change` must return only once its host is back in sync, or raise GovcloudError.
    """
    made, by_name = Rollout(list(hosts)), turns.cloud.opened.register.by_name
    try:
        while made.waiting:
            service = by_name[made.waiting[0]].service
            host = turns(service, [one for one in made.waiting if by_name[one].service == service], stop)
            refuse_stopped(stop)
            began, count = time.monotonic(), f"{len(made.done) + 1}/{len(hosts)}"
            turns.cloud.note(Text(f"host {count}: {host}", f"主机 {count}：{host}"))
            made.done[host] = change(host) | {"seconds": round(time.monotonic() - began, 1)}
            made.waiting.remove(host)
    except GovcloudError as error:
        error.fix = error.fix if error.fix.en else AGAIN
        made.messages = (error,)
    return made


def refuse_stopped(stop: Flag) -> None:
    if stop.is_set():
        fix = Text("run the command again to continue", "重新执行即可继续")
        raise Interrupted(Text("interrupted", "已中断"), code="interrupted", fix=fix)
