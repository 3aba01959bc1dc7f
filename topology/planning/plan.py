"""Builds failover and recovery plans from the observed cluster state. Pure: no I/O and no clock."""

from __future__ import annotations

from collections.abc import Iterator

from topology.planning import rows_city, rows_dr
from topology.planning.conditions import unmet
from topology.planning.steps import Case, Kind, Plan, Refusal, Rule, Step
from topology.planning.world import Seen, World

TABLE: dict[Kind, tuple[Rule, ...]] = {
    Kind.SWITCHOVER: rows_city.SWITCHOVER,
    Kind.FAILOVER: rows_city.FAILOVER,
    Kind.FAILOVER_BY_LEASE: rows_city.FAILOVER_BY_LEASE,
    Kind.REPROTECT: rows_city.REPROTECT,
    Kind.TAKEOVER: rows_city.TAKEOVER,
    Kind.TAKE_BACK: rows_city.TAKE_BACK,
    Kind.RESTART: rows_city.RESTART,
    Kind.CITY_FAILOVER: rows_dr.CITY_FAILOVER,
    Kind.CITY_SWITCHOVER: rows_dr.CITY_SWITCHOVER,
    Kind.FAILBACK: rows_dr.FAILBACK,
}


def plan(kind: Kind, world: World, case: Case) -> Plan | Refusal:
    """Return the remaining steps, or a refusal for the first step whose precondition does not hold.

    Every plan keeps these invariants:
    - At most one cluster acknowledges writes.
    - No node is promoted before the lost sites are fenced and, where fencing cannot stop them, confirmed off.
    - No node that lacks an acknowledged write is promoted without a second person's approval.
    - An unknown observation never satisfies a precondition.

    Each precondition is evaluated against the state that the earlier steps are expected to produce; the executor
    evaluates it again against the observed state. Planning again after an interruption yields the rest of the plan.
    """
    steps: list[Step] = []
    for step in _candidates(TABLE[kind], world, case):
        if step.rule.done(world, case, step.target) is Seen.YES:
            continue
        answer = step.rule.guard(world, case, step.target)
        if answer is not Seen.YES:
            return Refusal(step, answer, unmet(step, world, case))
        steps.append(step)
        world = step.rule.expect(world, case, step.target)
    return Plan(kind, case, tuple(steps))


def position(kind: Kind, step: Step) -> int:
    """Return the index of a step's rule among the rules of its plan kind."""
    return [rule.id for rule in TABLE[kind]].index(step.rule.id)


def _candidates(rows: tuple[Rule, ...], world: World, case: Case) -> Iterator[Step]:
    return (Step(rule, target) for rule in rows for target in rule.targets(world, case))
