"""Rolling restarts: at most one service server in the whole cloud, or one per application, is down at a time."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from dataclasses import replace
from itertools import zip_longest
from threading import Event

from govcloud.errors import GovcloudError, OutsideFailed
from govcloud.text import Text
from stacks.engine.events import Outcome
from stacks.rollout.effects import STOPPING, Server, Touched
from stacks.rollout.plan import PlanReport, StackPlan
from stacks.rollout.run import Ended, Verdict

Turn = Callable[[str, Sequence[str], Event], str]
"""Waits until a service is in sync and returns which of these servers may stop next, or "" if none is left.

Raises GovcloudError if a server does not come back, or if the service is unhealthy before the first restart. Returns
soon after the event is set.
"""
Run = Callable[[Sequence[StackPlan]], list[Ended]]
Held = dict[str, frozenset[str]]
"""The servers of each stack whose resize is deferred."""
AGAIN = Text(
    "run `govcloud status`, fix the problems it reports, then run deploy again to resume",
    "请查看 `govcloud status` 并修复所列问题，然后重新执行 deploy，将从此处继续",
)


def first_of(_: str, servers: Sequence[str], __: Event) -> str:
    """Return the first server. This is the default order when service health is not available."""
    return servers[0] if servers else ""


class Rolling:
    """Restarts the affected servers of a plan in turn. `held` lists the servers that are still waiting."""

    def __init__(self, plan: PlanReport, turn: Turn, note: Callable[[Text], None]) -> None:
        self._turn, self._note = turn, note
        self._stacks = {stack.stack: stack for stack in plan.stacks if not stack.trouble}
        stopping = [one for one in plan.touched if one.row.effect in STOPPING]
        self._services = _by_owner(one for one in stopping if one.service)
        applications = _by_owner(one for one in stopping if not one.service)
        self._applications = {owner: servers for owner, servers in applications.items() if len(servers) > 1}
        self.held: Held = {}
        for servers in (*self._services.values(), *self._applications.values()):
            for server in servers:
                self.held[server.stack] = self.held.get(server.stack, frozenset()) | {server.name}

    @property
    def waiting(self) -> frozenset[str]:
        return frozenset[str]().union(*self.held.values())

    def run(self, ended: Sequence[Ended], act: Run, stop: Event) -> list[Ended]:
        """Apply the deferred changes in the stacks that built successfully, and return every stack's final result."""
        sound = {end.plan.stack for end in ended if end.verdict is Verdict.DONE}
        found = list(ended)
        for service, servers in self._services.items():
            found += self._service(service, [s for s in servers if s.stack in sound], act, stop)
        rounds = zip_longest(*([s for s in servers if s.stack in sound] for servers in self._applications.values()))
        for some in rounds:
            if stop.is_set():
                break
            found += self._go([server for server in some if server], act)
        return list(merged(found))

    def _service(self, service: str, servers: Sequence[Server], act: Run, stop: Event) -> Iterator[Ended]:
        left = {server.name: server for server in servers}
        if not left:
            return
        try:
            while (name := self._turn(service, tuple(left), stop)) and not stop.is_set():
                count = f"{len(servers) - len(left) + 1}/{len(servers)}"
                self._note(Text(f"{service} {count}: restarting {name}", f"{service} {count}：正在重启 {name}"))
                ended = self._go([left.pop(name)], act)
                yield from ended
                if any(end.verdict is not Verdict.DONE for end in ended):
                    return
        except GovcloudError as error:
            first, *others = dict.fromkeys(server.stack for server in [*left.values()] or servers[-1:])
            yield Ended(self._stacks[first], Verdict.FAILED, error=_stopped(service, tuple(left), error))
            yield from (Ended(self._stacks[stack], Verdict.SKIPPED) for stack in others)

    def _go(self, servers: Sequence[Server], act: Run) -> list[Ended]:
        for server in servers:
            self.held[server.stack] -= {server.name}
        return act([self._stacks[stack] for stack in dict.fromkeys(server.stack for server in servers)])


def _by_owner(touched: Iterable[Touched]) -> Mapping[str, list[Server]]:
    found: dict[str, list[Server]] = {}
    for one in touched:
        found.setdefault(one.owner, []).extend(one.servers)
    return found


def _stopped(service: str, left: Sequence[str], why: GovcloudError) -> OutsideFailed:
    names = ", ".join(left) or "-"
    return OutsideFailed(
        Text(
            f"the rolling restart was stopped to keep the other servers up: {why.what.en}; not yet changed: {names}",
            f"已停止，以免更多服务器停机：{why.what.zh}；尚未变更：{names}",
        ),
        code="rolling-restart-stopped",
        where=service,
        fix=why.fix if why.fix.en else AGAIN,
    )


def merged(ended: Iterable[Ended]) -> Iterator[Ended]:
    """Yield one result per stack, combining the changes of all its runs. An earlier failure is preserved."""
    found: dict[str, Ended] = {}
    for end in ended:
        before = found.get(end.plan.stack)
        if before and before.outcome:
            outcome = _joined(before.outcome, end.outcome) if end.outcome else before.outcome
            failed = before if before.verdict is not Verdict.DONE else end
            found[end.plan.stack] = replace(failed, outcome=outcome)
        else:
            found[end.plan.stack] = end
    yield from found.values()


def _joined(one: Outcome, other: Outcome) -> Outcome:
    return replace(
        other,
        changes=[*one.changes, *other.changes],
        failures=[*one.failures, *other.failures],
        interrupted=one.interrupted or other.interrupted,
        api_calls=one.api_calls + other.api_calls,
    )
