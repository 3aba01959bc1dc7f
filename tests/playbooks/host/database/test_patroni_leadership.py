"""Who may take the leader key, and what a promotion records. failover/test_safety_model.py covers the timing."""

from __future__ import annotations

import json

import pytest

from playbooks.host.database.patroni_leadership import LeaderCandidate, Promotion

NAMED = {"sync": {"leader": "b", "sync_standby": "c, a"}}
MISSED = {"sync": {"leader": "b"}, "promotion": {"member": "b", "timeline": 3, "lossless": True}}


def build_candidate(keys, role="replica", timeline=2):
    keys = {name: (json.dumps(value), 1) for name, value in {"config": {"synchronous_mode": True}, **keys}.items()}
    return LeaderCandidate("a", "/", keys, role, lambda: timeline)


@pytest.mark.parametrize(
    ("candidate", "may_lead"),
    [
        (build_candidate({}), True),
        (build_candidate(NAMED), True),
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
        (build_candidate(MISSED), 4, False),
        (build_candidate({**NAMED, "promotion": {"member": "a", "timeline": 4, "lossless": False}}), 4, False),
        (build_candidate({**NAMED, "promotion": {"member": "a", "timeline": 3, "lossless": True}}), 3, True),
    ],
)
def test_only_a_synchronous_standby_is_promoted_without_loss(candidate, timeline, lossless) -> None:
    """Repeating an interrupted forced promotion does not make it lossless."""
    assert candidate.plan_promotion(2) == Promotion("a", timeline, lossless)
