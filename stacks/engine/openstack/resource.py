"""Generic create, read, update, delete and find, driven by a resource type spec."""

from collections.abc import Iterable, Sequence
from typing import Any
from urllib.parse import quote

from govcloud.errors import OutsideFailed
from govcloud.text import Text
from stacks.engine.openstack.api import OpenStackApi
from stacks.engine.openstack.clocks import is_outside_window
from stacks.engine.openstack.responses import RequestNotSent
from stacks.engine.openstack.specs import ApiObject, Inputs, ObjectUpdate, PropertySpec, ResourceTypeSpec
from stacks.engine.provider import UNUSABLE_KEY, ApiRejected, CloudObject, CreationWindow, Properties, ResponseLost
from stacks.engine.values import has_unknown

CONFLICT_SECONDS = 60.0
"""How long a request is retried after HTTP 409, for example while a dependent object is still being deleted."""

_ROLLBACK_SECONDS = 60.0


def create(spec: ResourceTypeSpec, api: OpenStackApi, inputs: Inputs) -> CloudObject:
    """Create an object and wait until it is usable. If a later step is rejected, delete the object again."""
    hooks = spec.hooks
    raw = hooks.create(api, inputs) if hooks.create else _post(spec, api, inputs)
    if hooks.finish:
        try:
            raw = hooks.finish(api, raw, inputs)
        except ApiRejected as refused:
            raise _roll_back_create(spec, api, hooks.identify(raw), inputs, refused) from refused
    return to_cloud_object(spec, api, raw, inputs)


def read(spec: ResourceTypeSpec, api: OpenStackApi, id_: str, inputs: Inputs) -> Properties | None:
    """Return the object's outputs, or None if it no longer exists."""
    raw = _get(spec, api, id_, inputs)
    return None if raw is None else build_outputs(spec, api, raw, inputs)


def update(
    spec: ResourceTypeSpec, api: OpenStackApi, id_: str, old: Inputs, new: Inputs, changed: Sequence[str]
) -> Properties:
    """Update an OpenStack object in place and return its new outputs."""
    names = frozenset(changed)
    change = ObjectUpdate(id_, old, new, names, build_request_body(spec, new, names))
    raw = spec.hooks.update(api, change) if spec.hooks.update else send_update(spec, api, change)
    return build_outputs(spec, api, raw, new)


def delete(spec: ResourceTypeSpec, api: OpenStackApi, id_: str, inputs: Inputs) -> None:
    """Delete an object and wait until it is gone. Succeeds if it is already gone."""
    if spec.hooks.delete:
        spec.hooks.delete(api, id_, inputs)
        return
    path = object_path(spec, id_)
    try:
        there = api.retry_on_status(lambda: api.delete(spec.service, path, spec.version), CONFLICT_SECONDS)
    except ApiRejected as refused:
        if refused.status == 409:
            refused.meaning = _explain_in_use(spec, api, id_) or refused.meaning
        raise
    if there and spec.hooks.wait_deleted:
        spec.hooks.wait_deleted(api, id_)


def _explain_in_use(spec: ResourceTypeSpec, api: OpenStackApi, id_: str) -> OutsideFailed | None:
    """Return an error listing the ports that block deleting a subnet or network, which Neutron does not name."""
    root, _, collection = spec.path.rpartition("/")
    filters = {"subnets": {"fixed_ips": f"subnet_id={id_}"}, "networks": {"network_id": id_}}
    if collection not in filters:
        return None
    try:
        ports = api.get(spec.service, f"{root}/ports", filters[collection])["ports"]
    except ApiRejected, ResponseLost:
        return None
    named = ", ".join(f"{p['name']} ({p['id']})" for p in ports if not p["device_owner"].startswith("network:"))
    fix = Text(
        "`govcloud deploy PATH --refresh` removes unused ports; for ports in use, delete their servers first",
        "`govcloud deploy PATH --refresh` 会删除闲置端口；其余端口请先删除其服务器",
    )
    what = Text(
        f"the network or subnet cannot be deleted because it still has ports: {named}",
        f"无法删除该网络或子网，其中仍有端口：{named}",
    )
    return OutsideFailed(what, code="network-has-ports", where=api.site, fix=fix) if named else None


def find(
    spec: ResourceTypeSpec,
    api: OpenStackApi,
    inputs: Inputs,
    known: frozenset[str],
    window: CreationWindow | None = None,
) -> list[CloudObject]:
    """Return the objects that an interrupted create with these `inputs` may have made, except IDs in `known`.

    Objects created outside the time `window` are marked as created by someone else.
    """
    hooks = spec.hooks
    seen = hooks.find(api, inputs) if hooks.find else _search(spec, api, inputs)
    mine = [raw for raw in seen if hooks.identify(raw) not in known]
    return [_inspect_candidate(spec, api, raw, inputs, window) for raw in mine]


def find_existing(
    spec: ResourceTypeSpec, api: OpenStackApi, inputs: Inputs, known: frozenset[str]
) -> list[CloudObject]:
    """Return the existing objects that match `inputs`, except IDs in `known`.

    Returns nothing if an input that identifies the object (its natural key, such as the name) is not known yet.
    """
    hooks = spec.hooks
    if any(has_unknown(inputs.get(name)) for name in spec.natural_key):
        return []
    search = hooks.existing or hooks.find
    seen = search(api, inputs) if search else _search(spec, api, inputs)
    mine = {hooks.identify(raw): raw for raw in seen if hooks.identify(raw) not in known}
    if hooks.read:  # for these types, list responses have less detail than a read
        shown = {id_: read(spec, api, id_, inputs) for id_ in mine}
    else:
        shown = {id_: build_outputs(spec, api, raw, inputs) for id_, raw in mine.items()}
    return [CloudObject(id_, properties) for id_, properties in shown.items() if properties is not None]


