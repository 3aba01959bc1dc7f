"""Who may take the leader key, and what a promotion records. failover/test_safety_model.py covers the timing."""

import json

import pytest

from playbooks.host.database.patroni_leadership import (
    COMPLETE_TAG,
    ENDED_BEFORE,
    REVERTED_TAG,
    LeaderCandidate,
    Promotion,
)

NAMED = {"sync": {"leader": "b", "sync_standby": "c, a"}}
MISSED = {"sync": {"leader": "b"}, "promotion": {"member": "b", "timeline": 3, "lossless": True}}


def build_candidate(keys, role="replica", timeline=2, missing_wal="", *, has_caught_up=True):
    """Later keys have higher revisions."""
    values = {"config": {"synchronous_mode": True}, **keys}
    keys = {name: (json.dumps(value), revision) for revision, (name, value) in enumerate(values.items(), 1)}
    return LeaderCandidate("a", "/", keys, role, lambda: timeline, missing_wal, has_caught_up)


def build_member(position, *tags, timeline=2):
    return {"timeline": timeline, "xlog_location": position, "tags": dict.fromkeys(tags, True)}


SUCCEEDS = {**MISSED, "members/a": build_member(9, COMPLETE_TAG), "members/b": build_member(5, REVERTED_TAG)}


@pytest.mark.parametrize(
    ("candidate", "may_lead"),
    [
        (build_candidate({}), True),
        (build_candidate(NAMED), True),
        (build_candidate(NAMED, missing_wal="some"), False),
        (build_candidate({**NAMED, "failover": {"member": "a"}}, missing_wal="some"), True),
        (build_candidate(SUCCEEDS), True),
        (build_candidate({**SUCCEEDS, "members/a": build_member(9)}), False),
        (build_candidate({**SUCCEEDS, "members/a": build_member(9, COMPLETE_TAG, REVERTED_TAG)}), False),
        (build_candidate({**SUCCEEDS, "members/b": build_member(5)}), False),
        (build_candidate({**SUCCEEDS, "members/b": build_member(0, REVERTED_TAG)}), False),
        (build_candidate({**SUCCEEDS, "members/b": build_member(5, REVERTED_TAG, timeline=3)}), False),
        (build_candidate({**SUCCEEDS, "sync": {"leader": "b", "sync_standby": "c"}}), False),
        (build_candidate(MISSED, timeline=3), False),
        (build_candidate({**MISSED, "config": {}}, timeline=3), True),
        (build_candidate({**MISSED, "config": {}}), False),
        (build_candidate({**MISSED, "config": {}}, timeline=None), False),
        (build_candidate({**MISSED, "config": {"standby_cluster": {"port": 1}}}), True),
        (build_candidate({**MISSED, "failover": {"member": "a"}}), True),
        (build_candidate({**MISSED, "failover": {"member": "a"}}, "primary"), False),
        (build_candidate({**MISSED, "failover": {"leader": "b", "member": "a"}}), False),
        (build_candidate({**NAMED, "failover": {"leader": "a", "member": "b"}}, "primary"), False),
        (build_candidate({**NAMED, "failover": {"leader": "a", "member": "b"}}), True),
    ],
)
def test_node_that_may_lack_writes_leads_only_by_force(candidate, may_lead) -> None:
    """A primary whose lease was handed over must restart before it competes again."""
    assert (not candidate.find_refusal()) is may_lead


@pytest.mark.parametrize(
    ("candidate", "timeline", "lossless"),
    [
        (build_candidate(NAMED), 3, True),
        (build_candidate({**NAMED, "config": {}}), 3, False),
        (build_candidate(NAMED, "standby_leader"), 3, False),
        (build_candidate({**NAMED, "config": {"reserved_timeline": 12}}, "standby_leader"), 13, False),
        (build_candidate(MISSED), 4, False),
        (build_candidate(NAMED, has_caught_up=False), 3, False),
        (
            build_candidate({**NAMED, "promotion": {**MISSED["promotion"], "member": "a"}}, has_caught_up=False),
            4,
            False,
        ),
        (build_candidate({**NAMED, "promotion": {"member": "a", "timeline": 4, "lossless": False}}), 4, False),
        (build_candidate({**NAMED, "promotion": {"member": "a", "timeline": 3, "lossless": True}}), 3, True),
    ],
)
def test_only_a_synchronous_standby_is_promoted_without_loss(candidate, timeline, lossless) -> None:
    """Repeating an interrupted forced promotion does not make it lossless."""
    assert candidate.plan_promotion(2) == Promotion("a", timeline, lossless)


STATUS = {"status": {"optime": 9, "slots": {"a": 5}, ENDED_BEFORE: 700}}
PROMOTED = {"promotion": {"member": "b", "timeline": 2}}


@pytest.mark.parametrize(
    ("keys", "position"),
    [
        (NAMED, 0),
        ({**NAMED, **PROMOTED, **STATUS}, 5),
        ({**NAMED, **STATUS, **PROMOTED}, 0),
        ({"sync": {"leader": "a"}, **STATUS}, 9),
    ],
)
def test_node_is_held_to_its_own_position_since_the_last_promotion(keys, position) -> None:
    """A standby may lag behind the primary, and a forced promotion abandons the earlier record."""
    assert build_candidate(keys).find_recorded_position("a") == position


@pytest.mark.parametrize(
    ("position", "oldest_running", "timeline", "is_complete"),
    [(9, 1, 2, True), (5, 700, 2, True), (5, 699, 2, False), (9, 700, 1, False)],
)
def test_standby_is_complete_if_it_lacks_no_transaction(position, oldest_running, timeline, is_complete) -> None:
    """It may lack WAL without transactions, but not a promotion."""
    candidate = build_candidate({**PROMOTED, **STATUS}, timeline=timeline)

    assert candidate.has_recorded_transactions(position, oldest_running) is is_complete


@pytest.mark.parametrize(
    ("keys", "has_caught_up", "rivals"),
    [
        (NAMED, True, []),
        (NAMED, False, ["b", "c"]),
        ({**NAMED, "members/b": build_member(5, REVERTED_TAG)}, False, ["c"]),
        ({**NAMED, "failover": {"leader": "b", "member": "a"}}, False, []),
        ({"sync": {"leader": "a"}}, False, ["b", "c", "d"]),
        (SUCCEEDS, True, ["c", "d"]),
    ],
)
def test_standby_yields_only_to_nodes_that_could_lead(keys, has_caught_up, rivals) -> None:
    """An ordinary failover asks no peer, so it does not wait for the lost primary."""
    assert build_candidate(keys, has_caught_up=has_caught_up).list_rivals("abcd") == rivals
