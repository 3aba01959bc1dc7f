"""Quotas as resources: creating one sets the limits, and deleting it restores the defaults."""

from collections.abc import Callable
from typing import Any

from govcloud.text import Text
from stacks.engine.openstack.api import OpenStackApi
from stacks.engine.openstack.readback import find_differences, not_applied_error
from stacks.engine.openstack.specs import (
    ApiObject,
    Inputs,
    ObjectUpdate,
    PropertySpec,
    ResourceTypeSpec,
    TypeHooks,
    no_creation_time,
)
from stacks.engine.openstack.types.properties import REGION
from stacks.engine.provider import ApiRejected

_TIMEOUT_MINUTES = {"create": 10, "update": 10, "delete": 10}
_QUOTA_FIX = Text(
    "ask the site's team to enable the service's quota driver; under Nova's unified limits, class:VCPU,"
    " class:MEMORY_MB and servers must be registered (`openstack registered limit list`)",
    "请该中心的运维团队启用该服务的配额驱动；Nova 使用统一限额时，须已注册 class:VCPU、class:MEMORY_MB 和 servers"
    "（`openstack registered limit list`）",
)
_REMOVED_FROM_NOVA = frozenset({"fixed_ips", "floating_ips", "security_groups", "security_group_rules"})
"""The obsolete nova-network quotas. Nova accepts updates to them but always reports them as -1."""
PROJECT_LIMITS = {"cores": "class:VCPU", "ram": "class:MEMORY_MB", "instances": "servers"}
"""The Keystone limit name of each Nova quota that can be set per project. Nova's other quotas are site-wide."""


def make_quota_spec(
    type_: str, service: str, path: str, key: str, names: tuple[str, ...], *, required: bool = True
) -> ResourceTypeSpec:
    """Return the type spec for a service's quotas. `names` are its limits, and the ID is `project/region`.

    If the service is not `required` and a site lacks it, there is nothing to limit and no request is sent.
    """
    limits = tuple(PropertySpec(name, int, computed=True) for name in names)

    def absent(api: OpenStackApi) -> bool:
        return not required and not api.has_service(service)

    def given(inputs: Inputs) -> ApiObject:
        return {row.key: inputs[row.name] for row in limits if inputs.get(row.name) is not None}

    def to_outputs(id_: str, api: OpenStackApi, inputs: Inputs, answer: ApiObject) -> ApiObject:
        project = _parse_project_id(id_)
        return {**answer[key], "project_id": project, "id": f"{project}/{inputs.get('region') or api.region}"}

    def create(api: OpenStackApi, inputs: Inputs) -> ApiObject:
        project = inputs["projectId"]
        if absent(api):
            return to_outputs(project, api, inputs, {key: given(inputs)})
        return to_outputs(project, api, inputs, {key: _set_quotas(api, service, path, key, project, given(inputs))})

    def update(api: OpenStackApi, change: ObjectUpdate) -> ApiObject:
        return _hide_site_wide_limits(api, service, given(change.new), create(api, _select_changed_inputs(change)))

    def read(api: OpenStackApi, id_: str, inputs: Inputs) -> ApiObject | None:
        if absent(api):
            return to_outputs(id_, api, inputs, {key: given(inputs)})
        project = _parse_project_id(id_)
        answer = _call_unless_project_deleted(api, project, lambda: api.get_or_none(service, f"{path}/{project}"))
        raw = None if answer is None else to_outputs(id_, api, inputs, answer)
        return raw and _hide_site_wide_limits(api, service, given(inputs), raw)

    def delete(api: OpenStackApi, id_: str, _: Inputs) -> object:
        project = _parse_project_id(id_)
        return absent(api) or _call_unless_project_deleted(
            api, project, lambda: api.delete(service, f"{path}/{project}")
        )

    return ResourceTypeSpec(
        type_,
        service,
        path,
        key,
        (REGION, PropertySpec("projectId", force_new=True), *limits),
        creation_time=no_creation_time,
        natural_key=("projectId",),
        timeout_minutes=_TIMEOUT_MINUTES,
        hooks=TypeHooks(
            create=create,
            read=read,
            update=update,
            delete=delete,
            find=_make_finder(read),
        ),
    )


