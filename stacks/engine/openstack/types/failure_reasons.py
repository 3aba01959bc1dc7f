"""Reads the reason for a failed asynchronous operation from Nova's server actions and Cinder's user messages."""

from __future__ import annotations

from collections.abc import Collection
from contextlib import suppress

from govcloud.polling import wait_until
from stacks.engine.openstack.api import OpenStackApi
from stacks.engine.provider import ApiRejected, ResponseLost

_MESSAGE_FILTER_VERSION = "3.5"
_EVENT_DETAILS_VERSION = "2.84"
_REASON_WAIT_S, _REASON_POLL_S = 2.0, 0.4
"""How long and how often to poll for a failure reason. Nova and Cinder record it only after resetting the status."""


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
        events = api.get("compute", f"{path}/{request_id}", version=_EVENT_DETAILS_VERSION)["instanceAction"]["events"]
        failed = [event for event in events or () if event.get("result") == "Error"]
        details = [str(event["details"]).strip() for event in failed if event.get("details")]
        return next(iter(details or [f"{event['event']} failed" for event in failed]), "")

    with suppress(ApiRejected, ResponseLost):
        # Nova lists the newest action first.
        latest = next((one for one in api.get("compute", path)["instanceActions"] if one["action"] == action), None)
        if latest:
            return wait_until(lambda: read_details(latest["request_id"]), _REASON_WAIT_S, _REASON_POLL_S) or ""
    return ""
