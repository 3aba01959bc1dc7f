"""Nova: flavors, key pairs, server groups, quotas, volume attachments."""

from urllib.parse import quote

from govcloud.text import Text
from stacks.engine.openstack.api import OpenStackApi
from stacks.engine.openstack.readback import find_differences, not_applied_error
from stacks.engine.openstack.resource import CONFLICT_SECONDS
from stacks.engine.openstack.specs import (
    ApiObject,
    Inputs,
    ObjectUpdate,
    Outputs,
    PropertySpec,
    ResourceTypeSpec,
    TypeHooks,
    created_at,
    no_creation_time,
)
from stacks.engine.openstack.types.failure_reasons import read_action_failure
from stacks.engine.openstack.types.properties import DESCRIPTION, REGION, VALUE_SPECS
from stacks.engine.openstack.types.quota import make_quota_spec
from stacks.engine.openstack.types.storage import wait_for_volume_status
from stacks.engine.provider import ApiRejected

_FLAVOR_VERSION = "2.61"
"""The first microversion in which a flavor includes its description and extra specs."""
_GROUP_VERSION = "2.64"
_KEYPAIR_VERSION = "2.10"
_ATTACH_TAG_VERSION = "2.49"
_MULTIATTACH_VERSION = "2.60"
_QUOTAS = (
    *("cores", "fixedIps", "floatingIps", "injectedFileContentBytes", "injectedFilePathBytes", "injectedFiles"),
    *("instances", "keyPairs", "metadataItems", "ram", "securityGroupRules", "securityGroups"),
    *("serverGroupMembers", "serverGroups"),
)


def _finish_flavor(api: OpenStackApi, raw: ApiObject, inputs: Inputs) -> ApiObject:
    """Verify that a new flavor has the requested vCPUs, RAM and disk, then set its extra specs."""
    if differences := find_differences({key: inputs.get(key) for key in ("vcpus", "ram", "disk")}, raw):
        fix = Text("ask the site's team which flavor sizes it allows", "请向该中心的运维团队确认允许的规格大小")
        raise not_applied_error(api.site, inputs["name"], differences, "", fix)
    specs = inputs.get("extraSpecs")
    if not specs:
        return raw
    answer = api.send("POST", "compute", f"/flavors/{raw['id']}/os-extra_specs", {"extra_specs": specs})
    return {**raw, "extra_specs": answer["extra_specs"]}


def _update_flavor(api: OpenStackApi, change: ObjectUpdate) -> ApiObject:
    path = f"/flavors/{quote(change.id, safe='')}"
    if "description" in change.changed:
        body = {"flavor": {"description": change.new.get("description") or None}}
        api.send("PUT", "compute", path, body, version=_FLAVOR_VERSION)
    if "extraSpecs" in change.changed:
        wanted = change.new.get("extraSpecs") or {}
        there = api.get("compute", f"{path}/os-extra_specs")["extra_specs"]
        for key in there.keys() - wanted.keys():
            api.delete("compute", f"{path}/os-extra_specs/{quote(key, safe='')}")
        if wanted:
            api.send("POST", "compute", f"{path}/os-extra_specs", {"extra_specs": wanted})
    return dict(api.get("compute", path, version=_FLAVOR_VERSION)["flavor"])


def _find_flavor(api: OpenStackApi, inputs: Inputs) -> list[ApiObject]:
    listed = api.list_all("compute", "/flavors/detail", "flavors", {"is_public": "None"}, _FLAVOR_VERSION)
    return [raw for raw in listed if raw["name"] == inputs["name"]]


def _keypair_query(inputs: Inputs) -> ApiObject:
    return {"user_id": inputs["userId"]} if inputs.get("userId") else {}


def _read_keypair(api: OpenStackApi, id_: str, inputs: Inputs) -> ApiObject | None:
    path = f"/os-keypairs/{quote(id_, safe='')}"
    answer = api.get_or_none("compute", path, _keypair_query(inputs), _KEYPAIR_VERSION)
    return None if answer is None else dict(answer["keypair"])


def _delete_keypair(api: OpenStackApi, id_: str, inputs: Inputs) -> None:
    user = f"?user_id={quote(inputs['userId'], safe='')}" if inputs.get("userId") else ""
    api.delete("compute", f"/os-keypairs/{quote(id_, safe='')}{user}", _KEYPAIR_VERSION)


