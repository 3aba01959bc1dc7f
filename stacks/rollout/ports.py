"""Determines which firewall ports a plan opens and closes on existing servers."""

import re
from collections.abc import Iterable, Iterator, Mapping, Sequence
from typing import NamedTuple

from govcloud.text import Text
from stacks.engine.events import Op, ResourceChange
from stacks.engine.urns import name_of
from stacks.rollout.effects import AffectedServers, EffectRule, ServerEffect, ServerSize, StackChanges, StackServer

RULE = "openstack:networking/secGroupRule:SecGroupRule"
RULE_NAME_PATTERN = re.compile(r"(?P<group>.+)-(?P<protocol>tcp|udp|icmp)-(?P<port>[\d.]+|all)-(?P<source>any|[\d._]+)")
"""The format of a security group rule's name (see stacks/network.py). A plan has only the name of a deleted rule."""
EFFECTS = {
    Op.CREATE: ("open", ServerEffect.OPENS, Text("opened: {} from {}", "开放 {}，来源 {}")),
    Op.DELETE: ("close", ServerEffect.CLOSES, Text("closed: {} from {}", "关闭 {}，来源 {}")),
}


class GroupMembers(NamedTuple):
    """The servers in a security group.

    `service` is empty for an application's group. `servers` is empty for the group that covers a whole site.
    """

    owner: str
    service: str
    servers: Sequence[StackServer]


def is_ingress_rule_change(change: ResourceChange) -> bool:
    return change.type == RULE and change.op in EFFECTS


def find_port_changes(
    departments: Iterable[StackChanges], foundations: Mapping[str, Sequence[ResourceChange]]
) -> Iterator[AffectedServers]:
    """Yield the firewall ports that a plan opens or closes, grouped across sites by service or application.

    `foundations` holds, by site, the changes to the stack of shared resources.
    """
    found: dict[tuple[str, str, Op], tuple[dict[StackServer, None], dict[str, dict[str, None]]]] = {}
    for change, rule, members in _rule_changes(departments, foundations):
        servers, sources = found.setdefault((members.owner, members.service, change.op), ({}, {}))
        servers |= dict.fromkeys(members.servers)
        port = rule["protocol"] if rule["port"] == "all" else f"{rule['protocol']} {rule['port'].replace('..', '-')}"
        sources.setdefault(port, {})[rule["source"].replace("_", "/")] = None
    for (owner, service, op), (servers, sources) in found.items():
        name, effect, template = EFFECTS[op]
        alike: dict[str, list[str]] = {}
        for port, port_sources in sorted(sources.items()):
            alike.setdefault(", ".join(sorted(port_sources)), []).append(port)
        for source, numbers in alike.items():
            reason = Text(*(text.format(", ".join(numbers), source) for text in template))
            yield AffectedServers(
                EffectRule(name, RULE, "", effect, reason), owner, service, tuple(servers), ServerSize(), ServerSize()
            )


def _rule_changes(
    departments: Iterable[StackChanges], foundations: Mapping[str, Sequence[ResourceChange]]
) -> Iterator[tuple[ResourceChange, re.Match[str], GroupMembers]]:
    for site, changes in foundations.items():
        yield from ((change, rule, GroupMembers(site, "", ())) for change, rule in _parse_rule_names(changes))
    for stack in departments:
        groups = {
            f"service.{one.service}" if one.service else one.name: GroupMembers(
                one.service or one.name,
                one.service or "",
                [
                    StackServer(server.name, stack.site, stack.stack)
                    for server in one.servers
                    if server.name in stack.was
                ],
            )
            for one in stack.sets
        }
        for change, rule in _parse_rule_names(stack.changes):
            if (members := groups.get(rule["group"])) and members.servers:
                yield change, rule, members


def _parse_rule_names(changes: Iterable[ResourceChange]) -> Iterator[tuple[ResourceChange, re.Match[str]]]:
    return (
        (one, rule)
        for one in changes
        if is_ingress_rule_change(one) and (rule := RULE_NAME_PATTERN.fullmatch(name_of(one.urn)))
    )
