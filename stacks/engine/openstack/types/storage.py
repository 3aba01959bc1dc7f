"""Cinder: volumes and quotas."""

from collections.abc import Collection
from urllib.parse import quote

from govcloud.text import Text
from stacks.engine.openstack.api import OpenStackApi
from stacks.engine.openstack.canonical import normalize_set
from stacks.engine.openstack.readback import find_differences, not_applied_error
from stacks.engine.openstack.specs import (
    ApiObject,
    Inputs,
    ObjectUpdate,
    Outputs,
    PropertySpec,
    ResourceTypeSpec,
    TypeHooks,
    created_at,
    make_managed_keys_reader,
)
from stacks.engine.openstack.types.failure_reasons import list_volume_messages, read_volume_failure
from stacks.engine.openstack.types.properties import DESCRIPTION, NAME, REGION
from stacks.engine.openstack.types.quota import make_quota_spec
from stacks.engine.provider import ApiRejected

SERVICE = "block-storage"
_EXTEND_IN_USE = "3.42"
_SETTLED = frozenset({"available", "in-use"})
_VOLUME_FIX = Text(
    "check the free space, volume types and zones of Cinder's backends (`openstack volume backend pool list --long`),"
    " then deploy again",
    "请检查 Cinder 各后端的剩余空间、卷类型和可用区（`openstack volume backend pool list --long`），然后重新部署",
)
_HINTS = {
    "differentHosts": "different_host",
    "sameHosts": "same_host",
    "localToInstance": "local_to_instance",
    "query": "query",
}
_QUOTAS = ("backupGigabytes", "backups", "gigabytes", "groups", "perVolumeGigabytes", "snapshots", "volumes")


def wait_for_volume_status(
    api: OpenStackApi, id_: str, wanted: frozenset[str], earlier_messages: Collection[str] = ()
) -> ApiObject:
    """Wait until the volume has a `wanted` status and return it. Raises ApiRejected if it fails or disappears.

    The error includes Cinder's newest message about the volume, ignoring messages whose ids are in `earlier_messages`.
    """

    def probe() -> ApiObject | None:
        volume = dict(api.get(SERVICE, f"/volumes/{id_}")["volume"])
        if volume["status"].startswith("error"):
            reason = read_volume_failure(api, id_, earlier_messages) or "no reason given"
            raise ApiRejected(
                500, f"site {api.site}: volume {volume['name']} ({id_}) went to status {volume['status']}: {reason}"
            )
        return volume if volume["status"] in wanted else None

    return api.poll(probe, f"volume {id_}")


def _wait_until_available(api: OpenStackApi, raw: ApiObject, inputs: Inputs) -> ApiObject:
    volume = wait_for_volume_status(api, raw["id"], frozenset({"available"}))
    _require_applied(api, volume, inputs)
    return volume


def _require_applied(api: OpenStackApi, volume: ApiObject, wanted: Inputs, earlier: Collection[str] = ()) -> None:
    """Raise ApiRejected with Cinder's reason if the volume lacks the `wanted` size, type or availability zone."""
    differences = dict(find_differences({"availability_zone": wanted.get("availabilityZone") or None}, volume))
    # A larger volume is accepted, because some backends round sizes up.
    if int(volume["size"]) < wanted.get("size", 0):
        differences["size"] = (f"{wanted['size']} GB", f"{volume['size']} GB")
    if wanted.get("volumeType") and not _has_type(api, volume, wanted["volumeType"]):
        differences["volume_type"] = (wanted["volumeType"], volume["volume_type"])
    if differences:
        reason = read_volume_failure(api, volume["id"], earlier)
        raise not_applied_error(api.site, volume["name"] or volume["id"], differences, reason, _VOLUME_FIX)


