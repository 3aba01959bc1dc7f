"""Nova: why no host took a server."""

from __future__ import annotations

from govcloud.errors import OutsideFailed
from govcloud.text import Text
from stacks.engine.openstack.api import Api
from stacks.engine.openstack.rows import Inputs
from stacks.engine.provider import AnswerLost, RefusedByApi

_SAYINGS = ("No valid host", "Exhausted all hosts", "nti-affinity instance group policy")
"""What Nova says when its scheduler found none, or when the last of those it found did not work out."""
_GROUP_VERSION = "2.64"
_APART = "anti-affinity"


def no_host(api: Api, inputs: Inputs, message: str) -> OutsideFailed | None:
    """Return the likely reason for people, None when the failure is another."""
    if not any(saying in message for saying in _SAYINGS):
        return None
    apart = _kept_apart(api, inputs)
    if apart > 1:
        what = Text(
            f"no host takes the server: it is one of {apart} that must each have a host of their own,"
            f" and the site has fewer than {apart} with room",
            f"没有主机可容纳该服务器：它属于须各占一台主机的 {apart} 台服务器之一，而该中心有余量的主机不足 {apart} 台",
        )
        fix = Text(
            "add hypervisors (`openstack hypervisor list`), or place fewer of them at this site in the topology",
            "请增加计算节点（`openstack hypervisor list`），或在拓扑中减少其在该中心的数量",
        )
    else:
        what = Text("no host of the site has room for the server", "该中心没有主机可容纳该服务器")
        fix = Text(
            "free some, or give it a smaller flavor in the topology (`openstack hypervisor list --long`)",
            "请释放资源，或在拓扑中使用较小的规格（`openstack hypervisor list --long`）",
        )
    return OutsideFailed(what, where=api.site, fix=fix)


def _kept_apart(api: Api, inputs: Inputs) -> int:
    """Return how many servers must be on hosts of their own with this one, 0 when none must or nobody says."""
    hints = inputs.get("schedulerHints") or []
    group = next((str(hint["group"]) for hint in hints if hint.get("group")), "")
    try:
        found = api.get_or_none("compute", f"/os-server-groups/{group}", version=_GROUP_VERSION) if group else None
    except (RefusedByApi, AnswerLost):
        return 0
    told = (found or {}).get("server_group") or {}
    return len(told.get("members") or ()) if told.get("policy") == _APART else 0
