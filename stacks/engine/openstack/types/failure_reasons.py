"""Explains why an asynchronous operation of Nova or Cinder failed, such as the scheduling of a server."""

from collections.abc import Collection
from contextlib import suppress
from http import HTTPStatus

from govcloud.errors import OutsideFailed
from govcloud.polling import wait_until
from govcloud.text import Text
from stacks.engine.openstack.api import OpenStackApi
from stacks.engine.openstack.specs import Inputs
from stacks.engine.provider import ApiRejected, ResponseLost

_MESSAGE_FILTER_VERSION = "3.5"
_EVENT_DETAILS_VERSION, _EVENTS_VERSION = "2.84", "2.51"
"""The first microversions that show a server's owner why an event failed, and only that it failed."""
_REASON_WAIT_S, _REASON_POLL_S = 2.0, 0.4
"""How long and how often to poll for a failure reason. Nova and Cinder record it only after resetting the status."""
_NO_HOST_MESSAGES = ("No valid host", "Exhausted all hosts", "nti-affinity instance group policy")
"""Nova's messages when the scheduler finds no host, or when the build fails on every candidate host."""
_GROUP_VERSION = "2.64"
_ANTI_AFFINITY = "anti-affinity"


def list_volume_messages(api: OpenStackApi, volume_id: str) -> dict[str, str]:
    """Return Cinder's user messages about a volume by id, oldest first; none if they cannot be read."""
    with suppress(ApiRejected, ResponseLost):
        listed = api.get("block-storage", "/messages", {"resource_uuid": volume_id}, _MESSAGE_FILTER_VERSION)
        own = [message for message in listed["messages"] if message.get("resource_uuid") == volume_id]
        return {one["id"]: one["user_message"] for one in sorted(own, key=lambda message: message["created_at"])}
    return {}


def read_volume_failure(api: OpenStackApi, volume_id: str, earlier: Collection[str] = ()) -> str:
    """Return Cinder's newest user message about a volume, or "". Messages whose ids are in `earlier` are ignored."""

    def find_new_messages() -> list[str]:
        return [text for id_, text in list_volume_messages(api, volume_id).items() if id_ not in earlier]

    return (wait_until(find_new_messages, _REASON_WAIT_S, _REASON_POLL_S) or [""])[-1]


def read_action_failure(api: OpenStackApi, server_id: str, action: str) -> str:
    """Return why a server's latest `action`, such as `resize`, failed, or "" if Nova recorded no reason."""
    path = f"/servers/{server_id}/os-instance-actions"

    def read_details(request_id: str) -> str:
        try:
            answer = api.get("compute", f"{path}/{request_id}", version=_EVENT_DETAILS_VERSION)
        except ApiRejected as refused:
            if refused.status != HTTPStatus.NOT_ACCEPTABLE:
                raise
            answer = api.get("compute", f"{path}/{request_id}", version=_EVENTS_VERSION)
        events = answer["instanceAction"]["events"]
        failed = [event for event in events or () if event.get("result") == "Error"]
        details = [str(event["details"]).strip() for event in failed if event.get("details")]
        return next(iter(details or [f"{event['event']} failed" for event in failed]), "")

    with suppress(ApiRejected, ResponseLost):
        # Nova lists the newest action first.
        latest = next((one for one in api.get("compute", path)["instanceActions"] if one["action"] == action), None)
        if latest:
            return wait_until(lambda: read_details(latest["request_id"]), _REASON_WAIT_S, _REASON_POLL_S) or ""
    return ""


def explain_scheduling_failure(api: OpenStackApi, inputs: Inputs, message: str) -> OutsideFailed | None:
    """Return a user-facing error with the likely cause of a scheduling failure, or None for other failures."""
    if not any(saying in message for saying in _NO_HOST_MESSAGES):
        return None
    group_size = _count_anti_affinity_members(api, inputs)
    if group_size > 1:
        what = Text(
            f"the server cannot be scheduled: its anti-affinity group has {group_size} servers,"
            f" and the site has fewer than {group_size} hypervisors with free capacity",
            f"没有主机可容纳该服务器：它属于须各占一台主机的 {group_size} 台服务器之一，"
            f"而该中心有余量的主机不足 {group_size} 台",
        )
        fix = Text(
            "add hypervisors (`openstack hypervisor list`), or place fewer such servers at the site in the topology",
            "请增加计算节点（`openstack hypervisor list`），或在拓扑中减少其在该中心的数量",
        )
    else:
        what = Text("no hypervisor at the site has capacity for the server", "该中心没有计算节点可容纳该服务器")
        fix = Text(
            "free up capacity, or choose a smaller flavor in the topology (see `openstack hypervisor list --long`)",
            "请释放资源，或在拓扑中使用较小的规格（`openstack hypervisor list --long`）",
        )
    return OutsideFailed(what, code="server-unschedulable", where=api.site, fix=fix)


def _count_anti_affinity_members(api: OpenStackApi, inputs: Inputs) -> int:
    """Return the size of the server's anti-affinity group, or 0 if it has none or the lookup fails."""
    hints = inputs.get("schedulerHints") or []
    group = next((str(hint["group"]) for hint in hints if hint.get("group")), "")
    try:
        found = api.get_or_none("compute", f"/os-server-groups/{group}", version=_GROUP_VERSION) if group else None
    except ApiRejected, ResponseLost:
        return 0
    server_group = (found or {}).get("server_group") or {}
    return len(server_group.get("members") or ()) if server_group.get("policy") == _ANTI_AFFINITY else 0
