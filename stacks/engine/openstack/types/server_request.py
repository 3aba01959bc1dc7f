"""Nova: builds the request that creates a server."""

import base64
from contextlib import suppress

from govcloud.errors import OutsideFailed
from govcloud.text import Text
from stacks.engine.openstack.api import OpenStackApi
from stacks.engine.openstack.specs import ApiObject, Inputs
from stacks.engine.openstack.types.nics import build_requested_nics
from stacks.engine.openstack.types.server_state import SERVER_MICROVERSION, SOFT_DELETED, get_server_record
from stacks.engine.provider import ApiRejected, ResponseLost

_CREATE_TAGS_VERSION = "2.52"
_NETWORK_MODE_VERSION = "2.37"
_VOLUME_TYPE_VERSION = "2.67"
_HINTS = {
    "group": "group",
    "differentHosts": "different_host",
    "sameHosts": "same_host",
    "queries": "query",
    "targetCell": "target_cell",
    "differentCells": "different_cell",
    "buildNearHostIp": "build_near_host_ip",
}
_DEVICE = {
    "sourceType": "source_type",
    "uuid": "uuid",
    "volumeSize": "volume_size",
    "destinationType": "destination_type",
    "bootIndex": "boot_index",
    "deleteOnTermination": "delete_on_termination",
    "guestFormat": "guest_format",
    "volumeType": "volume_type",
    "deviceType": "device_type",
    "diskBus": "disk_bus",
}


def resolve_flavor_id(api: OpenStackApi, inputs: Inputs) -> str:
    if inputs.get("flavorId"):
        return str(inputs["flavorId"])
    flavors = api.list_all("compute", "/flavors", "flavors", {"is_public": "None"})
    name = inputs.get("flavorName")
    return _expect_one([flavor["id"] for flavor in flavors if flavor["name"] == name], api, f"flavors are named {name}")


def resolve_image_id(api: OpenStackApi, inputs: Inputs) -> str:
    """Return the image's id, "" for a server that boots from a volume."""
    name = inputs.get("imageName")
    if inputs.get("imageId") or not name:
        return str(inputs.get("imageId") or "")
    images = api.get("image", "/images", {"name": name})["images"]
    return _expect_one([image["id"] for image in images], api, f"images are named {name}")


def _expect_one(found: list[str], api: OpenStackApi, what: str) -> str:
    if len(found) != 1:
        raise ApiRejected(404, f"site {api.site}: {len(found)} {what}; expected exactly one")
    return found[0]


def create_server(api: OpenStackApi, inputs: Inputs) -> ApiObject:
    server: ApiObject = {
        "name": inputs["name"],
        "flavorRef": resolve_flavor_id(api, inputs),
        "imageRef": resolve_image_id(api, inputs),
        "networks": inputs.get("networkMode") or build_requested_nics(api, inputs) or _default_networks(inputs),
        "security_groups": [{"name": name} for name in inputs.get("securityGroups") or []],
        "metadata": inputs.get("metadata"),
        "config_drive": inputs.get("configDrive"),
        "adminPass": inputs.get("adminPass"),
        "key_name": inputs.get("keyPair"),
        "availability_zone": inputs.get("availabilityZone") or inputs.get("availabilityZoneHints"),
        "user_data": _encode_user_data(inputs.get("userData")),
        "block_device_mapping_v2": _build_block_devices(inputs),
        "tags": inputs.get("tags"),
    }
    body: ApiObject = {"server": {key: value for key, value in server.items() if value}}
    hints = (inputs.get("schedulerHints") or [{}])[0]
    sent = {key: hints[name] for name, key in _HINTS.items() if hints.get(name)}
    if sent:
        body["os:scheduler_hints"] = sent
    try:
        return dict(api.send("POST", "compute", "/servers", body, version=_choose_microversion(inputs))["server"])
    except ApiRejected as refused:
        if refused.status == 409:
            refused.meaning = _explain_port_in_use(api, inputs) or refused.meaning
        raise


def _explain_port_in_use(api: OpenStackApi, inputs: Inputs) -> OutsideFailed | None:
    """Return an error if a port that the new server needs is still attached to a soft-deleted server, else None.

    The soft-deleted server is not removed, because an operator may still want to restore it.
    """
    with suppress(ApiRejected, ResponseLost):
        for port_id in filter(None, (network.get("port") for network in inputs.get("networks") or ())):
            holder = api.get("network", f"/ports/{port_id}")["port"]["device_id"]
            if holder and (get_server_record(api, holder) or {}).get("status") == SOFT_DELETED:
                return OutsideFailed(
                    Text(
                        f"the port of {inputs['name']} is still held by the soft-deleted server {holder}",
                        f"{inputs['name']} 的端口仍被已软删除的服务器 {holder} 占用",
                    ),
                    code="server-soft-deleted",
                    where=api.site,
                    fix=Text(
                        f"run `openstack server delete --force {holder}` and deploy again; to keep its disk instead,"
                        f" run `openstack server restore {holder}` and `govcloud state recover`",
                        f"请执行 `openstack server delete --force {holder}` 后重新部署；如需保留其磁盘，"
                        f"请执行 `openstack server restore {holder}` 和 `govcloud state recover`",
                    ),
                )
    return None


def _default_networks(inputs: Inputs) -> str:
    """Return the default `networks` value. From microversion 2.37, Nova requires an explicit "auto"."""
    return "" if _choose_microversion(inputs) == SERVER_MICROVERSION else "auto"


def _choose_microversion(inputs: Inputs) -> str:
    """Return the lowest Nova API microversion that supports all inputs of the server."""
    if any(device.get("volumeType") for device in inputs.get("blockDevices") or []):
        return _VOLUME_TYPE_VERSION
    if inputs.get("tags"):
        return _CREATE_TAGS_VERSION
    return _NETWORK_MODE_VERSION if inputs.get("networkMode") else SERVER_MICROVERSION


def _encode_user_data(user_data: str | None) -> str | None:
    """Return the user data in base64, unless the program has already encoded it."""
    if not user_data:
        return None
    try:
        base64.b64decode(user_data, validate=True)
    except ValueError:
        return base64.b64encode(user_data.encode()).decode()
    return user_data


def _build_block_devices(inputs: Inputs) -> list[ApiObject]:
    return [
        {
            "boot_index": 0,
            "delete_on_termination": False,
            **{key: device[name] for name, key in _DEVICE.items() if device.get(name) not in {None, ""}},
        }
        for device in inputs.get("blockDevices") or []
    ]
