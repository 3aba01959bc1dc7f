"""Plans over the model of three sites: what they promise holds whenever they are interrupted."""

from __future__ import annotations

from dataclasses import replace
from random import Random

import pytest

from tests.topology.planning.sites import CITY, DR, SITES
from tests.topology.planning.truth import Truth
from tests.topology.planning.walks import CASES, Broken, finish, follow, guard_invariants, prepare, settle, wander
from topology.planning import predicates
from topology.planning.cluster_state import ClusterSide, Tristate
from topology.planning.plan import RULES_BY_PLAN_KIND, build_plan
from topology.planning.steps import Plan, PlanContext, PlanKind, PlanRefusal, RequiredApproval, StepAction, UndoPolicy

HEALTHY = settle(Truth(), [])
WALKS = 150


def only_plan(kind: PlanKind, truth: Truth, case: PlanContext, seat: str) -> Plan:
    made = build_plan(kind, truth.observe(seat), case)
    assert isinstance(made, Plan), made
    return made


def cut(truth: Truth, *sites: str) -> Truth:
    return replace(truth, cut=truth.cut | set(sites))


def returned(truth: Truth) -> Truth:
    """Every site has its lines and its power again."""
    return replace(truth, cut=frozenset(), up=frozenset(SITES))


def stroll(kind: PlanKind) -> None:
    """Walk many times through worlds in which a plan is followed and disturbed."""
    for seed in range(WALKS):
        random = Random(f"careless {kind} {seed}")
        case, seats = random.choice(CASES[kind])
        truth = prepare(kind, case, random, [])
        truth, _ = follow(truth, kind, case, random.choice(seats), random, [])
        wander(truth, random, [], faults=2, steps=10)


@pytest.mark.slow
@pytest.mark.parametrize("kind", list(PlanKind))
def test_plan_interrupted_anywhere_keeps_every_invariant(kind: PlanKind) -> None:
    """Whatever happened before, and wherever a plan is interrupted and made anew, no invariant breaks."""
    ended = 0
    for seed in range(WALKS):
        random = Random(f"{kind} {seed}")
        history: list[str] = []
        case, seats = random.choice(CASES[kind])
        truth = prepare(kind, case, random, history)
        truth, done = follow(truth, kind, case, random.choice(seats), random, history)
        ended += done
        truth = wander(truth, random, history, faults=random.randrange(2), steps=6)
    print(f"{kind}: {ended} of {WALKS} walks came to the plan's end")


def test_switchover_when_healthy_moves_the_primary_without_loss() -> None:
    """The synchronous copy leads afterwards, and the old primary is a copy again."""
    truth = HEALTHY.write("a")
    made = only_plan(PlanKind.SWITCHOVER, truth, PlanContext((), "b"), "b")

    after = finish(truth, made, "b", [])

    assert [step.rule.id for step in made.steps] == ["prepare-move", "switch", "verify-write", "await-copy"]
    assert after.primary_of_city() == "b"
    assert after.acked <= set(after.log("b"))


def test_failover_when_the_site_is_dark_fences_before_it_promotes() -> None:
    """Site A is cut off: it is fenced, the lease is handed over, and a client writes at B."""
    truth = cut(HEALTHY.write("a"), "a")
    made = only_plan(PlanKind.FAILOVER, truth, PlanContext(("a",), "b"), "b")

    after = finish(truth, made, "b", [])

    assert [step.id for step in made.steps] == ["fence/a", "release-lease/b", "verify-write/b"]
    assert after.acknowledges("b")
    assert not after.acknowledges("a")


def test_failover_when_the_copy_was_behind_is_refused() -> None:
    """B was not synchronous when A went dark, so what A acknowledged alone would be lost."""
    alone = settle(cut(HEALTHY, "b"), []).write("a")
    truth = cut(replace(alone, cut=frozenset()), "a")

    made = build_plan(PlanKind.FAILOVER, truth.observe("b"), PlanContext(("a",), "b"))

    assert isinstance(made, PlanRefusal)
    assert made.step.rule.id == "release-lease"


def test_failover_when_the_copies_are_unknown_is_refused() -> None:
    """What cannot be read is not a pass."""
    world = replace(cut(HEALTHY, "a").observe("b"), copies=None)

    made = build_plan(PlanKind.FAILOVER, world, PlanContext(("a",), "b"))

    assert isinstance(made, PlanRefusal)
    assert made.answer is Tristate.UNKNOWN


