"""Glance: images uploaded from a local file."""

import hashlib
from contextlib import suppress
from pathlib import Path
from typing import Any

from stacks.engine.openstack.api import OpenStackApi
from stacks.engine.openstack.canonical import normalize_set
from stacks.engine.openstack.specs import (
    ApiObject,
    Inputs,
    ObjectUpdate,
    Outputs,
    PropertySpec,
    ResourceTypeSpec,
    TypeHooks,
    created_at,
)
from stacks.engine.openstack.types.properties import NAME, REGION
from stacks.engine.provider import ApiRejected

_PATCH = "application/openstack-images-v2.1-json-patch"
_CACHE = str(Path.home() / ".terraform" / "image_cache")
_BUILTIN_KEYS = frozenset(
    {
        *("checksum", "container_format", "created_at", "direct_url", "disk_format", "file", "id", "locations"),
        *("min_disk", "min_ram", "name", "os_hidden", "owner", "protected", "schema", "self", "size", "status"),
        *("tags", "updated_at", "virtual_size", "visibility"),
    }
)
_RETIRED_TAG = "govcloud-retired"
_READ_ONLY = ("os_", "stores", "direct_url")


def _properties(raw: ApiObject) -> dict[str, str]:
    return {key: value for key, value in raw.items() if key not in _BUILTIN_KEYS and isinstance(value, str)}


def _read_managed_properties(raw: ApiObject, inputs: Inputs) -> Any:
    """Return only the image properties that the Pulumi program sets, because Glance adds its own."""
    there, wanted = _properties(raw), inputs.get("properties")
    return there if wanted is None else {key: there[key] for key in wanted if key in there}


def _create(api: OpenStackApi, inputs: Inputs) -> ApiObject:
    rows = (row for row in IMAGE.properties if row.key and inputs.get(row.name) is not None)
    body = {row.key: row.encode(inputs[row.name]) for row in rows} | (inputs.get("properties") or {})
    return dict(api.send("POST", "image", "/images", body))


def _upload(api: OpenStackApi, raw: ApiObject, inputs: Inputs) -> ApiObject:
    """Upload the file, wait until the image is active and verify its checksum."""
    path, source = f"/images/{raw['id']}", str(inputs["localFilePath"])
    api.send("PUT", "image", f"{path}/file", upload=source, content_type="application/octet-stream")

    def probe() -> ApiObject | None:
        image = dict(api.get("image", path))
        if image["status"] in {"killed", "deleted"}:
            raise ApiRejected(500, f"site {api.site}: image {image['name']} went to status {image['status']}")
        return image if image["status"] == "active" else None

    image = api.poll(probe, f"upload of image {raw['name']}")
    if inputs.get("verifyChecksum", True) and image["checksum"] != _md5(source):
        raise ApiRejected(422, f"site {api.site}: the checksum of uploaded image {raw['name']} differs from {source}")
    return image


def _md5(path: str) -> str:
    with Path(path).open("rb") as source:
        return hashlib.file_digest(source, lambda: hashlib.md5(usedforsecurity=False)).hexdigest()


def _read(api: OpenStackApi, id_: str, _inputs: Inputs) -> ApiObject | None:
    answer = api.get_or_none("image", f"/images/{id_}")
    return None if answer is None else dict(answer)


def _update(api: OpenStackApi, change: ObjectUpdate) -> ApiObject:
    patch = [{"op": "replace", "path": f"/{key}", "value": value} for key, value in change.body.items()]
    if "properties" in change.changed:
        patch += _property_patch(_properties(api.get("image", f"/images/{change.id}")), change)
    if not patch:
        return dict(api.get("image", f"/images/{change.id}"))
    return dict(api.send("PATCH", "image", f"/images/{change.id}", patch, content_type=_PATCH))


def _property_patch(there: dict[str, str], change: ObjectUpdate) -> list[ApiObject]:
    wanted, had = change.new.get("properties") or {}, change.old.get("properties") or {}
    gone = [key for key in there if key in had and key not in wanted and not key.startswith(_READ_ONLY)]
    return [
        *({"op": "replace" if key in there else "add", "path": f"/{key}", "value": wanted[key]} for key in wanted),
        *({"op": "remove", "path": f"/{key}"} for key in gone),
    ]


