"""Determines which firewall ports a plan opens and closes on existing servers."""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator, Mapping, Sequence
from typing import NamedTuple

from govcloud.text import Text
from stacks.engine.events import Change, Op
from stacks.engine.urns import name_of
from stacks.rollout.effects import Effect, Judged, Row, Server, Size, Touched

RULE = "openstack:networking/secGroupRule:SecGroupRule"
NAME = re.compile(r"(?P<group>.+)-(?P<protocol>tcp|udp|icmp)-(?P<port>\d+|all)-(?P<source>any|[\d._]+)")
"""Parses a rule name from stacks/network.py. The name is used because a deleted rule has no inputs in the plan."""
EFFECTS = {
    Op.CREATE: ("open", Effect.OPENS, Text("opened: {} from {}", "开放 {}，来源 {}")),
    Op.DELETE: ("close", Effect.CLOSES, Text("closed: {} from {}", "关闭 {}，来源 {}")),
}


class Whom(NamedTuple):
    """The servers in a security group. `service` is empty for an application; `servers` is empty for a whole site."""

    owner: str
    service: str
    servers: Sequence[Server]


def is_rule(change: Change) -> bool:
    return change.type == RULE and change.op in EFFECTS


def ports(departments: Iterable[Judged], foundations: Mapping[str, Sequence[Change]]) -> Iterator[Touched]:
    """Yield the opened and closed ports per owner, across sites. `foundations` holds foundation changes by site."""
    found: dict[tuple[str, str, Op], tuple[dict[Server, None], dict[str, dict[str, None]]]] = {}
    for change, rule, whom in _rules(departments, foundations):
        servers, sources = found.setdefault((whom.owner, whom.service, change.op), ({}, {}))
        servers |= dict.fromkeys(whom.servers)
        port = rule["protocol"] if rule["port"] == "all" else f"{rule['protocol']} {rule['port']}"
        sources.setdefault(port, {})[rule["source"].replace("_", "/")] = None
    for (owner, service, op), (servers, sources) in found.items():
        name, effect, words = EFFECTS[op]
        alike: dict[str, list[str]] = {}
        for port, own in sorted(sources.items()):
            alike.setdefault(", ".join(sorted(own)), []).append(port)
        for source, numbers in alike.items():
            reason = Text(*(text.format(", ".join(numbers), source) for text in words))
            yield Touched(Row(name, RULE, "", effect, reason), owner, service, tuple(servers), Size(), Size())


def _rules(
    departments: Iterable[Judged], foundations: Mapping[str, Sequence[Change]]
) -> Iterator[tuple[Change, re.Match[str], Whom]]:
    for site, changes in foundations.items():
        yield from ((change, rule, Whom(site, "", ())) for change, rule in _named(changes))
    for stack in departments:
        groups = {
            f"service.{one.service}" if one.service else one.name: Whom(
                one.service or one.name,
                one.service or "",
                [Server(server.name, stack.site, stack.stack) for server in one.servers if server.name in stack.was],
            )
            for one in stack.sets
        }
        for change, rule in _named(stack.changes):
            if (whom := groups.get(rule["group"])) and whom.servers:
                yield change, rule, whom


def _named(changes: Iterable[Change]) -> Iterator[tuple[Change, re.Match[str]]]:
    return ((one, rule) for one in changes if is_rule(one) and (rule := NAME.fullmatch(name_of(one.urn))))
