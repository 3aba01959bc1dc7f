"""Tests that plans keep their invariants on the three-site model, wherever they are interrupted."""

from dataclasses import replace
from random import Random

import pytest

from tests.topology.planning.sites import CITY, DR, SITES
from tests.topology.planning.truth import SimulatedCloud
from tests.topology.planning.walks import (
    CASES,
    InvariantViolated,
    check_invariants,
    follow_plan,
    prepare_state,
    random_walk,
    run_plan,
    settle,
)
from topology.planning import predicates
from topology.planning.cluster_state import ClusterSide, Tristate
from topology.planning.plan import RULES_BY_PLAN_KIND, build_plan
from topology.planning.steps import Plan, PlanContext, PlanKind, PlanRefusal, RequiredApproval, StepAction, UndoPolicy

HEALTHY = settle(SimulatedCloud(), [])
WALKS = 150
MIN_COMPLETED_WALKS = 25
"""Random faults make many plans refuse, but a plan that never acts would keep every invariant too."""


def require_plan(kind: PlanKind, truth: SimulatedCloud, context: PlanContext, observer: str) -> Plan:
    plan = build_plan(kind, truth.observe(observer), context)
    assert isinstance(plan, Plan), plan
    return plan


def disconnect(truth: SimulatedCloud, *sites: str) -> SimulatedCloud:
    return replace(truth, cut=truth.cut | set(sites))


def restore_sites(truth: SimulatedCloud) -> SimulatedCloud:
    """Return the state with all links and power restored."""
    return replace(truth, cut=frozenset(), up=frozenset(SITES))


def run_random_walks(kind: PlanKind) -> None:
    """Follow a plan from many random states, with faults injected before and after it."""
    for seed in range(WALKS):
        random = Random(f"careless {kind} {seed}")
        context, observers = random.choice(CASES[kind])
        truth = prepare_state(kind, context, random, [])
        truth, _ = follow_plan(truth, kind, context, random.choice(observers), random, [])
        random_walk(truth, random, [], faults=2, steps=10)


@pytest.mark.slow
@pytest.mark.parametrize("kind", list(PlanKind))
def test_plan_interrupted_anywhere_keeps_every_invariant(kind: PlanKind) -> None:
    """No invariant breaks, whatever preceded the plan and wherever it is interrupted and rebuilt."""
    completed = 0
    for seed in range(WALKS):
        random = Random(f"{kind} {seed}")
        history: list[str] = []
        context, observers = random.choice(CASES[kind])
        truth = prepare_state(kind, context, random, history)
        prepared_events = len(history)
        truth, done = follow_plan(truth, kind, context, random.choice(observers), random, history)
        completed += done and len(history) > prepared_events
        truth = random_walk(truth, random, history, faults=random.randrange(2), steps=6)
    assert completed >= MIN_COMPLETED_WALKS


def test_switchover_when_healthy_moves_the_primary_without_loss() -> None:
    """The synchronous standby becomes the primary, and the old primary rejoins as a standby."""
    truth = HEALTHY.write("a")
    plan = require_plan(PlanKind.SWITCHOVER, truth, PlanContext((), "b"), "b")

    after = run_plan(truth, plan, "b", [])

    assert [step.rule.id for step in plan.steps] == ["prepare-move", "switch", "verify-write", "await-copy"]
    assert after.primary_of_city() == "b"
    assert after.acked <= set(after.log("b"))


def test_failover_from_unreachable_site_fences_before_promoting() -> None:
    """Site a is fenced, the lease is released, and a client writes at b."""
    truth = disconnect(HEALTHY.write("a"), "a")
    plan = require_plan(PlanKind.FAILOVER, truth, PlanContext(("a",), "b"), "b")

    after = run_plan(truth, plan, "b", [])

    assert [step.id for step in plan.steps] == ["fence/a", "release-lease/b", "verify-write/b"]
    assert after.acknowledges("b")
    assert not after.acknowledges("a")


def test_failover_to_a_lagging_standby_is_refused() -> None:
    """Site b was not synchronous when a failed, so writes that a acknowledged alone would be lost."""
    alone = settle(disconnect(HEALTHY, "b"), []).write("a")
    truth = disconnect(replace(alone, cut=frozenset()), "a")

    plan = build_plan(PlanKind.FAILOVER, truth.observe("b"), PlanContext(("a",), "b"))

    assert isinstance(plan, PlanRefusal)
    assert plan.step.rule.id == "release-lease"


