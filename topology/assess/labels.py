"""Display names for failed components and affected services."""

from collections.abc import Mapping, Sequence

from govcloud.text import Text, abbreviate_names
from topology.assess.components import ComponentKind, FailureComponent, FailureEffect, list_host_names
from topology.assess.subjects import AssessedSubject
from topology.failure_model.hosts import HostGroup

_KINDS = {
    ComponentKind.SITE: Text("site", "中心"),
    ComponentKind.CITY: Text("city", "城市"),
    ComponentKind.FEED: Text("power feed", "供电"),
    ComponentKind.LINE: Text("link", "线路"),
    ComponentKind.DUCT: Text("duct", "管道"),
    ComponentKind.CARRIER: Text("carrier", "运营商"),
    ComponentKind.HOST: Text("server", "服务器"),
}
_ANY_OWN = Text("any of its own servers", "自身任一服务器")
MAX_NAMES_SHOWN = 3
"""How many names of a list are shown before it is abbreviated."""


def label_component(part: FailureComponent) -> Text:
    """Return a failed component's display name, such as `site anxi`.

    A host without a name stands for any one of an application's own servers.
    """
    kind = _KINDS[part.kind]
    return _ANY_OWN if not part.name else Text(f"{kind.en} {part.name}", f"{kind.zh} {part.name}")


def label_effect(effect: FailureEffect) -> Text:
    """Return a failure's display name: the first component that causes it, then any others with the same effect."""
    first, *others = map(label_component, effect.parts)
    if not others:
        return first
    en, zh = ", ".join(part.en for part in others), "、".join(part.zh for part in others)
    return Text(f"{first.en} (also {en})", f"{first.zh}（{zh} 同此）")


def label_hosts(hosts: HostGroup, subject: AssessedSubject, titles: Mapping[str, Text]) -> Text:
    """Return the display name of a host failure: `server NAME`, or `any server of SERVICE at SITE` for a group."""
    if hosts.service and hosts.size == 1:
        (name,) = list_host_names(hosts)
        return Text(f"server {name}", f"服务器 {name}")
    owner = abbreviate_titles((hosts.service,) if hosts.service else subject.members, titles)
    return Text(f"any server of {owner.en} at {hosts.site}", f"{hosts.site} 的任一服务器（{owner.zh}）")


def abbreviate_titles(names: Sequence[str], titles: Mapping[str, Text], limit: int = MAX_NAMES_SHOWN) -> Text:
    """Return a list of names shortened to `limit` entries. A name that is in `titles` is shown by its title."""
    return abbreviate_names((titles.get(name) or name for name in names), limit)
