"""Servers that a change stops go one by one: of all services one in the whole cloud, of each application one."""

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
"""Returns which of these servers of a service may stop now, once all others are in step; "" when none is left.

Raises GovcloudError when one does not come back, or the service is not well before the first. It ends soon after the
event is set.
"""
Run = Callable[[Sequence[StackPlan]], list[Ended]]
Held = dict[str, frozenset[str]]
"""The servers of each stack that keep their size for now."""
AGAIN = Text(
    "look: `govcloud status`, mend what it names, then run deploy again: it goes on here",
    "请查看 `govcloud status` 并修复所列问题，然后重新执行 deploy，将从此处继续",
)


def first_of(_: str, servers: Sequence[str], __: Event) -> str:
    """Return the first server: where nobody can tell how a service is."""
    return servers[0] if servers else ""


class Rolling:
    """The servers of a plan that wait for their turn; `held` gets smaller as they have it."""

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
        """Let the servers go whose stacks are built but for them, and return how every stack ended."""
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
                self._note(Text(f"{service} {count}: {name} restarts", f"{service} {count}：{name} 重启"))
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
            f"stopped, so that no further server goes down: {why.what.en}; still to be changed: {names}",
            f"已停止，以免更多服务器停机：{why.what.zh}；尚未变更：{names}",
        ),
        where=service,
        fix=why.fix if why.fix.en else AGAIN,
    )


def merged(ended: Iterable[Ended]) -> Iterator[Ended]:
    """Yield one end for each stack: how it ended last, with all that was done."""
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