def test_failover_with_unknown_sync_standbys_is_refused() -> None:
    """An unknown condition does not count as met."""
    state = replace(disconnect(HEALTHY, "a").observe("b"), copies=None)

    plan = build_plan(PlanKind.FAILOVER, state, PlanContext(("a",), "b"))

    assert isinstance(plan, PlanRefusal)
    assert plan.answer is Tristate.UNKNOWN


def test_city_failover_serves_from_the_dr_site() -> None:
    """Both active sites are confirmed off and fenced, a second person approves, and the DR site accepts writes."""
    truth = disconnect(HEALTHY.write("a"), *CITY)
    plan = require_plan(PlanKind.CITY_FAILOVER, truth, PlanContext(CITY, DR), DR)

    after = run_plan(truth, plan, DR, [])

    assert plan.needs_second_person
    assert after.acknowledges(DR)
    assert after.route is ClusterSide.DR
    assert [step.rule.id for step in plan.steps][:4] == ["prove-off", "prove-off", "fence", "fence"]


def test_city_switchover_without_a_primary_is_refused() -> None:
    """Only a clean shutdown of the primary ships the last WAL record, so acknowledged writes could be lost."""
    truth = replace(HEALTHY.write("a"), stopped=frozenset({"a"}), minds=frozenset())

    plan = build_plan(PlanKind.CITY_SWITCHOVER, truth.observe("b"), PlanContext((), DR))

    assert isinstance(plan, PlanRefusal)
    assert plan.step.id == "city-steps-down/a"


def test_failback_after_a_city_failover_returns_without_loss() -> None:
    """The city has every write that the DR site acknowledged before it accepts writes again."""
    lost = disconnect(HEALTHY.write("a"), *CITY)
    served = run_plan(lost, require_plan(PlanKind.CITY_FAILOVER, lost, PlanContext(CITY, DR), DR), DR, []).write(DR)
    back = settle(restore_sites(served), [])
    history: list[str] = []

    after, done = follow_plan(back, PlanKind.FAILBACK, PlanContext(CITY, "a"), DR, Random(1), history)

    assert done, history
    assert after.primary_of_city() == "a"
    assert after.acked - after.excused <= set(after.log("a"))
    assert not after.acknowledges(DR)


def test_failback_promotes_the_city_although_a_fence_is_unknown() -> None:
    """Once the DR site has stepped down, each wait adds to the outage. Before that, an unknown fence stops it."""
    lost, context = disconnect(HEALTHY, *CITY), PlanContext(CITY, "a")
    served = run_plan(lost, require_plan(PlanKind.CITY_FAILOVER, lost, PlanContext(CITY, DR), DR), DR, [])
    back = settle(restore_sites(served), [])
    state, continued = back.observe(DR), set()
    for step in require_plan(PlanKind.FAILBACK, back, context, DR).steps:
        plan = build_plan(PlanKind.FAILBACK, state.with_site("b", fenced=Tristate.UNKNOWN), context)
        if isinstance(plan, Plan) and plan.steps[0] == step:
            continued.add(step.rule.id)
        state = step.rule.expect(state, context, step.target)

    assert continued & {"demote-dr", "promote-city"} == {"promote-city"}


@pytest.mark.parametrize(("to", "moves"), [("a", 0), ("b", 1)])
def test_failback_moves_the_standby_leader_before_the_outage(to: str, moves: int) -> None:
    """The city comes back with its standby leader at a."""
    lost = disconnect(HEALTHY, *CITY)
    served = run_plan(lost, require_plan(PlanKind.CITY_FAILOVER, lost, PlanContext(CITY, DR), DR), DR, [])
    plan = require_plan(PlanKind.FAILBACK, settle(restore_sites(served), []), PlanContext(CITY, to), DR)
    rules = [step.rule.id for step in plan.steps]

    assert rules[: rules.index("demote-dr")].count("move-standby-leader") == moves


