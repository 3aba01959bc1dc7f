"""Applies a change to hosts one at a time while their service is healthy; stops at the first host that fails."""

import time
from collections.abc import Callable, Sequence
from dataclasses import dataclass, field
from itertools import zip_longest
from threading import Event
from typing import Any

from govcloud.errors import GovcloudError, Interrupted, OutsideFailed
from govcloud.text import Text, abbreviate_names
from operations.maintenance.restart_order import RestartCoordinator
from stacks.rollout.deploy import StackBuild
from stacks.rollout.effects import StackServer
from stacks.rollout.report import error_document
from stacks.rollout.run import JobResult, JobVerdict

RESUME_HINT = Text(
    "run `govcloud status`, fix the problems it reports, then run deploy again to resume",
    "请查看 `govcloud status` 并修复所列问题，然后重新执行 deploy，将从此处继续",
)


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


def restart_servers(build: StackBuild, coordinator: RestartCoordinator) -> None:
    """Apply a build's deferred restarts: the services' servers one at a time, then one of each application at a time.

    Only the servers of stacks that were built successfully are restarted.
    """
    built = {result.plan.stack for result in build.results if result.verdict is JobVerdict.DONE}
    for service, servers in build.restarts.services.items():
        if ready := [server for server in servers if server.stack in built]:
            _restart_service(build, coordinator, service, ready)
    queues = ([one for one in servers if one.stack in built] for servers in build.restarts.applications.values())
    for batch in zip_longest(*queues):
        if build.stop.is_set():
            break
        build.restart([server for server in batch if server])


def _restart_service(
    build: StackBuild, coordinator: RestartCoordinator, service: str, servers: Sequence[StackServer]
) -> None:
    remaining = {server.name: server for server in servers}
    try:
        # The coordinator is asked once more after the last server, so that the next service waits until it is back.
        while (name := coordinator(service, tuple(remaining), build.stop)) and not build.stop.is_set():
            count = f"{len(servers) - len(remaining) + 1}/{len(servers)}"
            build.terminal.note(Text(f"{service} {count}: restarting {name}", f"{service} {count}：正在重启 {name}"))
            if not build.restart([remaining.pop(name)]):
                return
    except GovcloudError as cause:
        first, *others = build.list_stacks_of([*remaining.values()] or servers[-1:])
        error = _build_stopped_error(service, tuple(remaining), cause)
        build.results.append(JobResult(first, JobVerdict.FAILED, error=error))
        build.results += [JobResult(stack, JobVerdict.SKIPPED) for stack in others]


def _build_stopped_error(service: str, remaining: Sequence[str], cause: GovcloudError) -> OutsideFailed:
    names = abbreviate_names(remaining or ["-"])
    return OutsideFailed(
        Text(
            f"the rolling restart was stopped to keep the other servers up: {cause.what.en}; "
            f"not yet changed: {names.en}",
            f"已停止，以免更多服务器停机：{cause.what.zh}；尚未变更：{names.zh}",
        ),
        code="rolling-restart-stopped",
        where=service,
        fix=cause.fix if cause.fix.en else RESUME_HINT,
    )


def raise_if_stopped(stop: Event) -> None:
    if stop.is_set():
        fix = Text("run the command again to continue", "重新执行即可继续")
        raise Interrupted(Text("interrupted", "已中断"), code="interrupted", fix=fix)
