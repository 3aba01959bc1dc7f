"""Servers that a change stops: one after the other, and no further where one does not come back."""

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
ROW = {row.id: row for row in EFFECT_RULES}


def resized(owner: str, service: str = "", sites: Sequence[str] = SITES, row: str = "resize") -> AffectedServers:
    servers = tuple(StackServer(f"{owner}-{site}", site, f"c.{site}.data") for site in sites)
    return AffectedServers(ROW[row], owner, service, servers, ServerSize(), ServerSize())


@dataclass
class Act:
    """Builds a stack; `went` are the servers that were let go by then, `broken` a stack that fails."""

    rolling: RollingRestart
    before: frozenset[str] = frozenset()
    went: list[list[str]] = field(default_factory=list)
    broken: str = ""

    def __call__(self, stacks: Sequence[StackPlan]) -> list[JobResult]:
        now = self.rolling.waiting
        self.went.append(sorted(self.before - now))
        self.before = now
        return [self._one(stack) for stack in stacks]

    def _one(self, stack: StackPlan) -> JobResult:
        if stack.stack == self.broken:
            return JobResult(stack, JobVerdict.FAILED, RunOutcome(failures=[ResourceFailure("u", Op.UPDATE, "no")]))
        return JobResult(
            stack, JobVerdict.DONE, RunOutcome(changes=[ResourceChange(Op.UPDATE, "u", INSTANCE)], api_calls=1)
        )


def rolling(*touched: AffectedServers, turn: object = select_first_server) -> tuple[RollingRestart, Act]:
    made = RollingRestart(PlanReport("c", "d", SITES, STACKS, (), touched), turn, lambda _: None)  # type: ignore[arg-type] # a lambda
    return made, Act(made, made.waiting)


FIRST = [JobResult(stack, JobVerdict.DONE, RunOutcome(api_calls=1)) for stack in STACKS]


def test_servers_of_services_go_one_at_a_time_in_the_whole_cloud() -> None:
    """All are held at first; then each goes by itself, in the order that is told, and the last is waited for."""
    asked: list[tuple[str, int]] = []

    def last_first(service: str, servers: Sequence[str], _: Event) -> str:
        asked.append((service, len(servers)))
        return servers[-1] if servers else ""

    made, act = rolling(resized("db", "db"), resized("quorum", "quorum"), turn=last_first)
    assert made.held["c.east.data"] == {"db-east", "quorum-east"}
    ended = made.run(FIRST, act, Event())

    assert act.went == [[f"{name}-{site}"] for name in ("db", "quorum") for site in reversed(SITES)]
    assert asked == [(name, count) for name in ("db", "quorum") for count in (3, 2, 1, 0)]
    assert [(end.verdict, end.outcome.api_calls) for end in ended if end.outcome] == [(JobVerdict.DONE, 3)] * 3
    assert not made.waiting


def test_applications_go_side_by_side_with_one_server_each() -> None:
    """The only server of one waits for nobody, and what does not stop is not held."""
    made, act = rolling(
        resized("shop"), resized("portal"), resized("one", sites=("east",)), resized("x", row="replace")
    )
    assert made.waiting == {f"{name}-{site}" for name in ("shop", "portal") for site in SITES}
    made.run(FIRST, act, Event())

    assert act.went == [[f"portal-{site}", f"shop-{site}"] for site in SITES]


def test_service_whose_server_does_not_come_back_keeps_the_others() -> None:
    """One message says who is not back and who still waits; other services go on."""

    def gone(service: str, servers: Sequence[str], _: Event) -> str:
        if service == "db" and len(servers) == 2:
            raise OutsideFailed(Text("db-east is not back", "db-east 未恢复"))
        return servers[0] if servers else ""

    made, act = rolling(resized("db", "db"), resized("quorum", "quorum"), turn=gone)
    ended = made.run(FIRST, act, Event())

    assert made.waiting == {"db-west", "db-far"}
    assert act.went == [["db-east"], *([f"quorum-{site}"] for site in SITES)]
    (error,) = (end.error for end in ended if end.error)
    assert "db-east is not back" in error.what.en
    assert "db-west, db-far" in error.what.en
    assert "run deploy again" in error.fix.en
    assert {end.plan.site for end in ended if end.verdict is JobVerdict.DONE} == {"east"}


def test_service_whose_last_server_does_not_come_back_fails() -> None:
    """Nobody waits any more, and it is told all the same."""

    def gone(_: str, servers: Sequence[str], __: Event) -> str:
        if not servers:
            raise OutsideFailed(Text("db-far is not back", "db-far 未恢复"))
        return servers[0]

    made, act = rolling(resized("db", "db"), turn=gone)

    assert [end.verdict for end in made.run(FIRST, act, Event())] == [
        JobVerdict.DONE,
        JobVerdict.DONE,
        JobVerdict.FAILED,
    ]


def test_server_that_cannot_be_resized_is_the_last_to_be_tried() -> None:
    """What the site refused is the message; the others stay as they are."""
    made, act = rolling(resized("db", "db"))
    act.broken = "c.east.data"
    ended = made.run(FIRST, act, Event())

    assert act.went == [["db-east"]]
    assert made.waiting == {"db-west", "db-far"}
    assert ended[0].verdict is JobVerdict.FAILED


def test_servers_at_a_site_that_was_not_built_stay_as_they_are() -> None:
    """Neither they nor anybody after a Ctrl-C are touched."""
    made, act = rolling(resized("db", "db"))
    made.run([JobResult(STACKS[0], JobVerdict.FAILED), *FIRST[1:]], act, Event())
    assert made.waiting == {"db-east"}

    stop = Event()
    stop.set()
    made, act = rolling(resized("db", "db"), resized("shop"))
    made.run(FIRST, act, stop)
    assert act.went == []


def test_stack_that_was_run_twice_is_told_once() -> None:
    """A failure is not forgotten by a later success."""
    failed = JobResult(STACKS[0], JobVerdict.FAILED, RunOutcome(api_calls=2))

    (end,) = merge_results([FIRST[0], failed, FIRST[0]])
    assert (end.verdict, end.outcome and end.outcome.api_calls) == (JobVerdict.FAILED, 4)
