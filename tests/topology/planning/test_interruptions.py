"""Every plan, interrupted at every step and with each site lost, leaves a recovery that restores the service."""

from collections.abc import Iterator
from dataclasses import replace

import pytest

from dr_drills.drills.decisions import DECISION_POLICIES
from tests.topology.planning.sites import CITY, DR, OPERATOR, SITES
from tests.topology.planning.test_recovery import HEALTHY, STATES, disconnect, restore_sites, state_after_plan
from tests.topology.planning.truth import SimulatedCloud
from tests.topology.planning.walks import InvariantViolated, lose_partners, move_to_dr, perform_step, settle
from topology.planning import recovery
from topology.planning.cluster_state import ClusterSide, ClusterState, Tristate
from topology.planning.plan import build_plan
from topology.planning.recovery import diagnose_service
from topology.planning.steps import Plan, PlanContext, PlanKind

MAX_STEPS = 60
PRIMARY_CUT = replace(HEALTHY.write("a"), cut=frozenset({"a"}))
FORCED_BACK = state_after_plan(PlanKind.FORCED_FAILBACK, PlanContext((DR,), "a"), STATES["city-stepped-down"][0])
PLANNED = [
    (PlanKind.SWITCHOVER, PlanContext((), "b"), HEALTHY.write("a")),
    (PlanKind.CITY_SWITCHOVER, PlanContext((), DR), HEALTHY.write("a")),
    *((PlanKind.FAILBACK, PlanContext(CITY, to), move_to_dr().write(DR)) for to in CITY),
]
RECOVERIES = [
    (PlanKind.FAILOVER, PlanContext(("a",), "b"), PRIMARY_CUT),
    (PlanKind.FAILOVER_BY_LEASE, PlanContext(("a",), "b"), PRIMARY_CUT),
    (PlanKind.FORCED_FAILOVER, PlanContext(("b",), "a"), STATES["newest-lost"][0]),
    (PlanKind.REPROTECT, PlanContext(("a",), "b"), STATES["without-copy"][0]),
    (PlanKind.TAKEOVER, PlanContext(("a", DR), "b"), disconnect("a", DR)),
    (PlanKind.TAKE_BACK, PlanContext(("a", DR), "b"), STATES["survivor-leads"][0]),
    (PlanKind.RESTART, PlanContext(SITES, "a"), replace(HEALTHY, stopped=frozenset(CITY), minds=frozenset())),
    (PlanKind.CITY_FAILOVER, PlanContext(CITY, DR), disconnect(*CITY)),
    (PlanKind.FAILBACK, PlanContext(CITY, "a"), STATES["dr-leads"][0]),
    (PlanKind.SERVE_ALONE, PlanContext((), "a"), lose_partners()),
    (PlanKind.FORCED_FAILBACK, PlanContext((DR,), "a"), STATES["city-stepped-down"][0]),
    (PlanKind.FINISH_FAILBACK, PlanContext((), "a"), restore_sites(FORCED_BACK)),
]


def passes_gate(plan: Plan, state: ClusterState) -> bool:
    """Return whether the observers would confirm the loss of the sites, if the plan asks them."""
    is_confirmed = all(state.sites[site].reached is not Tristate.YES for site in plan.case.lost)
    return is_confirmed or not DECISION_POLICIES[plan.kind].needs_observers


def list_interruptions(
    kind: PlanKind, context: PlanContext, truth: SimulatedCloud
) -> Iterator[tuple[str, SimulatedCloud]]:
    """Yield the state before a plan and after each step, without what only the dead controller knew."""
    name = "start"
    for _ in range(MAX_STEPS):
        yield name, replace(truth, counted=False, prepared="")
        plan = build_plan(kind, truth.observe(OPERATOR), context)
        assert isinstance(plan, Plan), plan
        if not plan.steps:
            return
        name, truth = plan.steps[0].id, settle(perform_step(truth, plan.steps[0], context, OPERATOR, []), [])
    raise AssertionError(f"{kind} does not end")


def run_recover(truth: SimulatedCloud, history: list[str]) -> SimulatedCloud:
    """Run the offered plans as `recover` does, until none is left or one makes no progress."""
    for _ in range(5):
        state = (truth := settle(truth, history)).observe(OPERATOR)
        diagnosis = diagnose_service(state)
        if not (diagnosis.plan or is_served(truth)):  # as `recover --alone` does
            diagnosis = recovery.plan_serving_alone(diagnosis, state)
        history.append(f"[{diagnosis.situation}]")
        if not (offered := diagnosis.plan):
            break
        assert passes_gate(offered, state), history
        for _ in range(MAX_STEPS):
            plan = build_plan(offered.kind, truth.observe(OPERATOR), offered.case)
            if not isinstance(plan, Plan) or not plan.steps:
                break
            before, truth = truth, settle(perform_step(truth, plan.steps[0], plan.case, OPERATOR, history), history)
            if truth == before:
                break
    return truth


