"""Restarts servers one at a time, so that services and applications stay available during a deploy.

Across all services (such as databases), at most one server is down at a time. Each application also has at most one
server down at a time.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from dataclasses import replace
from itertools import zip_longest
from threading import Event

from govcloud.errors import GovcloudError, OutsideFailed
from govcloud.text import Text, abbreviate_names
from stacks.engine.events import RunOutcome
from stacks.rollout.effects import RESTARTING_EFFECTS, AffectedServers, StackServer
from stacks.rollout.plan import PlanReport, StackPlan
from stacks.rollout.run import JobResult, JobVerdict

NextServerSelector = Callable[[str, Sequence[str], Event], str]
"""A function that waits until a service's replicas are in sync, then picks the next server to restart.

It returns "" if no server is left, and returns early once the stop event is set. It raises GovcloudError if a restarted
server does not come back, or if the service is unhealthy before the first restart.
"""
StackRunner = Callable[[Sequence[StackPlan]], list[JobResult]]
DeferredServers = dict[str, frozenset[str]]
"""The names of the servers whose resize is deferred to the rolling restart, by stack name."""
RESUME_HINT = Text(
    "run `govcloud status`, fix the problems it reports, then run deploy again to resume",
    "请查看 `govcloud status` 并修复所列问题，然后重新执行 deploy，将从此处继续",
)


def select_first_server(_: str, servers: Sequence[str], __: Event) -> str:
    """Return the first server as the next to restart. This is the default when service health is not available."""
    return servers[0] if servers else ""


class RollingRestart:
    """Applies the changes that restart servers, one server at a time. `held` lists the servers not yet restarted."""

    def __init__(self, plan: PlanReport, turn: NextServerSelector, note: Callable[[Text], None]) -> None:
        self._turn, self._note = turn, note
        self._stacks = {stack.stack: stack for stack in plan.stacks if not stack.error}
        stopping = [affected for affected in plan.affected_servers if affected.rule.effect in RESTARTING_EFFECTS]
        self._services = _group_by_owner(affected for affected in stopping if affected.service)
        applications = _group_by_owner(affected for affected in stopping if not affected.service)
        self._applications = {owner: servers for owner, servers in applications.items() if len(servers) > 1}
        self.held: DeferredServers = {}
        for servers in (*self._services.values(), *self._applications.values()):
            for server in servers:
                self.held[server.stack] = self.held.get(server.stack, frozenset()) | {server.name}

    @property
    def waiting(self) -> frozenset[str]:
        return frozenset[str]().union(*self.held.values())

    def run(self, results: Sequence[JobResult], run_stacks: StackRunner, stop: Event) -> list[JobResult]:
        """Apply the deferred changes to the waiting servers in turn, and return each stack's final result.

        Only the servers of stacks that were built successfully are restarted.
        """
        succeeded = {result.plan.stack for result in results if result.verdict is JobVerdict.DONE}
        found = list(results)
        for service, servers in self._services.items():
            found += self._restart_service(service, [s for s in servers if s.stack in succeeded], run_stacks, stop)
        rounds = zip_longest(*([s for s in servers if s.stack in succeeded] for servers in self._applications.values()))
        for batch in rounds:
            if stop.is_set():
                break
            found += self._restart_servers([server for server in batch if server], run_stacks)
        return list(merge_results(found))

    def _restart_service(
        self, service: str, servers: Sequence[StackServer], run_stacks: StackRunner, stop: Event
    ) -> Iterator[JobResult]:
        remaining = {server.name: server for server in servers}
        if not remaining:
            return
        try:
            while (name := self._turn(service, tuple(remaining), stop)) and not stop.is_set():
                count = f"{len(servers) - len(remaining) + 1}/{len(servers)}"
                self._note(Text(f"{service} {count}: restarting {name}", f"{service} {count}：正在重启 {name}"))
                results = self._restart_servers([remaining.pop(name)], run_stacks)
                yield from results
                if any(result.verdict is not JobVerdict.DONE for result in results):
                    return
        except GovcloudError as error:
            first, *others = dict.fromkeys(server.stack for server in [*remaining.values()] or servers[-1:])
            yield JobResult(
                self._stacks[first], JobVerdict.FAILED, error=_restart_stopped_error(service, tuple(remaining), error)
            )
            yield from (JobResult(self._stacks[stack], JobVerdict.SKIPPED) for stack in others)

    def _restart_servers(self, servers: Sequence[StackServer], run_stacks: StackRunner) -> list[JobResult]:
        for server in servers:
            self.held[server.stack] -= {server.name}
        return run_stacks([self._stacks[stack] for stack in dict.fromkeys(server.stack for server in servers)])


def _group_by_owner(touched: Iterable[AffectedServers]) -> Mapping[str, list[StackServer]]:
    found: dict[str, list[StackServer]] = {}
    for affected in touched:
        found.setdefault(affected.owner, []).extend(affected.servers)
    return found


def _restart_stopped_error(service: str, remaining: Sequence[str], cause: GovcloudError) -> OutsideFailed:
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


def merge_results(results: Iterable[JobResult]) -> Iterator[JobResult]:
    """Yield one result per stack, combining the changes of all its runs. An earlier failure is preserved."""
    found: dict[str, JobResult] = {}
    for result in results:
        before = found.get(result.plan.stack)
        if before and before.outcome:
            outcome = _merge_outcomes(before.outcome, result.outcome) if result.outcome else before.outcome
            failed = before if before.verdict is not JobVerdict.DONE else result
            found[result.plan.stack] = replace(failed, outcome=outcome)
        else:
            found[result.plan.stack] = result
    yield from found.values()


def _merge_outcomes(first: RunOutcome, other: RunOutcome) -> RunOutcome:
    return replace(
        other,
        changes=[*first.changes, *other.changes],
        failures=[*first.failures, *other.failures],
        interrupted=first.interrupted or other.interrupted,
        api_calls=first.api_calls + other.api_calls,
    )
