"""Quotas as resources: creating one sets the limits, and deleting it restores the defaults."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

from stacks.engine.openstack.api import OpenStackApi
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
        return to_outputs(project, api, inputs, api.send("PUT", service, f"{path}/{project}", {key: given(inputs)}))

    def read(api: OpenStackApi, id_: str, inputs: Inputs) -> ApiObject | None:
        if absent(api):
            return to_outputs(id_, api, inputs, {key: given(inputs)})
        project = _parse_project_id(id_)
        answer = _call_unless_project_deleted(api, project, lambda: api.get_or_none(service, f"{path}/{project}"))
        return None if answer is None else to_outputs(id_, api, inputs, answer)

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
            update=lambda api, change: create(api, _select_changed_inputs(change)),
            delete=delete,
            find=_make_finder(read),
        ),
    )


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