def is_served(truth: SimulatedCloud) -> bool:
    routed = (DR,) if truth.route is ClusterSide.DR else CITY
    return any(truth.acknowledges(site) and truth.linked(OPERATOR, site) for site in routed)


def is_last_copy(truth: SimulatedCloud, site: str) -> bool:
    """Return whether a site is all that is left after two others were lost. No plan starts their outdated data."""
    is_survivor = truth.observe(OPERATOR).forced == site
    return bool(site) and (is_survivor or not any(truth.runs(other) for other in SITES if other != site))


def list_strandings(
    kind: PlanKind, context: PlanContext, start: SimulatedCloud, *, is_strict: bool = False
) -> Iterator[tuple[str, str, str]]:
    """Yield the step, lost site and last diagnosis of each case without service. All must heal when the site returns."""
    is_waived = kind in {PlanKind.TAKE_BACK, PlanKind.FAILBACK} and (kind, context, start) not in PLANNED
    first = replace(start, needs_partner=True) if is_strict and not is_waived else start
    for step, truth in list_interruptions(kind, context, first):
        whole = replace(truth, cut=frozenset(), up=frozenset(SITES))
        losses = [(site, replace(whole, cut=frozenset({site}))) for site in SITES]
        for site, lost in (("", whole), *losses, *((site, whole.without_power(site)) for site in SITES)):
            history = [step, f"lose-{site}"]
            must_return = start not in [one for _, _, one in PLANNED] and is_last_copy(whole, site)
            after = lost if must_return else run_recover(lost, history)
            if not (must_return or is_served(after)):
                yield step, site, diagnose_service(after.observe(OPERATOR)).situation
            healed = run_recover(replace(after, cut=frozenset(), up=frozenset(SITES)), history)
            assert diagnose_service(healed.observe(OPERATOR)).is_healthy, history
            assert is_served(healed), history
            assert healed.acked - healed.excused <= set(healed.log(healed.primary_of_city())), history


def test_every_plan_is_enumerated() -> None:
    """A new kind of plan must be added here."""
    assert {kind for kind, _, _ in (*PLANNED, *RECOVERIES)} == set(PlanKind)


@pytest.mark.parametrize("is_strict", [False, True])
@pytest.mark.parametrize(("kind", "context", "start"), PLANNED + RECOVERIES, ids=lambda one: getattr(one, "value", ""))
def test_interrupted_plan_leaves_a_way_to_restore_service(
    kind: PlanKind, context: PlanContext, start: SimulatedCloud, *, is_strict: bool
) -> None:
    """The site is cut off or loses power, and stays away until the service is restored."""
    assert list(dict.fromkeys(list_strandings(kind, context, start, is_strict=is_strict))) == []


def test_without_the_forced_failback_a_switchover_strands_the_cloud(monkeypatch: pytest.MonkeyPatch) -> None:
    """This shows that the enumeration can fail."""
    rules = (replace(rule, candidate_plans=rule.candidate_plans[:2]) for rule in recovery.DIAGNOSIS_RULES)
    monkeypatch.setattr(recovery, "DIAGNOSIS_RULES", tuple(rules))

    assert ("city-steps-down/a", DR, "city-stepped-down") in set(list_strandings(*PLANNED[1]))


SECOND_TAKEOVERS = [
    (PlanKind.TAKEOVER, PlanContext(("a", DR), "b"), DR),
    (PlanKind.CITY_FAILOVER, PlanContext(CITY, DR), "a"),
]


def take_over_twice(kind: PlanKind, context: PlanContext, returning: str) -> SimulatedCloud:
    """Return the state after a survivor has lost power, another site has taken over from it, and it has booted."""
    first = state_after_plan(kind, context, disconnect(*context.lost)).write(context.to).without_power(context.to)
    second = run_recover(replace(first, cut=frozenset(), up=frozenset({returning})), [])
    assert second.acknowledges(returning)
    return settle(replace(second, up=second.up | {context.to}), [])


@pytest.mark.parametrize(("kind", "context", "returning"), SECOND_TAKEOVERS)
def test_survivor_that_was_replaced_stays_down_after_a_boot(kind, context, returning, monkeypatch) -> None:
    """Its fences hide the others from it. If it trusted its own takeover, two sites would acknowledge writes."""
    booted = take_over_twice(kind, context, returning)
    assert not booted.runs(context.to)

    monkeypatch.setattr(SimulatedCloud, "may_start", lambda _, site: site == context.to)
    with pytest.raises(InvariantViolated, match="two sides"):
        settle(booted, [])


@pytest.mark.parametrize(("kind", "context"), [one[:2] for one in SECOND_TAKEOVERS])
def test_recover_starts_a_survivor_that_has_booted(kind: PlanKind, context: PlanContext) -> None:
    """The other two sites are still lost."""
    serving = state_after_plan(kind, context, disconnect(*context.lost)).write(context.to)
    booted = settle(replace(serving.without_power(context.to), up=serving.up), [])
    assert not is_served(booted)

    assert is_served(run_recover(booted, []))
