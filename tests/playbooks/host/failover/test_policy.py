"""When a handover is permitted: each refusal, and every combination of one-way link failures."""

import json
from itertools import permutations, product

import pytest

from dr_drills.evidence.journal import etcd_store, failover_agents
from playbooks.host.failover.policy import MAX_HANDOVERS, PLAN_LOCK, PLAN_PERMIT, Handover, Refusal, decide_handover
from tests.playbooks.host.failover.states import CLUSTER, CONFIG, LEADER, STANDBY, SYNC, TERM, build_state, build_vote

CONFIRMED = {**build_vote("b"), **build_vote("c")}
SLOTS = {CLUSTER.agent_key(f"recent/{number}"): "" for number in range(MAX_HANDOVERS)}


def test_votes_from_two_sites_hand_over_to_the_synchronous_standby() -> None:
    """The control for the refusals below, each of which changes one key."""
    decision = decide_handover(build_state(CONFIRMED))

    assert isinstance(decision, Handover)
    assert (decision.primary, decision.candidate) == ("db-a", "db-b")


@pytest.mark.parametrize(
    ("change", "code"),
    [
        ({LEADER: None}, "no-leader"),
        ({CONFIG: json.dumps({"synchronous_mode": True, "pause": True})}, "paused"),
        ({CONFIG: json.dumps({"synchronous_mode": True, "standby_cluster": {"host": "dr"}})}, "standby-cluster"),
        ({CONFIG: json.dumps({"synchronous_mode": False})}, "asynchronous"),
        ({CONFIG: json.dumps({"synchronous_mode": "quorum"})}, "asynchronous"),
        ({CONFIG: "not json"}, "asynchronous"),
        ({PLAN_LOCK: "a controller"}, "plan-running"),
        ({PLAN_LOCK: "a controller", PLAN_PERMIT: str(TERM - 1)}, "plan-running"),
        ({SYNC: None}, "no-synchronous-standby"),
        ({SYNC: json.dumps({"leader": "db-a", "sync_standby": None})}, "no-synchronous-standby"),
        ({SYNC: json.dumps({"leader": "db-a", "sync_standby": "*"})}, "no-synchronous-standby"),
        ({SYNC: json.dumps({"leader": "another", "sync_standby": "db-b"})}, "no-synchronous-standby"),
        ({STANDBY: None}, "no-synchronous-standby"),
        ({STANDBY: json.dumps({"state": "starting"})}, "no-synchronous-standby"),
        ({STANDBY: json.dumps({"state": "running", "tags": {"nofailover": True}})}, "no-synchronous-standby"),
        ({STANDBY: json.dumps({"state": "running", "tags": {"govcloud_reverted": True}})}, "no-synchronous-standby"),
        (SLOTS, "rate-limit"),
        (build_vote("c", term=TERM - 1), "not-confirmed"),
        (build_vote("c", reachable=()), "not-confirmed"),
        (dict.fromkeys(build_vote("c"), "[]"), "not-confirmed"),
        ({**dict.fromkeys(build_vote("c")), **build_vote("b", host="db")}, "not-confirmed"),
        ({**dict.fromkeys(build_vote("b")), **build_vote("a")}, "not-confirmed"),
    ],
)
def test_handover_is_refused_for_its_reason(change, code) -> None:
    """Missing and damaged keys permit nothing."""
    decision = decide_handover(build_state({**CONFIRMED, **change}))

    assert isinstance(decision, Refusal)
    assert decision.code == code


def test_drill_that_holds_the_lock_can_permit_a_handover() -> None:
    """The agent and the controller name the same keys."""
    state = build_state(
        {**CONFIRMED, etcd_store.DRILL_LOCK_KEY: "a controller", failover_agents.AGENT_PERMIT_KEY: str(TERM)}
    )

    assert isinstance(decide_handover(state), Handover)
    assert (etcd_store.DRILL_LOCK_KEY, failover_agents.AGENT_PERMIT_KEY) == (PLAN_LOCK, PLAN_PERMIT)


def test_only_an_isolated_primary_is_replaced_under_any_one_way_link_failures() -> None:
    """All 64 combinations: a ping needs both directions, and so does the etcd majority that takes a vote."""
    directions = list(permutations("abc", 2))
    outcomes = set()
    for states in product((True, False), repeat=len(directions)):
        up = {direction for direction, is_up in zip(directions, states, strict=True) if is_up}
        linked = {(x, y) for x, y in product("abc", repeat=2) if x == y or {(x, y), (y, x)} <= up}
        votes = {}
        for site in "bc":
            has_majority = any((site, other) in linked for other in "abc" if other != site)
            if has_majority and (site, "a") not in linked:
                votes |= build_vote(site, ["db-b"] if (site, "b") in linked else [])
        is_isolated = ("b", "c") in linked and not {("a", "b"), ("a", "c")} & linked

        assert isinstance(decide_handover(build_state(votes)), Handover) == is_isolated, up
        outcomes.add(is_isolated)
    assert outcomes == {True, False}
