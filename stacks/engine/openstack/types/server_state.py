"""Nova: reads, waits for and changes a server's status."""

from collections.abc import Iterable

from stacks.engine.openstack.api import OpenStackApi
from stacks.engine.openstack.specs import ApiObject
from stacks.engine.provider import ApiRejected

SERVER_MICROVERSION = "2.26"
"""A microversion in which a server includes its tags and still includes its flavor ID."""

SOFT_DELETED = "SOFT_DELETED"
"""The status of a deleted server that Nova keeps, with its ports and quota, for `reclaim_instance_interval`."""

_STOP_ACTIONS = {"SHUTOFF": "os-stop", "PAUSED": "pause", "SHELVED_OFFLOADED": "shelve"}
_START_ACTIONS = {"SHUTOFF": "os-start", "PAUSED": "unpause", "SHELVED": "unshelve", "SHELVED_OFFLOADED": "unshelve"}
STABLE_STATUSES = frozenset({"ACTIVE", "SHELVED", "ERROR", *_STOP_ACTIONS})


def get_server(api: OpenStackApi, id_: str) -> ApiObject | None:
    """Return the server, or None if it is deleted or soft-deleted."""
    server = get_server_record(api, id_)
    return None if server is None or server["status"] == SOFT_DELETED else server


def get_server_record(api: OpenStackApi, id_: str) -> ApiObject | None:
    """Return the server even if it is soft-deleted, or None if it is permanently deleted."""
    answer = api.get_or_none("compute", f"/servers/{id_}", version=SERVER_MICROVERSION)
    return None if answer is None or answer["server"]["status"] == "DELETED" else dict(answer["server"])


def wait_for_status(api: OpenStackApi, id_: str, wanted: Iterable[str], what: str) -> ApiObject:
    """Wait until the server has a `wanted` status and return it. Raises ApiRejected if it goes to ERROR."""
    targets = frozenset(wanted)

    def probe() -> ApiObject | None:
        server = get_server(api, id_)
        if server is None:
            raise ApiRejected(404, f"site {api.site}: server {id_} disappeared during its {what}")
        if server["status"] == "ERROR" and "ERROR" not in targets:
            raise ApiRejected(
                500, f"site {api.site}: server {server['name']} went to ERROR: {get_fault_message(server)}"
            )
        return server if server["status"] in targets and not _has_task(server) else None

    return api.poll(probe, f"{what} of server {id_}", wait_kind=f"server {what}")


def wait_until_stable(api: OpenStackApi, id_: str) -> ApiObject:
    """Wait until the server is in any stable status with no task in progress, and return it."""
    return wait_for_status(api, id_, STABLE_STATUSES, "creation")


def wait_until_deleted(api: OpenStackApi, id_: str) -> None:
    """Wait until the server is permanently deleted. Raises ApiRejected with its fault if the deletion fails."""

    def probe() -> bool | None:
        server = get_server_record(api, id_)
        if server and server["status"] == SOFT_DELETED and not _has_task(server):
            force_delete(api, id_)
        if server and server["status"] == "ERROR" and not _has_task(server):
            raise ApiRejected(
                500, f"site {api.site}: server {server['name']} was not deleted: {get_fault_message(server)}"
            )
        return True if server is None else None

    api.poll(probe, f"deletion of server {id_}")


def force_delete(api: OpenStackApi, id_: str) -> None:
    """Delete a server without Nova's soft delete. Succeeds if the server is already gone."""
    try:
        send_server_action(api, id_, {"forceDelete": None})
    except ApiRejected as refused:
        if refused.status != 404:
            raise


def set_power(api: OpenStackApi, server: ApiObject, wanted: str) -> ApiObject:
    """Set a server's power state to `wanted`: active, shutoff, paused or shelved_offloaded."""
    target, now = wanted.upper(), server["status"]
    if target == now:
        return server
    action = _STOP_ACTIONS.get(target) or _START_ACTIONS.get(now)
    if action is None:
        raise ApiRejected(409, f"site {api.site}: server {server['name']} cannot change from {now} to {target}")
    send_server_action(api, server["id"], {action: None})
    return wait_for_status(api, server["id"], (target,), f"change to {target}")


def send_server_action(api: OpenStackApi, id_: str, action: ApiObject) -> None:
    api.send("POST", "compute", f"/servers/{id_}/action", action)


def get_fault_message(server: ApiObject) -> str:
    return str((server.get("fault") or {}).get("message") or "no reason given")


def _has_task(server: ApiObject) -> bool:
    return bool(server.get("OS-EXT-STS:task_state"))