def _keypair_outputs(raw: ApiObject, _inputs: Inputs) -> Outputs:
    """Return a key pair's extra outputs. The private key is included only if Nova returned it.

    Nova returns the private key only at creation, so a later read must not clear the stored key.
    """
    shown = {"fingerprint": raw["fingerprint"]}
    return {**shown, "privateKey": raw["private_key"]} if raw.get("private_key") else shown


def _explain_lost_key(_raw: ApiObject, inputs: Inputs) -> str:
    return (
        ""
        if inputs.get("publicKey")
        else "its private key was lost when the run that created the key pair was interrupted"
    )


def _server_group_body(_api: OpenStackApi, inputs: Inputs, body: ApiObject) -> ApiObject:
    body["policy"] = inputs.get("policies")
    most = (inputs.get("rules") or {}).get("maxServerPerHost")
    return body | ({"rules": {"max_server_per_host": most}} if most else {})


def _find_server_group(api: OpenStackApi, inputs: Inputs) -> list[ApiObject]:
    groups = api.get("compute", "/os-server-groups", version=_GROUP_VERSION)["server_groups"]
    mine = api.project_id
    return [
        raw
        for raw in groups
        if raw["name"] == inputs["name"] and raw["project_id"] == mine and raw["policy"] == inputs.get("policies")
    ]


def _read_policy(raw: ApiObject, _inputs: Inputs) -> str:
    return str(raw.get("policy") or "")


def _read_rules(raw: ApiObject, _inputs: Inputs) -> ApiObject | None:
    most = (raw.get("rules") or {}).get("max_server_per_host")
    return {"maxServerPerHost": most} if most else None


def _attachment_path(id_: str) -> str:
    server, _, attachment = id_.partition("/")
    return f"/servers/{server}/os-volume_attachments/{attachment}"


def _attach(api: OpenStackApi, inputs: Inputs) -> ApiObject:
    body = {"volumeId": inputs["volumeId"]}
    body |= {name: inputs[name] for name in ("device", "tag") if inputs.get(name)}
    version = _MULTIATTACH_VERSION if inputs.get("multiattach") else _ATTACH_TAG_VERSION if "tag" in body else ""
    path = f"/servers/{inputs['instanceId']}/os-volume_attachments"
    # Nova rejects the attachment while the server has another task in progress, such as another attachment.
    made = api.retry_on_status(
        lambda: api.send("POST", "compute", path, {"volumeAttachment": body}, version=version), CONFLICT_SECONDS
    )
    return dict(made["volumeAttachment"])


def _wait_attached(api: OpenStackApi, raw: ApiObject, inputs: Inputs) -> ApiObject:
    """Wait until a volume is attached to its server. Raises ApiRejected if Nova rolls the attachment back."""

    def probe() -> ApiObject | None:
        volume = wait_for_volume_status(api, raw["volumeId"], frozenset({"in-use", "available"}))
        is_over = volume["status"] == "in-use" or not _read_attachment(api, f"{raw['serverId']}/{raw['id']}", inputs)
        return volume if is_over else None

    volume = api.poll(probe, f"attachment of volume {raw['volumeId']}")
    if volume["status"] != "in-use":
        reason = read_action_failure(api, raw["serverId"], "attach_volume")
        fix = Text(
            "check the Nova log of the server's hypervisor, then deploy again",
            "请查看该服务器所在计算节点的 Nova 日志，然后重新部署",
        )
        raise not_applied_error(api.site, volume["name"], {"status": ("in-use", volume["status"])}, reason, fix)
    return raw


def _read_attachment(api: OpenStackApi, id_: str, _inputs: Inputs) -> ApiObject | None:
    answer = api.get_or_none("compute", _attachment_path(id_))
    return None if answer is None else dict(answer["volumeAttachment"])


def _detach(api: OpenStackApi, id_: str, inputs: Inputs) -> None:
    """Detach a volume from its server, and wait until the volume can be attached elsewhere or deleted."""
    api.retry_on_status(lambda: api.delete("compute", _attachment_path(id_)), CONFLICT_SECONDS)
    api.poll(lambda: True if _read_attachment(api, id_, inputs) is None else None, f"detachment of {id_}")
    try:
        wait_for_volume_status(api, id_.partition("/")[2], frozenset({"available", "in-use"}))
    except ApiRejected as refused:
        if refused.status != 404:
            raise


def _find_attachment(api: OpenStackApi, inputs: Inputs) -> list[ApiObject]:
    answer = api.get_or_none("compute", f"/servers/{inputs['instanceId']}/os-volume_attachments")
    listed = answer["volumeAttachments"] if answer else []
    return [raw for raw in listed if raw["volumeId"] == inputs["volumeId"]]