def _set_quotas(api: OpenStackApi, service: str, path: str, key: str, project: str, wanted: ApiObject) -> ApiObject:
    """Set a project's quotas and return the effective values. Raises ApiRejected if they differ from `wanted`."""
    actual = dict(api.send("PUT", service, f"{path}/{project}", {key: wanted})[key])
    checked = {name: value for name, value in wanted.items() if name not in _REMOVED_FROM_NOVA}
    if service == "compute" and find_differences(checked, actual) and (registered := find_registered_limits(api)):
        write_project_limits(api, project, wanted, registered)
        actual = api.get(service, f"{path}/{project}")[key] | _select_site_wide_limits(wanted)
    if differences := find_differences(checked, actual):
        raise not_applied_error(api.site, f"{service} {path}/{project}", differences, "", _QUOTA_FIX)
    return actual


def _select_site_wide_limits(quotas: ApiObject) -> ApiObject:
    return {name: value for name, value in quotas.items() if name not in PROJECT_LIMITS}


def _hide_site_wide_limits(api: OpenStackApi, service: str, wanted: ApiObject, actual: ApiObject) -> ApiObject:
    """Return the `actual` quotas, with the `wanted` values for those that cannot be set per project.

    Under Nova's unified limits some quotas are site-wide. No deploy can change them, so they must not count as drift.
    """
    site_wide = _select_site_wide_limits(wanted) if service == "compute" else {}
    return actual | site_wide if find_differences(site_wide, actual) and find_registered_limits(api) else actual


def _parse_project_id(id_: str) -> str:
    return id_.split("/", maxsplit=1)[0]


def _call_unless_project_deleted(api: OpenStackApi, project: str, call: Callable[[], Any]) -> Any:
    """Return the result of `call`, or None if the project was deleted, for which Nova returns 400 instead of 404."""
    try:
        return call()
    except ApiRejected as refused:
        if refused.status != 400 or api.get_or_none("identity", f"/projects/{project}") is not None:
            raise
        return None


def _select_changed_inputs(change: ObjectUpdate) -> Inputs:
    kept = change.changed | {"projectId", "region"}
    return {name: value for name, value in change.new.items() if name in kept}


def _make_finder(
    read: Callable[[OpenStackApi, str, Inputs], ApiObject | None],
) -> Callable[[OpenStackApi, Inputs], list[ApiObject]]:
    return lambda api, inputs: [raw for raw in [read(api, inputs["projectId"], inputs)] if raw]


def find_registered_limits(api: OpenStackApi) -> dict[str, ApiObject]:
    """Return Nova's registered limits in this region by name. A site that does not use unified limits has none."""
    registered = (api.get_or_none("identity", "/registered_limits") or {}).get("registered_limits")
    if not registered:
        return {}
    nova = {service["id"] for service in api.list_all("identity", "/services", "services", {"type": "compute"})}
    here = [
        limit
        for limit in registered
        if limit["service_id"] in nova and (not api.region or limit.get("region_id") in {api.region, None})
    ]
    # A limit for the region takes precedence over one without a region.
    return {limit["resource_name"]: limit for limit in sorted(here, key=lambda limit: bool(limit.get("region_id")))}


def write_project_limits(api: OpenStackApi, project: str, quotas: ApiObject, registered: dict[str, ApiObject]) -> None:
    """Store a project's Nova quotas as Keystone limits. Keystone deletes them with the project."""
    existing = api.list_all("identity", "/limits", "limits", {"project_id": project})
    for quota, name in PROJECT_LIMITS.items():
        if quota not in quotas or name not in registered:
            continue
        key = {field: registered[name].get(field) for field in ("service_id", "region_id", "resource_name")}
        key["project_id"] = project
        found = next((limit for limit in existing if all(limit.get(field) == key[field] for field in key)), None)
        if found:
            api.send("PATCH", "identity", f"/limits/{found['id']}", {"limit": {"resource_limit": quotas[quota]}})
        else:
            limit = {field: value for field, value in key.items() if value} | {"resource_limit": quotas[quota]}
            api.send("POST", "identity", "/limits", {"limits": [limit]})
