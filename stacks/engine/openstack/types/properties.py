"""Properties shared by several resource types, and the hooks that set Neutron's tags with a separate call."""

from collections.abc import Callable, Mapping

from stacks.engine.openstack.api import OpenStackApi
from stacks.engine.openstack.canonical import normalize_set
from stacks.engine.openstack.specs import ApiObject, Inputs, ObjectUpdate, Outputs, PropertySpec


def read_managed_tags(raw: ApiObject, inputs: Inputs) -> list[str] | None:
    tags = inputs.get("tags")
    return None if tags is None else [tag for tag in tags if tag in (raw.get("tags") or [])]


REGION = PropertySpec("region", api="", force_new=True, computed=True, echo=True)
NAME = PropertySpec("name", autoname=True)
DESCRIPTION = PropertySpec("description")
VALUE_SPECS = PropertySpec("valueSpecs", dict, api="", force_new=True, echo=True)
TENANT = PropertySpec("tenantId", force_new=True, computed=True)
ADMIN_STATE = PropertySpec("adminStateUp", bool, computed=True)
AVAILABILITY_ZONES = PropertySpec("availabilityZoneHints", list, force_new=True, computed=True, normalize=normalize_set)
TAGS = PropertySpec("tags", list, api="", normalize=normalize_set, read=read_managed_tags)
COMMON_PROPERTIES = (REGION, DESCRIPTION, TENANT, VALUE_SPECS, TAGS)
NAMED_PROPERTIES = (NAME, *COMMON_PROPERTIES)
TIMEOUT_MINUTES: Mapping[str, int] = {"create": 10, "delete": 10}
FIXED_ADDRESS = {"subnetId": "subnet_id", "ipAddress": "ip_address"}
"""Maps the keys of a fixed IP to their API names."""


def read_all_tags(raw: ApiObject, _inputs: Inputs) -> Outputs:
    return {"allTags": raw.get("tags") or []}


def make_tagging_hook(path: str) -> Callable[[OpenStackApi, ApiObject, Inputs], ApiObject]:
    """Return a hook that tags a newly created Neutron object. `path` is its collection, such as `/ports`."""

    def finish(api: OpenStackApi, raw: ApiObject, inputs: Inputs) -> ApiObject:
        tags = inputs.get("tags")
        return {**raw, **_replace_tags(api, path, raw["id"], tags)} if tags else raw

    return finish


def make_tagged_update_hook(path: str, key: str) -> Callable[[OpenStackApi, ObjectUpdate], ApiObject]:
    """Return an update hook for a Neutron object that has tags."""

    def update(api: OpenStackApi, change: ObjectUpdate) -> ApiObject:
        if "tags" in change.changed:
            _replace_tags(api, path, change.id, change.new.get("tags") or [])
        one = f"{path}/{change.id}"
        answer = api.send("PUT", "network", one, {key: change.body}) if change.body else api.get("network", one)
        return dict(answer[key])

    return update


def _replace_tags(api: OpenStackApi, path: str, id_: str, tags: list[str]) -> ApiObject:
    return {"tags": api.send("PUT", "network", f"{path}/{id_}/tags", {"tags": tags})["tags"]}
