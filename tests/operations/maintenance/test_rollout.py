"""Tests of rolling restarts, which change one server at a time and stop if one does not recover."""

from collections.abc import Sequence
from threading import Event
from types import SimpleNamespace

from govcloud.errors import OutsideFailed
from govcloud.text import Text
from operations.maintenance.rollout import restart_servers
from stacks.engine.events import Op, ResourceChange, ResourceFailure, RunOutcome
from stacks.rollout.deploy import StackBuild
from stacks.rollout.effects import EFFECT_RULES, INSTANCE, AffectedServers, ServerSize, StackServer
from stacks.rollout.plan import PlanReport, StackPlan, StackStatus
from stacks.rollout.rolling import merge_results
from stacks.rollout.run import JobResult, JobVerdict

SITES = ("east", "west", "far")
STACKS = tuple(StackPlan(f"c.{site}.data", site, "department", StackStatus.CHANGED) for site in SITES)
RULES = {row.id: row for row in EFFECT_RULES}


def resized(owner: str, service: str = "", sites: Sequence[str] = SITES, row: str = "resize") -> AffectedServers:
    servers = tuple(StackServer(f"{owner}-{site}", site, f"c.{site}.data") for site in sites)
    return AffectedServers(RULES[row], owner, service, servers, ServerSize(), ServerSize())


FIRST = [JobResult(stack, JobVerdict.DONE, RunOutcome(api_calls=1)) for stack in STACKS]


class FakeBuild(StackBuild):
    """A build after its first run. It records the servers released for each later run, and fails the stack `broken`."""

    _applier = SimpleNamespace(apply_stack=None)

    def __init__(self, *touched: AffectedServers) -> None:
        plan, terminal = PlanReport("c", "d", SITES, STACKS, (), touched), SimpleNamespace(note=lambda _: None)
        super().__init__(None, None, terminal, None, plan, Event(), None, None, 0.0, list(FIRST))
        self.before, self.released, self.broken = self.restarts.waiting, [], ""

    def roll(self, turn=lambda _, servers, __: servers[0] if servers else "") -> list[JobResult]:
        restart_servers(self, turn)
        return list(merge_results(self.results))

    def _run(self, stacks: Sequence[StackPlan], _: object) -> list[JobResult]:
        now = self.restarts.waiting
        self.released.append(sorted(self.before - now))
        self.before = now
        return [self._one(stack) for stack in stacks]

    def _one(self, stack: StackPlan) -> JobResult:
        if stack.stack == self.broken:
            return JobResult(stack, JobVerdict.FAILED, RunOutcome(failures=[ResourceFailure("u", Op.UPDATE, "no")]))
        return JobResult(
            stack, JobVerdict.DONE, RunOutcome(changes=[ResourceChange(Op.UPDATE, "u", INSTANCE)], api_calls=1)
        )


def test_service_servers_restart_one_at_a_time() -> None:
    """Servers restart in the selected order, and the last one is also waited for."""
    asked: list[tuple[str, int]] = []

    def last_first(service: str, servers: Sequence[str], _: Event) -> str:
        asked.append((service, len(servers)))
        return servers[-1] if servers else ""

    build = FakeBuild(resized("db", "db"), resized("quorum", "quorum"))
    assert build.restarts.held["c.east.data"] == {"db-east", "quorum-east"}
    ended = build.roll(last_first)

    assert build.released == [[f"{name}-{site}"] for name in ("db", "quorum") for site in reversed(SITES)]
    assert asked == [(name, count) for name in ("db", "quorum") for count in (3, 2, 1, 0)]
    assert [(end.verdict, end.outcome.api_calls) for end in ended if end.outcome] == [(JobVerdict.DONE, 3)] * 3
    assert not build.restarts.waiting


def test_applications_restart_in_parallel_one_server_each() -> None:
    """Single servers and replacements are not deferred."""
    build = FakeBuild(resized("shop"), resized("portal"), resized("one", sites=("east",)), resized("x", row="replace"))
    assert build.restarts.waiting == {f"{name}-{site}" for name in ("shop", "portal") for site in SITES}
    build.roll()

    assert build.released == [[f"portal-{site}", f"shop-{site}"] for site in SITES]


def test_service_stops_rolling_if_a_server_does_not_recover() -> None:
    """One error names the failed and waiting servers; other services continue."""

    def select_or_fail(service: str, servers: Sequence[str], _: Event) -> str:
        if service == "db" and len(servers) == 2:
            raise OutsideFailed(Text("db-east is not back", "db-east 未恢复"))
        return servers[0] if servers else ""

    build = FakeBuild(resized("db", "db"), resized("quorum", "quorum"))
    ended = build.roll(select_or_fail)

    assert build.restarts.waiting == {"db-west", "db-far"}
    assert build.released == [["db-east"], *([f"quorum-{site}"] for site in SITES)]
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

    build = FakeBuild(resized("db", "db"))

    assert [end.verdict for end in build.roll(select_or_fail)] == [
        JobVerdict.DONE,
        JobVerdict.DONE,
        JobVerdict.FAILED,
    ]


def test_failed_resize_stops_the_rolling_restart() -> None:
    """The remaining servers are left unchanged."""
    build = FakeBuild(resized("db", "db"))
    build.broken = "c.east.data"
    ended = build.roll()

    assert build.released == [["db-east"]]
    assert build.restarts.waiting == {"db-west", "db-far"}
    assert ended[0].verdict is JobVerdict.FAILED


def test_servers_are_not_restarted_after_a_failed_stack_or_ctrl_c() -> None:
    """A failed stack keeps its own servers waiting, and Ctrl-C keeps all."""
    build = FakeBuild(resized("db", "db"))
    build.results[0] = JobResult(STACKS[0], JobVerdict.FAILED)
    build.roll()
    assert build.restarts.waiting == {"db-east"}

    build = FakeBuild(resized("db", "db"), resized("shop"))
    build.stop.set()
    build.roll()
    assert build.released == []


def test_results_of_a_repeated_stack_are_merged() -> None:
    """A later success does not hide a failure."""
    failed = JobResult(STACKS[0], JobVerdict.FAILED, RunOutcome(api_calls=2))

    (end,) = merge_results([FIRST[0], failed, FIRST[0]])
    assert (end.verdict, end.outcome and end.outcome.api_calls) == (JobVerdict.FAILED, 4)
