"""A plan says which ports it opens and closes, and for whom."""

from __future__ import annotations

from dataclasses import replace

from stacks.engine.events import Op
from stacks.inputs import IngressRuleInput
from stacks.network import _rule_name
from stacks.rollout.ports import RULE, find_port_changes
from tests.stacks.rollout.test_effects import change, judged


def rule(op: Op, group: str, *opening, site: str = "east"):
    return change(RULE, _rule_name(group, IngressRuleInput(*opening)), op=op, site=site)


def told(*departments, **foundations):
    found = (one.document() for one in find_port_changes(departments, foundations))
    return [(row["effect"], row["owner"], row["servers"], row["reason"]["en"], row["writes_stop"]) for row in found]


def test_rules_are_told_by_owner_over_all_sites() -> None:
    """Each set of servers has its own group; ports with the same sources share a row."""
    for one in judged().sets:
        if len(one.groups) < 2 or not one.servers:
            continue
        group, owner, names = one.groups[1], one.service or one.name, [server.name for server in one.servers]
        stack = judged(
            rule(Op.DELETE, group, "tcp", 443, None),
            rule(Op.CREATE, group, "tcp", 443, "10.64.0.0/12"),
            rule(Op.CREATE, group, "udp", 53, "10.64.0.0/12"),
            rule(Op.SAME, group, "tcp", 80, None),
        )

        assert told(stack) == [
            ("closes", owner, names, "closed: tcp 443 from any", False),
            ("opens", owner, names, "opened: tcp 443, udp 53 from 10.64.0.0/12", False),
        ]
        assert told(replace(stack, was={})) == [], "new servers serve nobody yet"
    assert {bool(one.service) for one in judged().sets if one.groups[1:] and one.servers} == {True, False}


def test_closing_the_shared_group_is_told_for_the_site() -> None:
    """Another management network shuts the operators out of every server."""
    closed = [rule(Op.DELETE, "town.base", *one, "10.250.0.0/16") for one in (("tcp", 22), ("icmp", None))]

    assert told(east=closed) == [("closes", "east", [], "closed: icmp, tcp 22 from 10.250.0.0/16", False)]