def diverge_and_fail_back() -> SimulatedCloud:
    """Return the state after a failback of a city that has one row which never reached the DR site."""
    lost = disconnect(HEALTHY.write("a"), *CITY)
    served = run_plan(lost, require_plan(PlanKind.CITY_FAILOVER, lost, PlanContext(CITY, DR), DR), DR, []).write(DR)
    return follow_plan(settle(restore_sites(served), []), PlanKind.FAILBACK, PlanContext(CITY, "a"), DR, Random(1), [])[
        0
    ]


def test_failback_saves_the_rows_that_it_discards() -> None:
    """The diverged row is removed from the cluster and kept in the saved copy."""
    after = diverge_and_fail_back()

    assert after.saved == after.discarded == {0}
    assert 0 not in after.log("a")


def test_failback_without_the_saving_step_breaks_the_invariant(monkeypatch: pytest.MonkeyPatch) -> None:
    """The model detects an unsaved row, which shows that the invariant can fail."""
    rules = (
        replace(rule, guard=predicates.always)
        for rule in RULES_BY_PLAN_KIND[PlanKind.FAILBACK]
        if rule.id != "save-diverged"
    )
    monkeypatch.setitem(RULES_BY_PLAN_KIND, PlanKind.FAILBACK, tuple(rules))

    with pytest.raises(InvariantViolated, match="discarded"):
        diverge_and_fail_back()


@pytest.mark.parametrize("forked", [Tristate.YES, Tristate.NO])
def test_failback_guards_refuse_a_rebuild_or_rewind_before_saving(forked: Tristate) -> None:
    """The guards protect the data regardless of the order of the steps."""
    lost = disconnect(HEALTHY.write("a"), *CITY)
    served = run_plan(lost, require_plan(PlanKind.CITY_FAILOVER, lost, PlanContext(CITY, DR), DR), DR, [])
    state = replace(
        replace(restore_sites(served), stopped=frozenset(CITY), fences=frozenset()).observe(DR), forked=forked
    )
    rule = next(
        r
        for r in RULES_BY_PLAN_KIND[PlanKind.FAILBACK]
        if r.id == ("rebuild-city" if forked is Tristate.YES else "attach-city")
    )

    assert rule.guard(state, PlanContext(CITY, "a"), "a") is Tristate.UNKNOWN
    assert rule.guard(replace(state, saved=Tristate.YES), PlanContext(CITY, "a"), "a") is Tristate.YES


def test_takeover_begins_by_confirming_other_sites_are_off() -> None:
    """The other sites might still have a quorum, so each confirmation comes first and needs a second person."""
    truth = disconnect(HEALTHY, "a", "c")

    plan = require_plan(PlanKind.TAKEOVER, truth, PlanContext(("a", "c"), "b"), "b")

    assert [step.rule.action for step in plan.steps][:2] == [StepAction.PROVE_OFF, StepAction.PROVE_OFF]
    assert all(step.rule.consent is RequiredApproval.SECOND_PERSON for step in plan.steps[:2])


def test_takeover_and_take_back_return_to_three_members() -> None:
    """The survivor serves alone, and then the other two are wiped and rejoin one at a time."""
    truth = disconnect(HEALTHY.write("a"), "a", "c")
    alone = run_plan(truth, require_plan(PlanKind.TAKEOVER, truth, PlanContext(("a", "c"), "b"), "b"), "b", []).write(
        "b"
    )
    assert alone.acknowledges("b")
    history: list[str] = []

    after, done = follow_plan(
        restore_sites(alone), PlanKind.TAKE_BACK, PlanContext(("a", "c"), "b"), "b", Random(1), history
    )

    assert done, history
    assert after.stores[after.store_of("b")].members == {"a", "b", "c"}
    assert after.acked <= set(after.log("b"))


