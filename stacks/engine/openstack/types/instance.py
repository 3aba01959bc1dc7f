"""The Nova server (instance) resource type: its properties, its API calls, and changing it in place."""

import hashlib
from collections.abc import Callable, Mapping
from typing import Any
from urllib.parse import quote

from govcloud.text import Text
from stacks.engine.openstack.api import OpenStackApi
from stacks.engine.openstack.canonical import is_subset_of, normalize_case, normalize_set, normalize_value
from stacks.engine.openstack.readback import Differences, find_differences, not_applied_error
from stacks.engine.openstack.specs import (
    ApiObject,
    Inputs,
    ObjectUpdate,
    Outputs,
    PropertySpec,
    ResourceTypeSpec,
    TypeHooks,
    make_managed_keys_reader,
)
from stacks.engine.openstack.types.failure_reasons import explain_scheduling_failure, read_action_failure
from stacks.engine.openstack.types.nics import access_addresses, read_nics
from stacks.engine.openstack.types.properties import NAME, REGION, read_managed_tags
from stacks.engine.openstack.types.server_request import create_server, resolve_flavor_id, resolve_image_id
from stacks.engine.openstack.types.server_state import (
    SERVER_MICROVERSION,
    STABLE_STATUSES,
    force_delete,
    get_fault_message,
    get_server,
    send_server_action,
    set_power,
    wait_for_status,
    wait_until_deleted,
    wait_until_stable,
)
from stacks.engine.openstack.types.storage import finish_volume_deletion
from stacks.engine.provider import ApiRejected

_BOOTS_FROM_VOLUME = "Attempt to boot from volume - no image supplied"
_TIMEOUT_MINUTES = {"create": 30, "update": 30, "delete": 30}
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


def _wait_until_built(api: OpenStackApi, raw: ApiObject, inputs: Inputs) -> ApiObject:
    try:
        server = wait_for_status(api, raw["id"], ("ACTIVE",), "creation")
    except ApiRejected as refused:
        refused.meaning = explain_scheduling_failure(api, inputs, str(refused)) or refused.meaning
        raise
    if differences := find_differences({"flavor": inputs.get("flavorId") or None}, {"flavor": server["flavor"]["id"]}):
        fix = Text("ask the site's team which flavors it allows", "请向该中心的运维团队确认允许使用的规格")
        raise not_applied_error(api.site, server["name"], differences, "", fix)
    return _add_nics(api, set_power(api, server, inputs.get("powerState") or "active"), inputs, made=True)


def _add_nics(api: OpenStackApi, server: ApiObject, inputs: Inputs, *, made: bool = False) -> ApiObject:
    """Return the server with its NIC details added, which Nova's server object lacks."""
    return {**server, "cards": read_nics(api, server, inputs, just_created=made)}


def _read(api: OpenStackApi, id_: str, inputs: Inputs) -> ApiObject | None:
    server = get_server(api, id_)
    return None if server is None else _add_nics(api, server, inputs)


def _find(api: OpenStackApi, inputs: Inputs) -> list[ApiObject]:
    # Nova treats the name as a regular expression, so the result must be filtered again.
    servers = api.get("compute", "/servers/detail", {"name": inputs["name"]}, version=SERVER_MICROVERSION)["servers"]
    mine = api.project_id
    return [raw for raw in servers if raw["name"] == inputs["name"] and raw["tenant_id"] == mine]


def _delete(api: OpenStackApi, id_: str, inputs: Inputs) -> None:
    if inputs.get("stopBeforeDestroy") and (server := get_server(api, id_)) and server["status"] == "ACTIVE":
        set_power(api, server, "shutoff")
    volumes = _list_own_volumes(api, id_) if inputs.get("blockDevices") else []
    if inputs.get("forceDelete"):
        force_delete(api, id_)
    elif not api.delete("compute", f"/servers/{id_}"):
        return
    wait_until_deleted(api, id_)
    # Nova only logs a volume that it fails to delete, and nobody would find it once its project is gone.
    for volume in volumes:
        finish_volume_deletion(api, volume)


def _list_own_volumes(api: OpenStackApi, id_: str) -> list[str]:
    """Return the ids of the volumes that are to be deleted with a server."""
    attached = (get_server(api, id_) or {}).get("os-extended-volumes:volumes_attached") or ()
    return [volume["id"] for volume in attached if volume.get("delete_on_termination")]


def _update(api: OpenStackApi, change: ObjectUpdate) -> ApiObject:
    return _add_nics(api, update_server(api, change), change.new)