def _has_type(api: OpenStackApi, volume: ApiObject, wanted: str) -> bool:
    """Return whether a volume has the volume type `wanted`, given as an id or a case-insensitive name."""
    shown = str(volume["volume_type"])
    if shown.lower() == wanted.lower():
        return True
    found = api.get_or_none(SERVICE, f"/types/{quote(wanted, safe='')}")
    return bool(found and shown in {found["volume_type"]["name"], found["volume_type"]["id"]})


def _change_volume(api: OpenStackApi, id_: str, action: ApiObject, wanted: Inputs, version: str = "") -> None:
    """Run a volume action, such as extend or retype, and verify that it took effect.

    If no backend can perform the action, Cinder only restores the volume's former status.
    """
    earlier = list_volume_messages(api, id_)
    api.send("POST", SERVICE, f"/volumes/{id_}/action", action, version=version)
    _require_applied(api, wait_for_volume_status(api, id_, _SETTLED, earlier), wanted, earlier)


def _read_when_idle(api: OpenStackApi, id_: str) -> ApiObject:
    """Return a volume, first waiting for any extend or retype that an interrupted run left in progress."""
    volume = dict(api.get(SERVICE, f"/volumes/{id_}")["volume"])
    return wait_for_volume_status(api, id_, _SETTLED) if volume["status"] in {"extending", "retyping"} else volume


def _create_volume(api: OpenStackApi, inputs: Inputs) -> ApiObject:
    # Scheduler hints are a sibling of `volume` in the request body.
    rows = (row for row in VOLUME.properties if row.key and inputs.get(row.name) is not None)
    body: ApiObject = {"volume": {row.key: row.encode(inputs[row.name]) for row in rows}}
    hints = (inputs.get("schedulerHints") or [{}])[0]
    if hints:
        body["OS-SCH-HNT:scheduler_hints"] = {api: hints[name] for name, api in _HINTS.items() if hints.get(name)}
    return dict(api.send("POST", SERVICE, "/volumes", body)["volume"])


def _update_volume(api: OpenStackApi, change: ObjectUpdate) -> ApiObject:
    path = f"/volumes/{change.id}"
    body = {key: value for key, value in change.body.items() if key in {"name", "description", "metadata"}}
    if "size" in change.changed:
        _extend(api, change)
    if "volumeType" in change.changed:
        _retype(api, change)
    if body:
        api.send("PUT", SERVICE, path, {"volume": body})
    return dict(api.get(SERVICE, path)["volume"])


def _extend(api: OpenStackApi, change: ObjectUpdate) -> None:
    """Extend the volume, unless an interrupted run has already done so."""
    now, wanted = _read_when_idle(api, change.id), change.new["size"]
    if now["size"] > wanted:
        raise ApiRejected(
            409, f"site {api.site}: volume {change.id} has {now['size']} GB and cannot shrink to {wanted}"
        )
    if now["size"] == wanted:
        return
    if now["status"] == "in-use" and not change.new.get("enableOnlineResize", True):
        raise ApiRejected(409, f"site {api.site}: volume {change.id} is attached and enableOnlineResize is off")
    _change_volume(api, change.id, {"os-extend": {"new_size": wanted}}, {"size": wanted}, _EXTEND_IN_USE)


def _retype(api: OpenStackApi, change: ObjectUpdate) -> None:
    """Change the volume type, unless it is already set: the API rejects a retype to the same type."""
    if _has_type(api, _read_when_idle(api, change.id), change.new["volumeType"]):
        return
    policy = change.new.get("volumeRetypePolicy", "never")
    body = {"os-retype": {"new_type": change.new["volumeType"], "migration_policy": policy}}
    _change_volume(api, change.id, body, {"volumeType": change.new["volumeType"]})


def _wait_until_stable(api: OpenStackApi, raw: ApiObject, _inputs: Inputs) -> ApiObject:
    """Wait until the volume of an interrupted create is ready or has failed, and return it."""

    def probe() -> ApiObject | None:
        volume = dict(api.get(SERVICE, f"/volumes/{raw['id']}")["volume"])
        return None if volume["status"] in {"creating", "downloading"} else volume

    return api.poll(probe, f"volume {raw['id']}")


