"""Tests that the recommended plans recover the three-site model after any faults and interruptions."""

from dataclasses import replace
from random import Random

import pytest

from tests.topology.planning.sites import CITY, DR, OPERATOR, SITES
from tests.topology.planning.truth import SimulatedCloud
from tests.topology.planning.walks import (
    CASES,
    follow_plan,
    miss_promotion,
    move_to_dr,
    perform_step,
    prepare_state,
    random_walk,
    run_plan,
    settle,
)
from topology.planning import recovery
from topology.planning.plan import build_plan
from topology.planning.recovery import DIAGNOSIS_RULES, ServiceDiagnosis, diagnose_service
from topology.planning.steps import Plan, PlanContext, PlanKind

HEALTHY = settle(SimulatedCloud(), [])
WALKS = 20
ROUNDS = 8
"""The maximum number of consecutive plans that a recovery may need."""


def disconnect(*sites: str) -> SimulatedCloud:
    return settle(replace(HEALTHY.write("a"), cut=frozenset(sites)), [])


def state_after_plan(kind: PlanKind, context: PlanContext, truth: SimulatedCloud) -> SimulatedCloud:
    plan = build_plan(kind, truth.observe(OPERATOR), context)
    assert isinstance(plan, Plan), plan
    return settle(run_plan(truth, plan, context.to, []), [])


def restore_sites(truth: SimulatedCloud) -> SimulatedCloud:
    return settle(replace(truth, cut=frozenset(), up=frozenset(SITES)), [])


def diagnose(truth: SimulatedCloud) -> tuple[str, PlanKind | None]:
    diagnosis = diagnose_service(truth.observe(OPERATOR))
    return diagnosis.situation, diagnosis.plan.kind if diagnosis.plan else None


def recover(truth: SimulatedCloud, random: Random, history: list[str]) -> tuple[SimulatedCloud, ServiceDiagnosis]:
    """Follow the recommended plans until none is left, and return the final state and diagnosis."""
    for _ in range(ROUNDS):
        truth = settle(truth, history)
        diagnosis = diagnose_service(truth.observe(OPERATOR))
        history.append(f"[{diagnosis.situation}]")
        if diagnosis.plan is None:
            return truth, diagnosis
        truth, _ = follow_plan(truth, diagnosis.plan.kind, diagnosis.plan.case, OPERATOR, random, history)
    raise AssertionError(f"no end: {history}")


CITY_LOST, SURVIVOR = PlanContext(CITY, DR), PlanContext(("a", DR), "b")
STATES = {
    "well": (HEALTHY, None),
    "site-lost": (disconnect("b"), None),
    "dr-lost": (disconnect(DR), None),
    "city-lost": (disconnect("a", "b"), PlanKind.CITY_FAILOVER),
    "city-waits": (
        settle(replace(HEALTHY.without_power("a").without_power("b"), up=frozenset(SITES), cut=frozenset({DR})), []),
        None,
    ),
    "majority-lost": (disconnect("a", DR), PlanKind.TAKEOVER),
    "newest-lost": (miss_promotion(), PlanKind.FORCED_FAILOVER),
    "city-stepped-down": (replace(move_to_dr(), cut=frozenset({DR})), PlanKind.FORCED_FAILBACK),
    "nobody-answers": (disconnect(*SITES), None),
    "dr-leads-alone": (state_after_plan(PlanKind.CITY_FAILOVER, CITY_LOST, disconnect("a", "b")), None),
    "dr-leads": (
        restore_sites(state_after_plan(PlanKind.CITY_FAILOVER, CITY_LOST, disconnect("a", "b"))),
        PlanKind.FAILBACK,
    ),
    "survivor-alone": (state_after_plan(PlanKind.TAKEOVER, SURVIVOR, disconnect("a", DR)), None),
    "survivor-leads": (
        restore_sites(state_after_plan(PlanKind.TAKEOVER, SURVIVOR, disconnect("a", DR))),
        PlanKind.TAKE_BACK,
    ),
    "without-copy": (
        restore_sites(state_after_plan(PlanKind.FAILOVER, PlanContext(("a",), "b"), disconnect("a"))),
        PlanKind.REPROTECT,
    ),
}


@pytest.mark.parametrize("situation", STATES)
def test_diagnosis_names_the_situation_and_its_recovery_plan(situation: str) -> None:
    """Each state matches one diagnosis rule and has at most one plan."""
    truth, kind = STATES[situation]

    assert diagnose(truth) == (situation, kind)


def test_no_step_is_refused_for_a_site_that_has_no_primary() -> None:
    """While a standby catches up by itself, such a refusal would tell the operator that the primary is elsewhere."""
    truth, _ = STATES["without-copy"]

    diagnosis = diagnose_service(truth.observe(OPERATOR), is_needed=lambda _: False)

    assert (diagnosis.plan, diagnosis.refused) == (None, ())


def test_lost_primary_is_replaced_before_its_lease_expires() -> None:
    """With a synchronous standby available, failover is recommended at once."""
    truth = replace(HEALTHY.write("a"), cut=frozenset({"a"}))

    assert diagnose(truth) == ("primary-lost", PlanKind.FAILOVER)


def test_requested_primary_site_is_used_if_eligible() -> None:
    """Either active site can be the target of the failback."""
    truth, _ = STATES["dr-leads"]

    plans = {to: diagnose_service(truth.observe(OPERATOR), to).plan for to in CITY}

    assert {to: plan.case.to for to, plan in plans.items() if plan} == {"a": "a", "b": "b"}


def test_asynchronous_standby_is_never_promoted() -> None:
    """The last primary wrote without a synchronous standby, so every plan is refused."""
    behind = HEALTHY.with_store(0, replace(HEALTHY.stores[0], copies=frozenset())).waiting_for("a", frozenset())

    diagnosis = diagnose_service(replace(behind.write("a"), cut=frozenset({"a"})).observe(OPERATOR))

    assert diagnosis.plan is None
    assert diagnosis.refused


@pytest.mark.parametrize("kind", list(PlanKind))
def test_interrupted_plan_is_recovered_once_the_sites_return(kind: PlanKind) -> None:
    """After any interruption and faults, the recommended plans restore health without unapproved data loss."""
    for seed in range(WALKS):
        random, history = Random(f"recover {kind} {seed}"), []
        context, observers = random.choice(CASES[kind])
        truth = prepare_state(kind, context, random, history)
        for _ in range(random.randrange(8)):
            plan = build_plan(kind, truth.observe(OPERATOR), context)
            if not isinstance(plan, Plan) or not plan.steps:
                break
            truth = perform_step(truth, plan.steps[0], context, random.choice(observers), history)
        truth = random_walk(truth, random, history, faults=random.randrange(3), steps=6)

        truth, diagnosis = recover(replace(truth, cut=frozenset(), up=frozenset(SITES)), random, history)

        assert diagnosis.situation == recovery.HEALTHY, (diagnosis, history)
        assert truth.acked - truth.excused <= set(truth.log(truth.primary_of_city())), history


def test_diagnosis_rule_ids_are_unique() -> None:
    """Scripts distinguish situations by these IDs."""
    assert len({rule.id for rule in DIAGNOSIS_RULES}) == len(DIAGNOSIS_RULES)