def test_city_failover_when_both_are_dark_serves_from_the_dr_site() -> None:
    """Both sites are proven off and fenced, a second person agrees, and the DR site writes."""
    truth = cut(HEALTHY.write("a"), *CITY)
    made = only_plan(PlanKind.CITY_FAILOVER, truth, PlanContext(CITY, DR), DR)

    after = finish(truth, made, DR, [])

    assert made.needs_second_person
    assert after.acknowledges(DR)
    assert after.route is ClusterSide.DR
    assert [step.rule.id for step in made.steps][:4] == ["prove-off", "prove-off", "fence", "fence"]


def test_city_that_nobody_leads_is_not_moved_to_the_dr_site() -> None:
    """Only a leader that ends cleanly ships its last record: without one, rows that were acknowledged would be lost."""
    truth = replace(HEALTHY.write("a"), stopped=frozenset({"a"}), minds=frozenset())

    made = build_plan(PlanKind.CITY_SWITCHOVER, truth.observe("b"), PlanContext((), DR))

    assert isinstance(made, PlanRefusal)
    assert made.step.id == "city-steps-down/a"


def test_failback_after_a_city_failover_returns_without_loss() -> None:
    """What the DR site acknowledged is in the city when the city writes again."""
    lost = cut(HEALTHY.write("a"), *CITY)
    served = finish(lost, only_plan(PlanKind.CITY_FAILOVER, lost, PlanContext(CITY, DR), DR), DR, []).write(DR)
    back = settle(returned(served), [])
    history: list[str] = []

    after, done = follow(back, PlanKind.FAILBACK, PlanContext(CITY, "a"), DR, Random(1), history)

    assert done, history
    assert after.primary_of_city() == "a"
    assert after.acked - after.excused <= set(after.log("a"))
    assert not after.acknowledges(DR)


def diverge_and_fail_back() -> Truth:
    """Return the state after a failback of a city that has one row which never reached the DR site."""
    lost = cut(HEALTHY.write("a"), *CITY)
    served = finish(lost, only_plan(PlanKind.CITY_FAILOVER, lost, PlanContext(CITY, DR), DR), DR, []).write(DR)
    return follow(settle(returned(served), []), PlanKind.FAILBACK, PlanContext(CITY, "a"), DR, Random(1), [])[0]


def test_failback_saves_the_rows_that_it_discards() -> None:
    """The row is gone from the cluster and present in the copy."""
    after = diverge_and_fail_back()

    assert after.saved == after.discarded == {0}
    assert 0 not in after.log("a")


def test_failback_without_the_saving_step_breaks_the_invariant(monkeypatch: pytest.MonkeyPatch) -> None:
    """The negative control: the model notices an unsaved row."""
    rows = (
        replace(row, guard=predicates.always)
        for row in RULES_BY_PLAN_KIND[PlanKind.FAILBACK]
        if row.id != "save-diverged"
    )
    monkeypatch.setitem(RULES_BY_PLAN_KIND, PlanKind.FAILBACK, tuple(rows))

    with pytest.raises(Broken, match="discarded"):
        diverge_and_fail_back()


@pytest.mark.parametrize("forked", [Tristate.YES, Tristate.NO])
def test_failback_guards_refuse_a_rebuild_or_rewind_before_saving(forked: Tristate) -> None:
    """The guards hold by themselves, whatever the order of the steps."""
    lost = cut(HEALTHY.write("a"), *CITY)
    served = finish(lost, only_plan(PlanKind.CITY_FAILOVER, lost, PlanContext(CITY, DR), DR), DR, [])
    world = replace(replace(returned(served), stopped=frozenset(CITY), fences=frozenset()).observe(DR), forked=forked)
    rule = next(
        r
        for r in RULES_BY_PLAN_KIND[PlanKind.FAILBACK]
        if r.id == ("rebuild-city" if forked is Tristate.YES else "attach-city")
    )

    assert rule.guard(world, PlanContext(CITY, "a"), "a") is Tristate.UNKNOWN
    assert rule.guard(replace(world, saved=Tristate.YES), PlanContext(CITY, "a"), "a") is Tristate.YES


def test_takeover_when_the_others_are_not_proven_off_does_not_begin_with_the_store() -> None:
    """The only majority may live elsewhere: proofs come first, and each needs a second person."""
    truth = cut(HEALTHY, "a", "c")

    made = only_plan(PlanKind.TAKEOVER, truth, PlanContext(("a", "c"), "b"), "b")

    assert [step.rule.action for step in made.steps][:2] == [StepAction.PROVE_OFF, StepAction.PROVE_OFF]
    assert all(step.rule.consent is RequiredApproval.SECOND_PERSON for step in made.steps[:2])


