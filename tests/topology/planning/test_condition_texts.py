"""What a refused step says."""

from topology.planning import predicates
from topology.planning.cluster_state import ClusterState, NodeRole, ObservedNode, ObservedSite, Tristate
from topology.planning.condition_texts import CONDITION_TEXTS, split_guard
from topology.planning.plan import RULES_BY_PLAN_KIND, build_plan
from topology.planning.steps import PlanContext, PlanKind


def test_every_condition_of_a_guard_has_words():
    """And no words are left of a condition that is gone."""
    used = {look for rules in RULES_BY_PLAN_KIND.values() for rule in rules for look in split_guard(rule.guard)}
    assert used - {predicates.always} == CONDITION_TEXTS.keys()


def test_refusal_names_only_what_does_not_hold():
    """A site that has just come back is reachable, but no synchronous copy yet."""
    nodes = {
        "a": ObservedNode(NodeRole.PRIMARY),
        "b": ObservedNode(NodeRole.STANDBY),
        "c": ObservedNode(NodeRole.STANDBY_LEADER),
    }
    sites = dict.fromkeys(nodes, ObservedSite())
    world = ClusterState(sites, nodes, city=("a", "b"), dr="c", holder="a", copies=frozenset(), quorum=Tristate.UNKNOWN)
    said = build_plan(PlanKind.FAILOVER, world, PlanContext(("a",), "b")).unmet
    assert said.en == '"etcd has a majority" is not known; "b has a synchronous copy" is not true'
    assert "“b 有同步副本”不成立" in said.zh