def _delete(api: OpenStackApi, id_: str, inputs: Inputs) -> None:
    """Delete an image, or hide it while Ceph still has disks that were cloned from it. Each call retries the hidden."""
    try:
        api.delete("image", f"/images/{id_}")
    except ApiRejected as refused:
        if refused.status != 409:
            raise
        hide = {"os_hidden": True, "tags": [_RETIRED_TAG]}
        patch = [{"op": "replace", "path": f"/{key}", "value": value} for key, value in hide.items()]
        api.send("PATCH", "image", f"/images/{id_}", patch, content_type=_PATCH)
    query = {"os_hidden": "true", "tag": _RETIRED_TAG, "owner": api.project_id}
    for raw in api.list_all("image", "/images", "images", query):
        # The properties include the mark of the owning stack, so another cloud's images are left alone.
        is_ours = (inputs.get("properties") or {}).items() <= raw.items() and raw["owner"] == api.project_id
        if is_ours and _RETIRED_TAG in raw["tags"] and raw["id"] != id_:
            with suppress(ApiRejected):
                api.delete("image", f"/images/{raw['id']}")


def _find(api: OpenStackApi, inputs: Inputs) -> list[ApiObject]:
    query = {"name": inputs["name"], "owner": api.project_id, "visibility": inputs.get("visibility", "private")}
    return [raw for raw in api.get("image", "/images", query)["images"] if raw["owner"] == query["owner"]]


def _find_by_checksum(api: OpenStackApi, inputs: Inputs) -> list[ApiObject]:
    """Return the images with this name whose checksum matches the local file or is not set yet."""
    named = _find(api, inputs)
    content = _md5(str(inputs["localFilePath"])) if named else ""
    return [raw for raw in named if raw.get("checksum") in {None, content}]


def _outputs(raw: ApiObject, _inputs: Inputs) -> Outputs:
    names = {"created_at": "createdAt", "updated_at": "updatedAt"}
    keys = ("checksum", "created_at", "file", "owner", "schema", "status", "updated_at")
    shown: Outputs = {names.get(key, key): raw.get(key) or "" for key in keys}
    return {**shown, "metadata": {}, "sizeBytes": raw.get("size") or 0, "imageId": raw["id"]}


IMAGE = ResourceTypeSpec(
    "openstack:images/image:Image",
    "image",
    "/images",
    "image",
    (
        REGION,
        NAME,
        PropertySpec("containerFormat", force_new=True),
        PropertySpec("diskFormat", force_new=True),
        PropertySpec("imageId", api="id", force_new=True, computed=True),
        PropertySpec("localFilePath", api="", force_new=True, echo=True),
        # The upstream pulumi-openstack provider always stores this default, and reports a change if it is missing.
        PropertySpec("imageCachePath", api="", echo=True, default=_CACHE, normalize=lambda _: None),
        PropertySpec("minDiskGb", int, api="min_disk"),
        PropertySpec("minRamMb", int, api="min_ram"),
        PropertySpec("protected", bool),
        PropertySpec("hidden", bool, api="os_hidden"),
        PropertySpec("visibility", default="private"),
        PropertySpec("tags", list, normalize=normalize_set),
        PropertySpec("properties", dict, api="", computed=True, read=_read_managed_properties),
        PropertySpec("verifyChecksum", bool, api="", echo=True),
    ),
    creation_time=created_at,
    natural_key=("name",),
    timeout_minutes={"create": 30},
    hooks=TypeHooks(
        create=_create,
        finish=_upload,
        read=_read,
        update=_update,
        delete=_delete,
        find=_find,
        existing=_find_by_checksum,
        outputs=_outputs,
        unusable_reason=lambda raw, _: "" if raw["status"] == "active" else f"its status is {raw['status']}",
        clashes=lambda old, new: bool(new.get("imageId")) and old.get("imageId") == new.get("imageId"),
    ),
)
KINDS = (IMAGE,)