def test_takeover_and_take_back_return_to_three_members() -> None:
    """The survivor serves alone, then both others come back wiped, one by one."""
    truth = cut(HEALTHY.write("a"), "a", "c")
    alone = finish(truth, only_plan(PlanKind.TAKEOVER, truth, PlanContext(("a", "c"), "b"), "b"), "b", []).write("b")
    assert alone.acknowledges("b")
    history: list[str] = []

    after, done = follow(returned(alone), PlanKind.TAKE_BACK, PlanContext(("a", "c"), "b"), "b", Random(1), history)

    assert done, history
    assert after.stores[after.store_of("b")].members == {"a", "b", "c"}
    assert after.acked <= set(after.log("b"))


@pytest.mark.parametrize(
    ("kind", "left_out"),
    [
        (PlanKind.CITY_FAILOVER, "prove-off"),
        (PlanKind.TAKEOVER, "prove-off"),
        (PlanKind.CITY_SWITCHOVER, "city-steps-down"),
    ],
)
def test_plan_without_its_proof_makes_two_sides_that_write(
    kind: PlanKind, left_out: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The walks can fail: leave out one row and the guards, and some history breaks an invariant."""
    careless = tuple(replace(row, guard=predicates.always) for row in RULES_BY_PLAN_KIND[kind] if row.id != left_out)
    monkeypatch.setitem(RULES_BY_PLAN_KIND, kind, careless)

    with pytest.raises(Broken, match="acknowledge"):
        stroll(kind)


def test_old_members_that_meet_behind_the_fence_write_beside_the_survivor() -> None:
    """Why take-back wipes first: started again without it, A and C are the old store's majority."""
    truth = cut(HEALTHY, "a", "c")
    alone = finish(truth, only_plan(PlanKind.TAKEOVER, truth, PlanContext(("a", "c"), "b"), "b"), "b", [])

    with pytest.raises(Broken, match="two sides acknowledge"):
        settle(replace(returned(alone), booted=frozenset()), [])


@pytest.mark.parametrize(
    ("kind", "case"),
    [(PlanKind.TAKEOVER, PlanContext(("a", "c"), "b")), (PlanKind.CITY_FAILOVER, PlanContext(CITY, DR))],
)
def test_databases_whose_power_returns_wait_for_who_took_over(kind: PlanKind, case: PlanContext) -> None:
    """They were proven off, not stopped: without waiting they write beside the site that serves."""
    truth = cut(HEALTHY.write("a"), *case.lost)
    back = returned(finish(truth, only_plan(kind, truth, case, case.to), case.to, []))

    waiting = settle(back, [])

    assert waiting.acknowledges(case.to)
    assert set(CITY) & set(case.lost) <= waiting.booted
    with pytest.raises(Broken, match="two sides acknowledge"):
        settle(replace(back, booted=frozenset()), [])


def test_city_that_was_dark_starts_by_itself_where_nobody_took_over() -> None:
    """Its DR site still follows, and says so."""
    dark = HEALTHY.write("a").without_power("a").without_power("b")

    assert settle(returned(dark), []).primary_of_city()


def test_world_without_guards_breaks_the_invariants() -> None:
    """The walks can fail: promoting the DR site while the city lives makes two sides that acknowledge."""
    careless = replace(HEALTHY, dr_leads=True, dr_follows=False)

    with pytest.raises(Broken):
        guard_invariants(careless, [])


@pytest.mark.parametrize("kind", list(PlanKind))
def test_table_rows_have_what_a_log_needs(kind: PlanKind) -> None:
    """Every row has an id of its own in its plan, a reason in both languages and a time it may take."""
    rows = RULES_BY_PLAN_KIND[kind]

    assert len({row.id for row in rows}) == len(rows)
    assert all(row.reason.en and row.reason.zh and row.timeout_s > row.predicted_s for row in rows)


def test_rows_that_promote_or_fence_are_never_undone_by_themselves() -> None:
    """Taking back a promotion, a fence or a route is a decision."""
    grave = {
        StepAction.PROMOTE_DR,
        StepAction.PROMOTE_CITY,
        StepAction.RELEASE_LEASE,
        StepAction.FENCE,
        StepAction.ROUTE,
        StepAction.FORCE_STORE,
    }

    undone = {row.undo for rows in RULES_BY_PLAN_KIND.values() for row in rows if row.action in grave}

    assert undone == {UndoPolicy.PERSON}
