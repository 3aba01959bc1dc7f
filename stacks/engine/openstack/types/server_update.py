"""Nova: changing a server in place."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from urllib.parse import quote

from govcloud.text import Text
from stacks.engine.openstack.api import OpenStackApi
from stacks.engine.openstack.readback import Differences, not_applied_error
from stacks.engine.openstack.specs import ApiObject, ObjectUpdate
from stacks.engine.openstack.types.failure_reasons import read_action_failure
from stacks.engine.openstack.types.server_request import resolve_flavor_id, resolve_image_id
from stacks.engine.openstack.types.server_state import (
    SERVER_MICROVERSION,
    get_server,
    send_server_action,
    set_power,
    wait_for_status,
)
from stacks.engine.provider import ApiRejected

_RUNNING = ("ACTIVE", "SHUTOFF")
_FIXES = {
    "resize": Text(
        "a resize needs another hypervisor with free capacity and no server of the same anti-affinity group, or Nova's"
        " `allow_resize_to_same_host`; a root disk cannot shrink. See `openstack server event list`",
        "调整规格需要另一台有余量、且没有同一反亲和组服务器的计算节点，或启用 Nova 的 `allow_resize_to_same_host`；"
        "系统盘不能缩小。参见 `openstack server event list`",
    ),
    "rebuild": Text(
        "check that the image suits the server's hypervisor and flavor. See `openstack server event list`",
        "请确认镜像适用于该服务器的计算节点和规格。参见 `openstack server event list`",
    ),
}


def update_server(api: OpenStackApi, change: ObjectUpdate) -> ApiObject:
    """Apply each changed property to an existing Nova server, in a fixed order, and return the updated server."""
    for names, step in _STEPS.items():
        if change.changed & set(names):
            step(api, change)
    return _require_server(api, change.id)


def _require_server(api: OpenStackApi, id_: str) -> ApiObject:
    server = get_server(api, id_)
    if server is None:
        raise ApiRejected(404, f"site {api.site}: server {id_} is gone")
    return server


def _rename(api: OpenStackApi, change: ObjectUpdate) -> None:
    body = {"server": {"name": change.new["name"]}}
    api.send("PUT", "compute", f"/servers/{change.id}", body, version=SERVER_MICROVERSION)


def _update_power_state(api: OpenStackApi, change: ObjectUpdate) -> None:
    set_power(api, _require_server(api, change.id), change.new["powerState"])


def _update_metadata(api: OpenStackApi, change: ObjectUpdate) -> None:
    """Update the metadata: delete keys removed from the program, and keep keys set by others."""
    wanted, path = change.new.get("metadata") or {}, f"/servers/{change.id}/metadata"
    for key in (change.old.get("metadata") or {}).keys() - wanted.keys():
        api.delete("compute", f"{path}/{quote(key, safe='')}")
    if wanted:
        api.send("POST", "compute", path, {"metadata": wanted})


def _update_security_groups(api: OpenStackApi, change: ObjectUpdate) -> None:
    there = {group["name"] for group in _require_server(api, change.id).get("security_groups") or []}
    wanted = set(change.new.get("securityGroups") or [])
    for name in sorted(wanted - there):
        send_server_action(api, change.id, {"addSecurityGroup": {"name": name}})
    for name in sorted(there - wanted):
        send_server_action(api, change.id, {"removeSecurityGroup": {"name": name}})


def _update_password(api: OpenStackApi, change: ObjectUpdate) -> None:
    if change.new.get("adminPass"):
        send_server_action(api, change.id, {"changePassword": {"adminPass": change.new["adminPass"]}})


def _resize(api: OpenStackApi, change: ObjectUpdate) -> None:
    """Resize a server to its new flavor and confirm the resize, including one that an interrupted run left pending."""
    # An interrupted run may have left a resize in progress.
    server = wait_for_status(api, change.id, ("VERIFY_RESIZE", *_RUNNING), "resize")
    wanted = resolve_flavor_id(api, change.new)
    if server["flavor"]["id"] != wanted:
        send_server_action(api, change.id, {"resize": {"flavorRef": wanted}})
        server = wait_for_status(api, change.id, ("VERIFY_RESIZE", *_RUNNING), "resize")
    if server["status"] == "VERIFY_RESIZE":
        send_server_action(api, change.id, {"confirmResize": None})
        server = wait_for_status(api, change.id, _RUNNING, "resize")
    if server["flavor"]["id"] != wanted:
        raise _reverted_error(api, server, "resize", {"flavor": (wanted, server["flavor"]["id"])})


def _reverted_error(api: OpenStackApi, server: ApiObject, action: str, differences: Differences) -> ApiRejected:
    """Return the error for a resize or rebuild that Nova accepted but did not complete.

    A server that is still running has no fault message, so the reason is then read from its action log.
    """
    reason = (server.get("fault") or {}).get("message") or read_action_failure(api, server["id"], action)
    return not_applied_error(api.site, server["name"], differences, reason, _FIXES[action])


def _rebuild(api: OpenStackApi, change: ObjectUpdate) -> None:
    wanted = resolve_image_id(api, change.new)
    server = wait_for_status(api, change.id, _RUNNING, "rebuild")
    if (server.get("image") or {}).get("id") != wanted:
        send_server_action(api, change.id, {"rebuild": {"imageRef": wanted}})
        server = wait_for_status(api, change.id, _RUNNING, "rebuild")
    if (actual := (server.get("image") or {}).get("id")) and actual != wanted:
        raise _reverted_error(api, server, "rebuild", {"image": (wanted, actual)})


def _update_tags(api: OpenStackApi, change: ObjectUpdate) -> None:
    api.send(
        "PUT",
        "compute",
        f"/servers/{change.id}/tags",
        {"tags": change.new.get("tags") or []},
        version=SERVER_MICROVERSION,
    )


_STEPS: Mapping[tuple[str, ...], Callable[[OpenStackApi, ObjectUpdate], None]] = {
    ("name",): _rename,
    ("metadata",): _update_metadata,
    ("securityGroups",): _update_security_groups,
    ("adminPass",): _update_password,
    ("flavorId", "flavorName"): _resize,
    ("imageId", "imageName"): _rebuild,
    ("tags",): _update_tags,
    ("powerState",): _update_power_state,
}