def _force_new_property(
    name: str, type_: type = int, *, api: str | None = None, default: float | None = None
) -> PropertySpec:
    return PropertySpec(name, type_, api=api, force_new=True, default=default)


FLAVOR = ResourceTypeSpec(
    "openstack:compute/flavor:Flavor",
    "compute",
    "/flavors",
    "flavor",
    (
        REGION,
        PropertySpec("name", force_new=True, autoname=True),
        DESCRIPTION,
        _force_new_property("ram"),
        _force_new_property("vcpus"),
        _force_new_property("disk"),
        PropertySpec("swap", int, force_new=True, read=lambda raw, _: raw.get("swap") or 0),
        _force_new_property("ephemeral", api="OS-FLV-EXT-DATA:ephemeral"),
        _force_new_property("rxTxFactor", float, api="rxtx_factor", default=1),
        _force_new_property("isPublic", bool, api="os-flavor-access:is_public"),
        PropertySpec("flavorId", api="id", force_new=True, computed=True),
        PropertySpec("extraSpecs", dict, api="", computed=True, read=lambda raw, _: raw.get("extra_specs") or {}),
    ),
    creation_time=no_creation_time,
    version=_FLAVOR_VERSION,
    hooks=TypeHooks(
        body=lambda _api, inputs, body: {"os-flavor-access:is_public": bool(inputs.get("isPublic")), **body},
        finish=_finish_flavor,
        update=_update_flavor,
        find=_find_flavor,
        clashes=lambda old, new: bool(new.get("flavorId")) and old.get("flavorId") == new.get("flavorId"),
    ),
)
KEYPAIR = ResourceTypeSpec(
    "openstack:compute/keypair:Keypair",
    "compute",
    "/os-keypairs",
    "keypair",
    (
        REGION,
        PropertySpec("name", force_new=True, autoname=True),
        PropertySpec("publicKey", force_new=True, computed=True),
        PropertySpec("userId", force_new=True, computed=True, echo=True),
        VALUE_SPECS,
    ),
    creation_time=created_at,
    version=_KEYPAIR_VERSION,
    secret=frozenset({"privateKey"}),
    hooks=TypeHooks(
        read=_read_keypair,
        delete=_delete_keypair,
        find=lambda api, inputs: [raw for raw in [_read_keypair(api, inputs["name"], inputs)] if raw],
        outputs=_keypair_outputs,
        identify=lambda raw: str(raw["name"]),
        unusable_reason=_explain_lost_key,
    ),
)
SERVER_GROUP = ResourceTypeSpec(
    "openstack:compute/serverGroup:ServerGroup",
    "compute",
    "/os-server-groups",
    "server_group",
    (
        REGION,
        PropertySpec("name", force_new=True, autoname=True),
        PropertySpec("policies", api="", force_new=True, read=_read_policy),
        PropertySpec("rules", dict, api="", force_new=True, computed=True, read=_read_rules),
        VALUE_SPECS,
    ),
    creation_time=no_creation_time,
    version=_GROUP_VERSION,
    hooks=TypeHooks(
        body=_server_group_body,
        find=_find_server_group,
        outputs=lambda raw, _: {"members": raw.get("members") or []},
    ),
)
VOLUME_ATTACH = ResourceTypeSpec(
    "openstack:compute/volumeAttach:VolumeAttach",
    "compute",
    "/servers",
    "volumeAttachment",
    (
        REGION,
        PropertySpec("instanceId", api="serverId", force_new=True),
        PropertySpec("volumeId", api="volumeId", force_new=True),
        PropertySpec("device", computed=True, echo=True, read=lambda raw, _: raw.get("device") or ""),
        PropertySpec("multiattach", bool, api="", force_new=True, echo=True),
        PropertySpec("tag", api="", force_new=True, echo=True),
    ),
    creation_time=no_creation_time,
    natural_key=("instanceId", "volumeId"),
    timeout_minutes={"create": 10, "delete": 10},
    hooks=TypeHooks(
        create=_attach,
        finish=_wait_attached,
        read=_read_attachment,
        delete=_detach,
        find=_find_attachment,
        identify=lambda raw: f"{raw['serverId']}/{raw['id']}",
        clashes=lambda old, new: old.get("volumeId") == new.get("volumeId"),
    ),
)


KINDS = (
    FLAVOR,
    KEYPAIR,
    SERVER_GROUP,
    VOLUME_ATTACH,
    make_quota_spec("openstack:compute/quotaSetV2:QuotaSetV2", "compute", "/os-quota-sets", "quota_set", _QUOTAS),
)
