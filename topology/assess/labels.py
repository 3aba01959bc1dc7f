"""Display names for failed components and affected services."""

from __future__ import annotations

from collections.abc import Sequence

from govcloud.text import Text
from topology.assess.hosts import Hosts
from topology.assess.parts import Effect, Part, PartKind
from topology.assess.subjects import Subject

_KINDS = {
    PartKind.SITE: Text("site", "中心"),
    PartKind.CITY: Text("city", "城市"),
    PartKind.FEED: Text("power feed", "供电"),
    PartKind.LINE: Text("link", "线路"),
    PartKind.DUCT: Text("duct", "管道"),
    PartKind.CARRIER: Text("carrier", "运营商"),
    PartKind.HOST: Text("server", "服务器"),
}
_ANY_OWN = Text("any of its own servers", "自身任一服务器")
SHOWN = 3
"""How many names of a list are shown before it is abbreviated."""


def of_part(part: Part) -> Text:
    """Return a component's display name. A host without a name stands for any of the subject's own servers."""
    kind = _KINDS[part.kind]
    return _ANY_OWN if not part.name else Text(f"{kind.en} {part.name}", f"{kind.zh} {part.name}")


def of_effect(effect: Effect) -> Text:
    """Return the name of the first component with this effect, followed by the others that have the same effect."""
    first, *others = map(of_part, effect.parts)
    if not others:
        return first
    en, zh = ", ".join(part.en for part in others), "、".join(part.zh for part in others)
    return Text(f"{first.en} (also {en})", f"{first.zh}（{zh} 同此）")


def of_hosts(hosts: Hosts, subject: Subject) -> Text:
    """Return the server's name, or the owner's name if any one of several servers may fail."""
    if hosts.service and hosts.size == 1:
        return Text(f"server {hosts.names[0]}", f"服务器 {hosts.names[0]}")
    owner = Text(hosts.service, hosts.service) if hosts.service else several(subject.members)
    return Text(f"any server of {owner.en} at {hosts.site}", f"{hosts.site} 的任一服务器（{owner.zh}）")


def several(names: Sequence[str]) -> Text:
    """Return the first few names and the number of remaining ones."""
    shown, more = names[:SHOWN], len(names) - SHOWN
    en, zh = ", ".join(shown), "、".join(shown)
    return Text(f"{en} and {more} more", f"{zh} 等 {len(names)} 项") if more > 0 else Text(en, zh)