def _wait_until_deleted(api: OpenStackApi, id_: str) -> None:
    def probe() -> bool | None:
        answer = api.get_or_none(SERVICE, f"/volumes/{id_}")
        if answer and answer["volume"]["status"].startswith("error"):
            status = answer["volume"]["status"]
            raise ApiRejected(500, f"site {api.site}: volume {id_} could not be deleted: {status}")
        return True if answer is None else None

    api.poll(probe, f"deletion of volume {id_}")


def finish_volume_deletion(api: OpenStackApi, id_: str) -> None:
    """Wait until a volume that Nova should have deleted with its server is gone, deleting it if Nova did not."""

    def probe() -> str | None:
        answer = api.get_or_none(SERVICE, f"/volumes/{id_}")
        status = str(answer["volume"]["status"]) if answer else "deleting"
        return status if status in {"available", "deleting"} or status.startswith("error") else None

    if api.poll(probe, f"release of volume {id_}") != "deleting":
        api.delete(SERVICE, f"/volumes/{id_}")
    _wait_until_deleted(api, id_)


def _find_volumes_by_name(api: OpenStackApi, inputs: Inputs) -> list[ApiObject]:
    volumes = api.get(SERVICE, "/volumes/detail", {"name": inputs["name"]})["volumes"]
    return [raw for raw in volumes if raw["name"] == inputs["name"] and raw["status"] != "deleting"]


def _find_volumes(api: OpenStackApi, inputs: Inputs) -> list[ApiObject]:
    return [raw for raw in _find_volumes_by_name(api, inputs) if raw["size"] == inputs["size"]]


def _attachments(raw: ApiObject, _inputs: Inputs) -> Outputs:
    names = {"id": "id", "instanceId": "server_id", "device": "device"}
    return {"attachments": [{name: item.get(key) or "" for name, key in names.items()} for item in raw["attachments"]]}


def _source_property(name: str) -> PropertySpec:
    return PropertySpec(name, api="imageRef" if name == "imageId" else None, force_new=True, echo=True)


VOLUME = ResourceTypeSpec(
    "openstack:blockstorage/volume:Volume",
    SERVICE,
    "/volumes",
    "volume",
    (
        REGION,
        NAME,
        DESCRIPTION,
        PropertySpec("size", int),
        PropertySpec("enableOnlineResize", bool, api="", echo=True),
        PropertySpec("availabilityZone", force_new=True, computed=True),
        PropertySpec("metadata", dict, computed=True, read=make_managed_keys_reader("metadata")),
        *map(_source_property, ("snapshotId", "sourceVolId", "imageId")),
        PropertySpec("volumeType", computed=True),
        PropertySpec("volumeRetypePolicy", api="", echo=True, default="never"),
        PropertySpec("schedulerHints", list, api="", force_new=True, echo=True, normalize=normalize_set),
    ),
    creation_time=created_at,
    natural_key=("name", "size"),
    timeout_minutes={"create": 10, "delete": 10},
    exclusive=(("snapshotId", "sourceVolId"), ("snapshotId", "imageId"), ("sourceVolId", "imageId")),
    hooks=TypeHooks(
        create=_create_volume,
        finish=_wait_until_available,
        update=_update_volume,
        wait_deleted=_wait_until_deleted,
        find=_find_volumes,
        existing=_find_volumes_by_name,
        outputs=_attachments,
        settle=_wait_until_stable,
        unusable_reason=lambda raw, _: raw["status"] if raw["status"].startswith("error") else "",
    ),
)
KINDS = (
    VOLUME,
    make_quota_spec(
        "openstack:blockstorage/quoteSetV3:QuoteSetV3",
        SERVICE,
        "/os-quota-sets",
        "quota_set",
        _QUOTAS,
        required=False,
    ),
)
