"""Random walks over the three-site model: faults, automatic cluster events and interrupted plans."""

from dataclasses import replace
from random import Random

from tests.topology.planning.sites import CITY, DR, SITES
from tests.topology.planning.truth import SimulatedCloud
from topology.planning.plan import build_plan
from topology.planning.steps import Plan, PlanContext, PlanKind, PlanRefusal, PlanStep, RequiredApproval

CASES: dict[PlanKind, tuple[tuple[PlanContext, tuple[str, ...]], ...]] = {
    PlanKind.SWITCHOVER: tuple((PlanContext((), to), CITY) for to in CITY),
    PlanKind.FAILOVER: ((PlanContext(("a",), "b"), ("b", "c")), (PlanContext(("b",), "a"), ("a", "c"))),
    PlanKind.FAILOVER_BY_LEASE: ((PlanContext(("a",), "b"), ("b", "c")), (PlanContext(("b",), "a"), ("a", "c"))),
    PlanKind.FORCED_FAILOVER: ((PlanContext(("b",), "a"), ("a", "c")),),
    PlanKind.REPROTECT: ((PlanContext(("a",), "b"), ("b", "c")), (PlanContext(("b",), "a"), ("a", "c"))),
    PlanKind.TAKEOVER: ((PlanContext(("a", "c"), "b"), ("b",)), (PlanContext(("b", "c"), "a"), ("a",))),
    PlanKind.TAKE_BACK: ((PlanContext(("a", "c"), "b"), ("b",)), (PlanContext(("b", "c"), "a"), ("a",))),
    PlanKind.RESTART: ((PlanContext(SITES, "b"), SITES), (PlanContext(CITY, "a"), SITES)),
    PlanKind.CITY_FAILOVER: ((PlanContext(CITY, DR), (DR,)),),
    PlanKind.CITY_SWITCHOVER: ((PlanContext((), DR), (DR, "a")),),
    PlanKind.FAILBACK: ((PlanContext(CITY, "a"), (DR, "a")), (PlanContext(CITY, "b"), (DR, "b"))),
    PlanKind.SERVE_ALONE: ((PlanContext((), "a"), ("a",)),),
    PlanKind.FORCED_FAILBACK: ((PlanContext((DR,), "a"), CITY),),
    PlanKind.FINISH_FAILBACK: ((PlanContext((), "a"), (DR, "a")),),
}
MAX_SETTLE_EVENTS = 12


class InvariantViolated(AssertionError):
    """A violated invariant; the message includes the history that led to it."""


def check_invariants(truth: SimulatedCloud, history: list[str]) -> None:
    """Raise InvariantViolated on a split-brain, a lost acknowledged write, or a row discarded without being saved."""
    writers = [site for site in SITES if truth.acknowledges(site)]
    if len(writers) > 1:
        raise InvariantViolated(f"two sides acknowledge {writers}: {history}")
    if unsaved := truth.discarded - truth.saved:
        raise InvariantViolated(f"rows {sorted(unsaved)} were discarded without being saved: {history}")
    for site in writers:
        lacking = truth.acked - truth.excused - set(truth.log(site))
        if lacking:
            raise InvariantViolated(f"{site} acknowledges without rows {sorted(lacking)}: {history}")


def random_walk(
    truth: SimulatedCloud, random: Random, history: list[str], *, faults: int, steps: int = 10
) -> SimulatedCloud:
    """Return the state after random faults, cluster events and writes."""
    for _ in range(steps):
        choices = [*truth.events(), *((f"write-{s}", truth.write(s)) for s in SITES)]
        if faults and random.random() < 0.4:
            choices, faults = list(truth.faults()), faults - 1
        name, truth = random.choice(choices)
        history.append(name)
        check_invariants(truth, history)
    return truth


def settle(truth: SimulatedCloud, history: list[str]) -> SimulatedCloud:
    """Return the state once no automatic cluster event is pending."""
    for _ in range(MAX_SETTLE_EVENTS):
        name, after = next(truth.events(), ("", truth))
        if after == truth:
            break
        history.append(name)
        truth = after
        check_invariants(truth, history)
    return truth


def perform_step(
    truth: SimulatedCloud, step: PlanStep, context: PlanContext, observer: str, history: list[str]
) -> SimulatedCloud:
    """Return the state after one step. Data loss that a second person approved does not violate the invariants."""
    history.append(step.id)
    after = truth.act(step, context, observer)
    if step.rule.consent is RequiredApproval.SECOND_PERSON and after.acknowledges(context.to):
        after = replace(after, excused=after.excused | (after.acked - set(after.log(context.to))))
    check_invariants(after, history)
    return after