def _inspect_candidate(
    spec: ResourceTypeSpec, api: OpenStackApi, raw: ApiObject, inputs: Inputs, window: CreationWindow | None
) -> CloudObject:
    made = spec.creation_time(raw, inputs)
    if window and is_outside_window(window, made, api.clock_ahead(spec.service)):
        return CloudObject(spec.hooks.identify(raw), {}, foreign_created_at=made)
    settled = spec.hooks.settle(api, raw, inputs) if spec.hooks.settle else raw
    reason = spec.hooks.unusable_reason(settled, inputs)
    shown = build_outputs(spec, api, settled, inputs)
    return CloudObject(spec.hooks.identify(settled), {**shown, UNUSABLE_KEY: reason} if reason else shown)


def to_cloud_object(spec: ResourceTypeSpec, api: OpenStackApi, raw: ApiObject, inputs: Inputs) -> CloudObject:
    return CloudObject(spec.hooks.identify(raw), build_outputs(spec, api, raw, inputs))


def build_outputs(spec: ResourceTypeSpec, api: OpenStackApi, raw: ApiObject, inputs: Inputs) -> Properties:
    """Convert an API object into Pulumi outputs, in the format of the upstream pulumi-openstack provider."""
    shown = {row.name: row.output(raw, inputs) for row in spec.properties}
    shown["id"] = spec.hooks.identify(raw)
    shown["region"] = inputs.get("region") or api.region
    if spec.hooks.outputs:
        shown |= spec.hooks.outputs(raw, inputs)
    if spec.meta:
        shown["__meta"] = spec.meta
    return shown


def build_request_body(spec: ResourceTypeSpec, inputs: Inputs, names: Iterable[str]) -> ApiObject:
    """Return the API request body for the inputs in `names`. A removed input is reset to its empty value."""
    rows = [spec.by_name[name] for name in sorted(names)]
    return {row.key: row.encode(inputs.get(row.name)) for row in rows if row.key}


def send_update(spec: ResourceTypeSpec, api: OpenStackApi, change: ObjectUpdate) -> ApiObject:
    """Send the changed properties to the API and return the object. If there is nothing to send, only read it."""
    path = object_path(spec, change.id)
    if not change.body:
        return dict(api.get(spec.service, path, version=spec.version)[spec.key])
    answer = api.send(spec.update_method, spec.service, path, {spec.key: change.body}, version=spec.version)
    return dict(answer[spec.key])


def object_path(spec: ResourceTypeSpec, id_: str) -> str:
    """Return the API path of one object."""
    return f"{spec.path}/{quote(id_, safe='')}"


def _post(spec: ResourceTypeSpec, api: OpenStackApi, inputs: Inputs) -> ApiObject:
    sent = build_request_body(spec, inputs, [row.name for row in spec.properties if inputs.get(row.name) is not None])
    sent |= inputs.get("valueSpecs") or {}
    if spec.hooks.body:
        sent = spec.hooks.body(api, inputs, sent)
    return dict(api.send("POST", spec.service, spec.path, {spec.key: sent}, version=spec.version)[spec.key])


def _get(spec: ResourceTypeSpec, api: OpenStackApi, id_: str, inputs: Inputs) -> ApiObject | None:
    if spec.hooks.read:
        return spec.hooks.read(api, id_, inputs)
    answer = api.get_or_none(spec.service, object_path(spec, id_), version=spec.version)
    return None if answer is None else dict(answer[spec.key])


def _search(spec: ResourceTypeSpec, api: OpenStackApi, inputs: Inputs) -> list[ApiObject]:
    """Return the objects whose identifying properties (natural key) equal `inputs`, including unset ones."""
    wanted = {
        name: inputs.get(name) or (spec.token_defaults[name](api) if name in spec.token_defaults else None)
        for name in spec.natural_key
    }
    rows = [spec.by_name[name] for name in spec.natural_key]
    query = {row.key: wanted[row.name] for row in rows if isinstance(wanted[row.name], str) and row.key}
    listed = api.list_all(spec.service, spec.path, spec.plural, query, spec.version)
    return [raw for raw in listed if all(_matches(row, raw, inputs, wanted[row.name]) for row in rows)]


def _matches(row: PropertySpec, raw: ApiObject, inputs: Inputs, wanted: Any) -> bool:
    return bool(row.normalize(row.output(raw, inputs)) == row.normalize(wanted))


def _roll_back_create(
    spec: ResourceTypeSpec, api: OpenStackApi, id_: str, inputs: Inputs, refused: ApiRejected
) -> ApiRejected | ResponseLost:
    """Roll back a partly completed create and return the exception to raise."""
    if isinstance(refused, RequestNotSent):
        return ResponseLost(f"{refused}; {spec.type} {id_} had already been created", refused.meaning)
    try:
        delete(spec, api.with_min_timeout(_ROLLBACK_SECONDS), id_, inputs)
    except (ApiRejected, ResponseLost) as left:
        message = f"{refused}; {spec.type} {id_} was created and could not be deleted: {left}"
        return ResponseLost(message, refused.meaning)
    return ApiRejected(refused.status, f"{refused}; the partly created object was deleted", refused.meaning)