def _wait_until_stable(api: OpenStackApi, raw: ApiObject, inputs: Inputs) -> ApiObject:
    return _add_nics(api, wait_until_stable(api, raw["id"]), inputs)


def _group_names(raw: ApiObject, _inputs: Inputs) -> list[str]:
    """Return the distinct security group names. Nova repeats them for each port."""
    return sorted({group["name"] for group in raw.get("security_groups") or []})


def _read_user_data_hash(_raw: ApiObject, inputs: Inputs) -> str:
    """Return the hash of a server's user data, which the upstream pulumi-openstack provider stores in the state."""
    return _hash(inputs.get("userData") or "")


def _hash(data: str) -> str:
    return hashlib.sha1(data.encode(), usedforsecurity=False).hexdigest() if data else ""


def _is_hash_of(wanted: Any, shown: Any) -> bool:
    return shown in {wanted, _hash(wanted)}


def _read_image_id(raw: ApiObject, _inputs: Inputs) -> str:
    return str((raw.get("image") or {}).get("id") or _BOOTS_FROM_VOLUME)


def _read_power_state(raw: ApiObject, _inputs: Inputs) -> str:
    """Return the stable power state. Transient states, such as a reboot, count as active."""
    return str(raw["status"]).lower() if raw["status"] in STABLE_STATUSES else "active"


def _normalize_zone(value: Any) -> Any:
    """Return only the availability zone of a `zone:host` value, because Nova does not report the requested host."""
    return normalize_value(value.split(":")[0] if isinstance(value, str) else value)


def _outputs(raw: ApiObject, _inputs: Inputs) -> Outputs:
    return {
        **access_addresses(raw, raw["cards"]),
        "allMetadata": raw["metadata"],
        "allTags": raw.get("tags") or [],
        "created": raw["created"],
        "updated": raw["updated"],
        "hypervisorHostname": raw.get("OS-EXT-SRV-ATTR:hypervisor_hostname") or "",
    }


def _force_new_property(name: str, type_: type = str) -> PropertySpec:
    return PropertySpec(name, type_, api="", force_new=True, echo=True)


INSTANCE = ResourceTypeSpec(
    "openstack:compute/instance:Instance",
    "compute",
    "/servers",
    "server",
    (
        REGION,
        NAME,
        PropertySpec("imageId", computed=True, read=_read_image_id),
        PropertySpec("imageName", computed=True, echo=True),
        PropertySpec("flavorId", computed=True, read=lambda raw, _: raw["flavor"]["id"]),
        PropertySpec("flavorName", computed=True, echo=True),
        PropertySpec("userData", api="", force_new=True, agrees=_is_hash_of, read=_read_user_data_hash),
        PropertySpec("securityGroups", list, computed=True, normalize=normalize_set, read=_group_names),
        _force_new_property("availabilityZoneHints"),
        PropertySpec(
            "availabilityZone",
            api="OS-EXT-AZ:availability_zone",
            force_new=True,
            computed=True,
            normalize=_normalize_zone,
        ),
        _force_new_property("networkMode"),
        PropertySpec(
            "networks",
            list,
            api="",
            force_new=True,
            computed=True,
            agrees=is_subset_of,
            read=lambda raw, _: raw["cards"],
        ),
        PropertySpec("metadata", dict, read=make_managed_keys_reader("metadata")),
        _force_new_property("configDrive", bool),
        PropertySpec("adminPass", api="", echo=True),
        PropertySpec("keyPair", api="key_name", force_new=True),
        _force_new_property("blockDevices", list),
        PropertySpec("schedulerHints", list, api="", force_new=True, echo=True, normalize=normalize_set),
        PropertySpec("stopBeforeDestroy", bool, api="", echo=True),
        PropertySpec("forceDelete", bool, api="", echo=True),
        PropertySpec("powerState", default="active", normalize=normalize_case, read=_read_power_state),
        PropertySpec("tags", list, normalize=normalize_set, read=read_managed_tags),
    ),
    creation_time=lambda raw, _: str(raw["created"]),
    timeout_minutes=_TIMEOUT_MINUTES,
    secret=frozenset({"adminPass"}),
    exclusive=(("availabilityZone", "availabilityZoneHints"), ("networks", "networkMode")),
    hooks=TypeHooks(
        create=create_server,
        finish=_wait_until_built,
        read=_read,
        update=_update,
        delete=_delete,
        find=_find,
        outputs=_outputs,
        settle=_wait_until_stable,
        unusable_reason=lambda raw, _: get_fault_message(raw) if raw["status"] == "ERROR" else "",
    ),
)
KINDS = (INSTANCE,)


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