PRECEDING_PLANS: dict[PlanKind, tuple[PlanKind, ...]] = {
    PlanKind.REPROTECT: (PlanKind.FAILOVER,),
    PlanKind.TAKE_BACK: (PlanKind.TAKEOVER,),
    PlanKind.FAILBACK: (PlanKind.CITY_FAILOVER, PlanKind.CITY_SWITCHOVER),
    PlanKind.FINISH_FAILBACK: (PlanKind.FORCED_FAILBACK,),
}


def miss_promotion() -> SimulatedCloud:
    """Return the state in which b took over, acknowledged a write alone and lost power, and a is back."""
    promoted = settle(replace(SimulatedCloud(), cut=frozenset({"a"})), []).write("b")
    return settle(replace(promoted.without_power("b"), cut=frozenset()), [])


def lose_partners() -> SimulatedCloud:
    """Return the state in which commits at a wait for a second site, whose databases are both stopped."""
    return settle(SimulatedCloud(needs_partner=True, stopped=frozenset({"b", DR}), wrote_last=False), [])


def move_to_dr() -> SimulatedCloud:
    """Return the state after a planned switchover to the DR site."""
    truth = settle(SimulatedCloud().write("a"), [])
    plan = build_plan(PlanKind.CITY_SWITCHOVER, truth.observe(DR), PlanContext((), DR))
    assert isinstance(plan, Plan), plan
    return run_plan(truth, plan, DR, [])


def prepare_state(kind: PlanKind, context: PlanContext, random: Random, history: list[str]) -> SimulatedCloud:
    """Return a state in which the plan has work to do, running its preceding plan first if it has one."""
    truth = miss_promotion() if kind is PlanKind.FORCED_FAILOVER else settle(SimulatedCloud(), history)
    if kind in {PlanKind.FORCED_FAILBACK, PlanKind.FINISH_FAILBACK}:
        truth = replace(move_to_dr().write(DR), cut=frozenset({DR}))
    if kind is PlanKind.SERVE_ALONE:
        truth = lose_partners()
    if kind is PlanKind.RESTART:
        truth = replace(truth.write("a"), stopped=frozenset(CITY), minds=frozenset())
    if kind is PlanKind.FAILOVER_BY_LEASE and random.random() < 0.5:
        return replace(truth.write("a"), cut=frozenset(context.lost))
    if kind not in PRECEDING_PLANS:
        return random_walk(truth, random, history, faults=random.randrange(3))
    first = random.choice(PRECEDING_PLANS[kind])
    earlier = next(c for c, _ in CASES[first] if len(CASES[first]) == 1 or c == context)
    if first is not PlanKind.CITY_SWITCHOVER:
        truth = replace(truth.write("a") if random.random() < 0.7 else truth, cut=frozenset(earlier.lost))
    truth, _ = follow_plan(truth, first, earlier, earlier.to, random, history)
    return replace(random_walk(truth, random, history, faults=0, steps=4), cut=frozenset(), up=frozenset(SITES))


def follow_plan(
    truth: SimulatedCloud, kind: PlanKind, context: PlanContext, observer: str, random: Random, history: list[str]
) -> tuple[SimulatedCloud, bool]:
    """Follow a plan, rebuilding it after every step; return the state and whether the plan completed."""
    for _ in range(40):
        plan = build_plan(kind, truth.observe(observer), context)
        if isinstance(plan, PlanRefusal):
            history.append(f"refused {plan.step.id} {plan.answer}")
            return truth, False
        if not plan.steps:
            return truth, True
        truth = perform_step(truth, plan.steps[0], context, observer, history)
        if kind is PlanKind.FAILBACK and random.random() < 0.15:
            history.append("controller-dies")
            truth = replace(truth, counted=False, prepared="")
        if random.random() < 0.6:
            truth = settle(truth, history)
        elif random.random() < 0.5:
            truth = random_walk(truth, random, history, faults=0, steps=2)
    return truth, False


def run_plan(truth: SimulatedCloud, plan: Plan, observer: str, history: list[str]) -> SimulatedCloud:
    """Return the state after all steps of a plan, without faults."""
    for step in plan.steps:
        truth = settle(perform_step(truth, step, plan.case, observer, history), history)
    return truth
