"""What a refused step says."""

from topology.planning import looks
from topology.planning.conditions import CONDITIONS, conditions_of
from topology.planning.plan import TABLE, plan
from topology.planning.steps import Case, Kind
from topology.planning.world import NodeView, Role, Seen, SiteView, World


def test_every_condition_of_a_guard_has_words():
    """And no words are left of a condition that is gone."""
    used = {look for rules in TABLE.values() for rule in rules for look in conditions_of(rule.guard)}
    assert used - {looks.always} == CONDITIONS.keys()


def test_refusal_names_only_what_does_not_hold():
    """A site that has just come back is reachable, but no synchronous copy yet."""
    nodes = {"a": NodeView(Role.PRIMARY), "b": NodeView(Role.STANDBY), "c": NodeView(Role.STANDBY_LEADER)}
    sites = dict.fromkeys(nodes, SiteView())
    world = World(sites, nodes, city=("a", "b"), dr="c", holder="a", copies=frozenset(), quorum=Seen.UNKNOWN)
    said = plan(Kind.FAILOVER, world, Case(("a",), "b")).unmet
    assert said.en == '"etcd has a majority" is not known; "b has a synchronous copy" is not true'
    assert "“b 有同步副本”不成立" in said.zh
