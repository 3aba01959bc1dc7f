"""Stops, locks and disconnects a server whose data is served by a copy, and undoes that."""

from contextlib import suppress
from functools import partial
from typing import Any

from govcloud.errors import AnswerNo, OutsideFailed
from govcloud.polling import poll
from govcloud.text import Text
from stacks.isolated_network.api import NEUTRON, NOVA, SiteApi, list_collection
from stacks.paging import Query, list_all_pages
from stacks.recovery_points.boot import COPY_OF
from stacks.recovery_points.description import REPLACED_BY, ServerDescription, SourcePort, find_server
from stacks.recovery_points.pause import read_state
from stacks.recovery_points.storage import TIMEOUT_S, await_state

WITH_LOCK_REASON = "2.73"
LOCK_REASON = "govcloud: another server has this server's data. Do not start it; run govcloud recover."
STOP_TIMEOUT_S, POLL_S = 180.0, 0.5
"""Nova powers a guest off if it has not shut down after a minute, unless its image asks for more."""
OFF = frozenset({"SHUTOFF", "SUSPENDED", "SHELVED", "SHELVED_OFFLOADED", "gone"})
_WHILE_OFF = (None, "image_snapshot_pending", "image_snapshot", "image_pending_upload", "image_uploading")
"""The tasks that cannot start a server. A failback saves the root disk of a fenced one."""
_TOWARDS_OFF = {"ACTIVE": "os-stop", "ERROR": "os-stop", "PAUSED": "unpause", "RESCUE": "unrescue"}


def read_server(api: SiteApi, server: str) -> Any:
    """Return Nova's record of a server with its lock, or None."""
    return (api.find(NOVA, f"/servers/{server}", version=WITH_LOCK_REASON) or {}).get("server")


def is_locked(row: Any) -> bool:
    return bool(row["locked"]) and row["locked_reason"] == LOCK_REASON


def list_locked(api: SiteApi) -> set[str]:
    """Return the servers of all projects that govcloud has locked, and that no failback has replaced."""

    def get_page(query: Query) -> Any:
        return api.send(NOVA, "GET", "/servers/detail", query=query, version=WITH_LOCK_REASON)

    rows = list_all_pages(get_page, "servers", {"all_tenants": "1", "locked": "true"})
    return {row["id"] for row in rows if is_locked(row) and REPLACED_BY not in row["metadata"]}


def list_ports(api: SiteApi, server: str) -> list[Any]:
    return list_collection(api, NEUTRON, "/ports", "ports", {"device_id": server})


def find_port(api: SiteApi, port: SourcePort) -> Any:
    """Return the port with the described one's MAC address, or None. A failback can change a port's ID."""
    query = {"network_id": port.network, "mac_address": port.mac}
    return next(iter(list_collection(api, NEUTRON, "/ports", "ports", query)), None)


def list_unfenced(api: SiteApi, server: str, project: str, described: ServerDescription) -> list[str]:
    """Return those of a protected server and its successors that run, or can be started or reached. It only reads."""
    named = {server, described.id}  # the project's members can write the metadata that leads from one to the next
    with suppress(AnswerNo):
        named.add(find_server(api, server, project)["id"])
    # An interrupted failback may have started a successor to which nothing points yet.
    holders = {found["device_id"] for port in described.ports if (found := find_port(api, port))} - {""}
    rows = (read_server(api, one) for one in sorted(named | holders))
    return [
        row["id"]
        for row in rows
        if row and row["tenant_id"] == project and (row["id"] in named or COPY_OF in row["metadata"])
        if not is_locked(row)
        or row["status"] not in OFF
        or row["OS-EXT-STS:task_state"] not in _WHILE_OFF
        or any(port["admin_state_up"] for port in list_ports(api, row["id"]))
    ]


def fence_server(api: SiteApi, server: str) -> None:
    """Disconnect, lock and stop a server. Raises OutsideFailed unless Nova confirms that it is off.

    The ports go first, because a guest that shuts down still writes to the databases that it uses.
    """
    _set_ports(api, server, is_up=False)
    stop_server(api, server)


def stop_server(api: SiteApi, server: str) -> None:
    """Lock a server against its project's members, and shut it down cleanly. Raises OutsideFailed unless it is off."""
    act = partial(api.send, NOVA, "POST", f"/servers/{server}/action", version=WITH_LOCK_REASON)
    act({"lock": {"locked_reason": LOCK_REASON}})
    for _ in poll(STOP_TIMEOUT_S, POLL_S):
        if (state := read_state(api, server)) in OFF:
            return
        if state in _TOWARDS_OFF:
            with suppress(OutsideFailed):  # another command may have been faster; the state decides
                act({_TOWARDS_OFF[state]: None})
    raise OutsideFailed(
        Text(
            f"Nova does not confirm that the server is off; it is {state}", f"Nova 未确认服务器已关机；其状态为 {state}"
        ),
        code="server-not-fenced",
        where=f"{api.site}: {server}",
        fix=Text(
            "if its hypervisor is down, have a witness confirm that with `govcloud vouch`, and add --vouched FILE",
            "若其宿主机已宕机，请由见证人用 `govcloud vouch` 确认，并加上 --vouched 文件",
        ),
    )


def release_server(api: SiteApi, server: str) -> None:
    """Connect, start and unlock a server that govcloud has locked. The lock goes last, so that this can be repeated."""
    row, path = read_server(api, server), f"/servers/{server}/action"
    if row and is_locked(row):
        _set_ports(api, server, is_up=True)
        if read_state(api, server) == "SHUTOFF":
            api.send(NOVA, "POST", path, {"os-start": None})
        await_state(api, f"server {server}", lambda: read_state(api, server), ("ACTIVE",), TIMEOUT_S)
        api.send(NOVA, "POST", path, {"unlock": None})


def _set_ports(api: SiteApi, server: str, *, is_up: bool) -> None:
    for port in list_ports(api, server):
        if port["admin_state_up"] != is_up:
            api.send(NEUTRON, "PUT", f"/ports/{port['id']}", {"port": {"admin_state_up": is_up}})
