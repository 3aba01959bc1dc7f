"""Whatever data and state three members have, the observer and the planner recover from the newest copy."""

from functools import cache

import pytest

from tests.dr_drills.failover.observe.copy_space import DR, LOST, SITES, Mysql, Postgresql, get_commit_time, list_cases
from topology.planning.cluster_state import NodeRole
from topology.planning.recovery import diagnose_service
from topology.planning.steps import PlanKind, StepAction

ENGINES = {"postgresql": Postgresql(), "mysql": Mysql()}
PROMOTIONS = {PlanKind.FAILOVER, PlanKind.FORCED_FAILOVER, PlanKind.TAKEOVER, PlanKind.CITY_FAILOVER}
pytestmark = pytest.mark.parametrize("engine", ENGINES)


def plan(state, to=""):
    """No database is kept stopped in these cases, so `restart` has nothing to do."""
    return diagnose_service(state, to, lambda kind: kind is not PlanKind.RESTART).plan


@cache
def observe_all(engine):
    """Return each case with its observed state and plan. Cases that differ only in unseen data share those."""
    seen, found = {}, []
    for case in list_cases():
        key = (*((case.states[site], case.states[site] in LOST or case.data[site]) for site in SITES), *case.trusted)
        if key not in seen:
            state = ENGINES[engine].observe(case)
            seen[key] = state, plan(state), [] if case.primary else ENGINES[engine].list_elected(case)
        found.append((case, *seen[key]))
    return found


def list_outages(engine):
    """Return the cases in which an intact copy is reachable, and the hosts will not elect a primary by themselves."""
    outages = [
        (case, state, made)
        for case, state, made, elected in observe_all(engine)
        if case.intact and not (case.primary or elected)
    ]
    assert len(outages) > 500
    return outages


def test_there_is_a_plan_while_an_intact_copy_is_reachable(engine):
    """It does not matter whether hosts or whole sites are lost."""
    assert [case for case, _, made in list_outages(engine) if not (made and made.kind in PROMOTIONS)][:3] == []


def test_no_plan_prefers_a_staler_copy(engine):
    """Each of the three sites is the right choice in some case."""
    chosen = [
        (case, made.case.to)
        for case, _, made, _ in observe_all(engine)
        if case.intact and made and made.kind in PROMOTIONS
    ]

    assert {to for _, to in chosen} == set(SITES)
    assert [
        (case, to)
        for case, to in chosen
        if to not in case.intact or case.get_age(to) > min(map(case.get_age, case.intact))
    ][:3] == []


def test_no_election_prefers_a_staler_copy(engine):
    """The hosts' own rules decide here, before any plan."""
    elections = [(case, site) for case, _, _, elected in observe_all(engine) for site in elected if case.intact]

    assert elections
    assert [(case, site) for case, site in elections if case.get_age(site) > min(map(case.get_age, case.intact))][
        :3
    ] == []


def test_nothing_is_promoted_beside_a_primary(engine):
    """A newer copy that is stuck then saves its writes when it rejoins."""
    served = [(case, made) for case, _, made, _ in observe_all(engine) if case.primary]

    assert served
    assert [case for case, made in served if made and made.kind in PROMOTIONS][:3] == []


def test_plan_that_may_lose_writes_needs_an_approval_and_stops_the_other_candidates(engine):
    """PostgreSQL's DR replica is no candidate, because only a plan promotes it."""
    for case, _, made in list_outages(engine):
        stopped = {step.target for step in made.steps if step.rule.action is StepAction.PROVE_OFF}
        assert made.needs_second_person, case
        assert stopped >= set(SITES) - {made.case.to} - ({DR} if engine == "postgresql" else set()), case


def test_sites_are_fenced_only_if_two_are_lost(engine):
    """A fence would cut off the other databases, whose newest copies may be at another site."""
    for case, _, made in list_outages(engine):
        is_fencing = any(step.rule.action is StepAction.FENCE for step in made.steps)
        assert is_fencing == (len(case.list_sites("site-lost")) == 2), case


def test_stated_loss_covers_the_true_loss_of_every_choice(engine):
    """A copy that can be read states exactly what the chosen one lacks. The time of the last commit bounds the rest."""
    for case, state, _ in list_outages(engine):
        for to in case.intact:
            for site in set(SITES) - {to}:
                lost = case.get_writes(site) - case.get_writes(to)
                if site in case.intact:
                    assert state.data_copies[site].surplus[to] == len(lost) * ENGINES[engine].per_write, (case, to)
                elif case.states[site] in LOST:
                    assert site not in state.data_copies, case
                    # Writes that an earlier failover left behind were counted as that failover's loss.
                    assert all(
                        get_commit_time(one) > state.data_copies[to].committed_at for one in lost if one < 100
                    ), (case, to)


def test_operator_can_choose_any_intact_copy(engine):
    """The plan ends with exactly one primary, at the chosen site."""
    choices = {(id(state), to): (case, state, to) for case, state, _ in list_outages(engine) for to in case.intact}

    for case, before, to in choices.values():
        state, made = before, plan(before, to)
        assert (made.case.to, made.needs_second_person) == (to, True), case
        for step in made.steps:
            state = step.rule.expect(state, made.case, step.target)
        assert [site for site in SITES if state.nodes[site].role is NodeRole.PRIMARY] == [to], case
