"""Recovery over the model of three sites: wherever plans, faults and interruptions lead, it leads out."""

from __future__ import annotations

from dataclasses import replace
from random import Random

import pytest

from tests.topology.planning.sites import CITY, DR, OPERATOR, SITES
from tests.topology.planning.truth import Truth
from tests.topology.planning.walks import CASES, finish, follow, perform, prepare, settle, wander
from topology.planning.plan import build_plan
from topology.planning.recovery import DIAGNOSIS_RULES, ServiceDiagnosis, diagnose_service
from topology.planning.recovery import HEALTHY as WELL
from topology.planning.steps import Plan, PlanContext, PlanKind

HEALTHY = settle(Truth(), [])
WALKS = 20
ROUNDS = 8
"""More plans than that are never needed one after the other."""


def cut(*sites: str) -> Truth:
    return settle(replace(HEALTHY.write("a"), cut=frozenset(sites)), [])


def after(kind: PlanKind, case: PlanContext, truth: Truth) -> Truth:
    made = build_plan(kind, truth.observe(OPERATOR), case)
    assert isinstance(made, Plan), made
    return settle(finish(truth, made, case.to, []), [])


def healed(truth: Truth) -> Truth:
    return settle(replace(truth, cut=frozenset(), up=frozenset(SITES)), [])


def asked(truth: Truth) -> tuple[str, PlanKind | None]:
    advice = diagnose_service(truth.observe(OPERATOR))
    return advice.situation, advice.plan.kind if advice.plan else None


def recovered(truth: Truth, random: Random, history: list[str]) -> tuple[Truth, ServiceDiagnosis]:
    """Do what is advised until there is nothing to do; return how it is then."""
    for _ in range(ROUNDS):
        truth = settle(truth, history)
        advice = diagnose_service(truth.observe(OPERATOR))
        history.append(f"[{advice.situation}]")
        if advice.plan is None:
            return truth, advice
        truth, _ = follow(truth, advice.plan.kind, advice.plan.case, OPERATOR, random, history)
    raise AssertionError(f"no end: {history}")


CITY_LOST, SURVIVOR = PlanContext(CITY, DR), PlanContext(("a", DR), "b")
STATES = {
    "well": (HEALTHY, None),
    "site-lost": (cut("b"), None),
    "dr-lost": (cut(DR), None),
    "city-lost": (cut("a", "b"), PlanKind.CITY_FAILOVER),
    "city-waits": (
        settle(replace(HEALTHY.without_power("a").without_power("b"), up=frozenset(SITES), cut=frozenset({DR})), []),
        None,
    ),
    "majority-lost": (cut("a", DR), PlanKind.TAKEOVER),
    "nobody-answers": (cut(*SITES), None),
    "dr-leads-alone": (after(PlanKind.CITY_FAILOVER, CITY_LOST, cut("a", "b")), None),
    "dr-leads": (healed(after(PlanKind.CITY_FAILOVER, CITY_LOST, cut("a", "b"))), PlanKind.FAILBACK),
    "survivor-alone": (after(PlanKind.TAKEOVER, SURVIVOR, cut("a", DR)), None),
    "survivor-leads": (healed(after(PlanKind.TAKEOVER, SURVIVOR, cut("a", DR))), PlanKind.TAKE_BACK),
    "without-copy": (healed(after(PlanKind.FAILOVER, PlanContext(("a",), "b"), cut("a"))), PlanKind.REPROTECT),
}


@pytest.mark.parametrize("situation", STATES)
def test_situation_is_named_with_the_plan_that_leads_out(situation: str) -> None:
    """Each state of the three sites has one row, and one plan or none."""
    truth, kind = STATES[situation]

    assert asked(truth) == (situation, kind)


def test_primary_that_is_lost_is_replaced_before_its_lease_ends() -> None:
    """The copy is there: nobody waits for the lease."""
    truth = replace(HEALTHY.write("a"), cut=frozenset({"a"}))

    assert asked(truth) == ("primary-lost", PlanKind.FAILOVER)


def test_site_that_shall_lead_is_taken_where_there_is_a_choice() -> None:
    """Both sites of the city could."""
    truth, _ = STATES["dr-leads"]

    led = {to: diagnose_service(truth.observe(OPERATOR), to).plan for to in CITY}

    assert {to: made.case.to for to, made in led.items() if made} == {"a": "a", "b": "b"}


def test_database_that_is_no_copy_is_never_promoted() -> None:
    """The last primary wrote without a copy: nobody else may lead, and the refusals say why."""
    behind = HEALTHY.with_store(0, replace(HEALTHY.stores[0], copies=frozenset())).waiting_for("a", frozenset())

    advice = diagnose_service(replace(behind.write("a"), cut=frozenset({"a"})).observe(OPERATOR))

    assert advice.plan is None
    assert advice.refused


@pytest.mark.parametrize("kind", list(PlanKind))
def test_interrupted_plan_and_faults_end_well_once_the_sites_are_back(kind: PlanKind) -> None:
    """Any plan, cut off anywhere, with faults and writes around it: what is advised then leads to a city that is well."""
    for seed in range(WALKS):
        random, history = Random(f"recover {kind} {seed}"), []
        case, seats = random.choice(CASES[kind])
        truth = prepare(kind, case, random, history)
        for _ in range(random.randrange(8)):
            made = build_plan(kind, truth.observe(OPERATOR), case)
            if not isinstance(made, Plan) or not made.steps:
                break
            truth = perform(truth, made.steps[0], case, random.choice(seats), history)
        truth = wander(truth, random, history, faults=random.randrange(3), steps=6)

        truth, advice = recovered(replace(truth, cut=frozenset(), up=frozenset(SITES)), random, history)

        assert advice.situation == WELL, (advice, history)
        assert truth.acked - truth.excused <= set(truth.log(truth.primary_of_city())), history


def test_each_situation_has_a_name_of_its_own() -> None:
    """Scripts tell them apart by it."""
    assert len({row.id for row in DIAGNOSIS_RULES}) == len(DIAGNOSIS_RULES)
