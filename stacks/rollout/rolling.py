"""Holds back the changes that restart servers, so that services and applications stay available during a deploy.

Across all services (such as databases), at most one server is down at a time. Each application also has at most one
server down at a time.
"""

from collections.abc import Iterable, Iterator, Mapping
from dataclasses import replace

from stacks.engine.events import RunOutcome
from stacks.rollout.effects import RESTARTING_EFFECTS, AffectedServers, StackServer
from stacks.rollout.plan import PlanReport
from stacks.rollout.run import JobResult, JobVerdict


class DeferredRestarts:
    """The servers that a plan restarts in turn, by service and by application.

    `held` has the names of those that are not restarted yet, by stack. Applying a stack leaves them unchanged.
    """

    def __init__(self, plan: PlanReport) -> None:
        stopping = [affected for affected in plan.affected_servers if affected.rule.effect in RESTARTING_EFFECTS]
        self.services = _group_by_owner(affected for affected in stopping if affected.service)
        applications = _group_by_owner(affected for affected in stopping if not affected.service)
        self.applications = {owner: servers for owner, servers in applications.items() if len(servers) > 1}
        self.held: dict[str, frozenset[str]] = {}
        for servers in (*self.services.values(), *self.applications.values()):
            for server in servers:
                self.held[server.stack] = self.held.get(server.stack, frozenset()) | {server.name}

    @property
    def waiting(self) -> frozenset[str]:
        return frozenset[str]().union(*self.held.values())


def _group_by_owner(touched: Iterable[AffectedServers]) -> Mapping[str, list[StackServer]]:
    found: dict[str, list[StackServer]] = {}
    for affected in touched:
        found.setdefault(affected.owner, []).extend(affected.servers)
    return found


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
