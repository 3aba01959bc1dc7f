"""Tests of reporting which ports a plan opens and closes, and for which servers."""

from dataclasses import replace

from stacks.engine.events import Op
from stacks.inputs import IngressRuleInput
from stacks.network import _rule_name
from stacks.rollout.ports import RULE, find_port_changes
from tests.stacks.rollout.test_effects import change, stack_changes


def rule(op: Op, group: str, *opening, site: str = "east"):
    return change(RULE, _rule_name(group, IngressRuleInput(*opening)), op=op, site=site)


def port_changes(*departments, **foundations):
    found = (item.document() for item in find_port_changes(departments, foundations))
    return [(row["effect"], row["owner"], row["servers"], row["reason"]["en"], row["writes_stop"]) for row in found]


def test_port_changes_are_grouped_by_owner() -> None:
    """Ports of one server set with the same sources share an entry."""
    for item in stack_changes().sets:
        if len(item.groups) < 2 or not item.servers:
            continue
        group, owner, names = item.groups[1], item.service or item.name, [server.name for server in item.servers]
        stack = stack_changes(
            rule(Op.DELETE, group, "tcp", 443, None),
            rule(Op.CREATE, group, "tcp", 443, "10.64.0.0/12"),
            rule(Op.CREATE, group, "udp", 53, "10.64.0.0/12"),
            rule(Op.SAME, group, "tcp", 80, None),
        )

        assert port_changes(stack) == [
            ("closes", owner, names, "closed: tcp 443 from any", False),
            ("opens", owner, names, "opened: tcp 443, udp 53 from 10.64.0.0/12", False),
        ]
        assert port_changes(replace(stack, was={})) == [], "new servers serve nobody yet"
    assert {bool(item.service) for item in stack_changes().sets if item.groups[1:] and item.servers} == {True, False}


def test_change_of_the_shared_group_is_reported_for_the_site() -> None:
    """Changing the management network locks operators out of every server."""
    closed = [rule(Op.DELETE, "town.base", *item, "10.250.0.0/16") for item in (("tcp", 22), ("icmp", None))]

    assert port_changes(east=closed) == [("closes", "east", [], "closed: icmp, tcp 22 from 10.250.0.0/16", False)]