@pytest.mark.parametrize(
    ("kind", "left_out"),
    [
        (PlanKind.CITY_FAILOVER, "prove-off"),
        (PlanKind.TAKEOVER, "prove-off"),
        (PlanKind.CITY_SWITCHOVER, "city-steps-down"),
        (PlanKind.FORCED_FAILBACK, "stop-dr"),
    ],
)
def test_plan_without_its_safety_step_causes_split_brain(
    kind: PlanKind, left_out: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Without one step and the guards some walk breaks an invariant, which shows that the walks can fail."""
    unsafe = tuple(replace(rule, guard=predicates.always) for rule in RULES_BY_PLAN_KIND[kind] if rule.id != left_out)
    monkeypatch.setitem(RULES_BY_PLAN_KIND, kind, unsafe)

    with pytest.raises(InvariantViolated, match="acknowledge"):
        run_random_walks(kind)


def test_unwiped_old_members_cause_split_brain() -> None:
    """Take-back wipes first because a and c would otherwise form a quorum of the old etcd cluster."""
    truth = disconnect(HEALTHY, "a", "c")
    alone = run_plan(truth, require_plan(PlanKind.TAKEOVER, truth, PlanContext(("a", "c"), "b"), "b"), "b", [])

    with pytest.raises(InvariantViolated, match="two sides acknowledge"):
        settle(replace(restore_sites(alone), booted=frozenset()), [])


@pytest.mark.parametrize(
    ("kind", "context"),
    [(PlanKind.TAKEOVER, PlanContext(("a", "c"), "b")), (PlanKind.CITY_FAILOVER, PlanContext(CITY, DR))],
)
def test_databases_wait_after_power_returns_if_another_site_took_over(kind: PlanKind, context: PlanContext) -> None:
    """They were only powered off, so starting at once would cause a split-brain."""
    truth = disconnect(HEALTHY.write("a"), *context.lost)
    back = restore_sites(run_plan(truth, require_plan(kind, truth, context, context.to), context.to, []))

    waiting = settle(back, [])

    assert waiting.acknowledges(context.to)
    assert set(CITY) & set(context.lost) <= waiting.booted
    with pytest.raises(InvariantViolated, match="two sides acknowledge"):
        settle(replace(back, booted=frozenset()), [])


def test_city_restarts_automatically_if_no_site_took_over() -> None:
    """The DR site reports that it is still a standby."""
    powered_off = HEALTHY.write("a").without_power("a").without_power("b")

    assert settle(restore_sites(powered_off), []).primary_of_city()


def test_invariant_check_detects_split_brain() -> None:
    """Promoting the DR site while the city has a primary makes both acknowledge writes."""
    unsafe = replace(HEALTHY, dr_leads=True, dr_follows=False)

    with pytest.raises(InvariantViolated):
        check_invariants(unsafe, [])


@pytest.mark.parametrize("kind", list(PlanKind))
def test_step_rules_have_id_reason_and_timeout(kind: PlanKind) -> None:
    """Each rule has an ID that is unique in its plan, a bilingual reason, and a timeout above its prediction."""
    rules = RULES_BY_PLAN_KIND[kind]

    assert len({rule.id for rule in rules}) == len(rules)
    assert all(rule.reason.en and rule.reason.zh and rule.timeout_s > rule.predicted_s for rule in rules)


def test_promote_and_fence_steps_are_never_undone_automatically() -> None:
    """Only an operator may undo a promotion, a fence or a route change."""
    critical_actions = {
        StepAction.PROMOTE_DR,
        StepAction.PROMOTE_CITY,
        StepAction.RELEASE_LEASE,
        StepAction.FENCE,
        StepAction.ROUTE,
        StepAction.FORCE_STORE,
    }

    undone = {rule.undo for rules in RULES_BY_PLAN_KIND.values() for rule in rules if rule.action in critical_actions}

    assert undone == {UndoPolicy.PERSON}


def test_take_back_saves_the_rows_that_the_survivor_lacks() -> None:
    """Site b takes over on a stale record. The lost sites cannot rejoin etcd, and so not start, before the save."""
    truth, context = disconnect(HEALTHY.with_log("a", (98, 99)), "a", "c"), PlanContext(("a", "c"), "b")
    back = restore_sites(run_plan(truth, require_plan(PlanKind.TAKEOVER, truth, context, "b"), "b", []))
    add_member = next(rule for rule in RULES_BY_PLAN_KIND[PlanKind.TAKE_BACK] if rule.id == "add-member")
    assert add_member.guard(replace(back, fences=frozenset()).observe("b"), context, "a") is Tristate.UNKNOWN

    after, done = follow_plan(back, PlanKind.TAKE_BACK, context, "b", Random(1), [])

    assert done
    assert after.saved == {98, 99}
    assert not require_plan(PlanKind.TAKE_BACK, replace(after, counted=False), context, "b").steps
