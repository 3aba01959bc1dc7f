"""Tests of the explanation of why a step is refused."""

import re

from topology.planning import predicates
from topology.planning.cluster_state import ClusterState, NodeRole, ObservedNode, ObservedSite, Tristate
from topology.planning.condition_texts import CONDITION_TEXTS, split_guard
from topology.planning.plan import RULES_BY_PLAN_KIND, build_plan
from topology.planning.steps import PlanContext, PlanKind


def test_every_guard_condition_has_a_text():
    """There is also no text for a condition that no guard uses."""
    used = {
        condition for rules in RULES_BY_PLAN_KIND.values() for rule in rules for condition in split_guard(rule.guard)
    }
    assert used - {predicates.always} == CONDITION_TEXTS.keys()


def test_refusal_lists_only_the_unmet_conditions():
    """Site b is reachable again but is not a synchronous standby yet."""
    nodes = {
        "a": ObservedNode(NodeRole.PRIMARY),
        "b": ObservedNode(NodeRole.STANDBY),
        "c": ObservedNode(NodeRole.STANDBY_LEADER),
    }
    sites = dict.fromkeys(nodes, ObservedSite())
    state = ClusterState(sites, nodes, city=("a", "b"), dr="c", holder="a", copies=frozenset(), quorum=Tristate.UNKNOWN)
    unmet = build_plan(PlanKind.FAILOVER, state, PlanContext(("a",), "b")).unmet
    assert re.fullmatch(r'"etcd [^"]*" is not known; "b [^"]*synchronous[^"]*" is not true', unmet.en)
    assert "“b 有同步备库”不成立" in unmet.zh
