"""Tests of rolling restarts, which change one server at a time and stop if one does not recover."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass, field
from threading import Event

from govcloud.errors import OutsideFailed
from govcloud.text import Text
from stacks.engine.events import Op, ResourceChange, ResourceFailure, RunOutcome
from stacks.rollout.effects import EFFECT_RULES, INSTANCE, AffectedServers, ServerSize, StackServer
from stacks.rollout.plan import PlanReport, StackPlan, StackStatus
from stacks.rollout.rolling import RollingRestart, merge_results, select_first_server
from stacks.rollout.run import JobResult, JobVerdict

SITES = ("east", "west", "far")
STACKS = tuple(StackPlan(f"c.{site}.data", site, "department", StackStatus.CHANGED) for site in SITES)
RULES = {row.id: row for row in EFFECT_RULES}


def resized(owner: str, service: str = "", sites: Sequence[str] = SITES, row: str = "resize") -> AffectedServers:
    servers = tuple(StackServer(f"{owner}-{site}", site, f"c.{site}.data") for site in sites)
    return AffectedServers(RULES[row], owner, service, servers, ServerSize(), ServerSize())


@dataclass
class FakeRunner:
    """A fake stack runner that records the servers released for each call and fails the stack `broken`."""

    rolling: RollingRestart
    before: frozenset[str] = frozenset()
    released: list[list[str]] = field(default_factory=list)
    broken: str = ""

    def __call__(self, stacks: Sequence[StackPlan]) -> list[JobResult]:
        now = self.rolling.waiting
        self.released.append(sorted(self.before - now))
        self.before = now
        return [self._one(stack) for stack in stacks]

    def _one(self, stack: StackPlan) -> JobResult:
        if stack.stack == self.broken:
            return JobResult(stack, JobVerdict.FAILED, RunOutcome(failures=[ResourceFailure("u", Op.UPDATE, "no")]))
        return JobResult(
            stack, JobVerdict.DONE, RunOutcome(changes=[ResourceChange(Op.UPDATE, "u", INSTANCE)], api_calls=1)
        )


def rolling(*touched: AffectedServers, turn: object = select_first_server) -> tuple[RollingRestart, FakeRunner]:
    restart = RollingRestart(PlanReport("c", "d", SITES, STACKS, (), touched), turn, lambda _: None)  # type: ignore[arg-type] # a lambda
    return restart, FakeRunner(restart, restart.waiting)


FIRST = [JobResult(stack, JobVerdict.DONE, RunOutcome(api_calls=1)) for stack in STACKS]


def test_service_servers_restart_one_at_a_time() -> None:
    """Servers restart in the selected order, and the last one is also waited for."""
    asked: list[tuple[str, int]] = []

    def last_first(service: str, servers: Sequence[str], _: Event) -> str:
        asked.append((service, len(servers)))
        return servers[-1] if servers else ""

    restart, runner = rolling(resized("db", "db"), resized("quorum", "quorum"), turn=last_first)
    assert restart.held["c.east.data"] == {"db-east", "quorum-east"}
    ended = restart.run(FIRST, runner, Event())

    assert runner.released == [[f"{name}-{site}"] for name in ("db", "quorum") for site in reversed(SITES)]
    assert asked == [(name, count) for name in ("db", "quorum") for count in (3, 2, 1, 0)]
    assert [(end.verdict, end.outcome.api_calls) for end in ended if end.outcome] == [(JobVerdict.DONE, 3)] * 3
    assert not restart.waiting


def test_applications_restart_in_parallel_one_server_each() -> None:
    """Single servers and replacements are not deferred."""
    restart, runner = rolling(
        resized("shop"), resized("portal"), resized("one", sites=("east",)), resized("x", row="replace")
    )
    assert restart.waiting == {f"{name}-{site}" for name in ("shop", "portal") for site in SITES}
    restart.run(FIRST, runner, Event())

    assert runner.released == [[f"portal-{site}", f"shop-{site}"] for site in SITES]


def test_service_stops_rolling_if_a_server_does_not_recover() -> None:
    """One error names the failed and waiting servers; other services continue."""

    def select_or_fail(service: str, servers: Sequence[str], _: Event) -> str:
        if service == "db" and len(servers) == 2:
            raise OutsideFailed(Text("db-east is not back", "db-east 未恢复"))
        return servers[0] if servers else ""

    restart, runner = rolling(resized("db", "db"), resized("quorum", "quorum"), turn=select_or_fail)
    ended = restart.run(FIRST, runner, Event())

    assert restart.waiting == {"db-west", "db-far"}
    assert runner.released == [["db-east"], *([f"quorum-{site}"] for site in SITES)]
    (error,) = (end.error for end in ended if end.error)
    assert "db-east is not back" in error.what.en
    assert "db-west, db-far" in error.what.en
    assert error.code == "rolling-restart-stopped"
    assert "deploy" in error.fix.en
    assert {end.plan.site for end in ended if end.verdict is JobVerdict.DONE} == {"east"}


def test_service_fails_if_its_last_server_does_not_recover() -> None:
    """The failure is reported even though no server is waiting."""

    def select_or_fail(_: str, servers: Sequence[str], __: Event) -> str:
        if not servers:
            raise OutsideFailed(Text("db-far is not back", "db-far 未恢复"))
        return servers[0]

    restart, runner = rolling(resized("db", "db"), turn=select_or_fail)

    assert [end.verdict for end in restart.run(FIRST, runner, Event())] == [
        JobVerdict.DONE,
        JobVerdict.DONE,
        JobVerdict.FAILED,
    ]


def test_failed_resize_stops_the_rolling_restart() -> None:
    """The remaining servers are left unchanged."""
    restart, runner = rolling(resized("db", "db"))
    runner.broken = "c.east.data"
    ended = restart.run(FIRST, runner, Event())

    assert runner.released == [["db-east"]]
    assert restart.waiting == {"db-west", "db-far"}
    assert ended[0].verdict is JobVerdict.FAILED


def test_servers_are_not_restarted_after_a_failed_stack_or_ctrl_c() -> None:
    """A failed stack keeps its own servers waiting, and Ctrl-C keeps all."""
    restart, runner = rolling(resized("db", "db"))
    restart.run([JobResult(STACKS[0], JobVerdict.FAILED), *FIRST[1:]], runner, Event())
    assert restart.waiting == {"db-east"}

    stop = Event()
    stop.set()
    restart, runner = rolling(resized("db", "db"), resized("shop"))
    restart.run(FIRST, runner, stop)
    assert runner.released == []


def test_results_of_a_repeated_stack_are_merged() -> None:
    """A later success does not hide a failure."""
    failed = JobResult(STACKS[0], JobVerdict.FAILED, RunOutcome(api_calls=2))

    (end,) = merge_results([FIRST[0], failed, FIRST[0]])
    assert (end.verdict, end.outcome and end.outcome.api_calls) == (JobVerdict.FAILED, 4)
