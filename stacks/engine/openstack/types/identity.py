"""Keystone: projects, users, groups, roles, role assignments and group memberships."""

import time
from collections.abc import Callable

from stacks.engine.openstack.api import OpenStackApi
from stacks.engine.openstack.canonical import normalize_set
from stacks.engine.openstack.resource import CONFLICT_SECONDS, build_request_body
from stacks.engine.openstack.specs import (
    ApiObject,
    Inputs,
    ObjectUpdate,
    Outputs,
    PropertySpec,
    ResourceTypeSpec,
    TypeHooks,
    no_creation_time,
)
from stacks.engine.openstack.types.properties import DESCRIPTION, NAME, REGION
from stacks.engine.provider import ApiRejected

_PROPAGATION_SECONDS = 5.0
"""The seconds for which a new Keystone object may be invisible to another Keystone node or database connection."""
_REVOCATION_SECONDS = 1.1
"""The seconds to wait after changing a password, because Keystone also revokes tokens issued in the same second."""
_INACTIVITY_OPTION, _INACTIVITY_OUTPUT = "ignore_user_inactivity", "__ignoreUserInactivity"
"""The Keystone user option that exempts an account from `disable_user_account_days_inactive`, and its output key.

An account whose password never expires is a service account, which may go unused for months, so it gets this exemption.
The Pulumi provider has no input for the option.
"""
_NO_INACTIVITY_OPTION = "govcloud_inactivity_option_unsupported"
"""Marks an account whose Keystone, Train or Ussuri, refused that option, so that no later run asks again."""
_USER_OPTIONS = {
    "ignoreChangePasswordUponFirstUse": "ignore_change_password_upon_first_use",
    "ignoreLockoutFailureAttempts": "ignore_lockout_failure_attempts",
    "ignorePasswordExpiry": "ignore_password_expiry",
    "multiFactorAuthEnabled": "multi_factor_auth_enabled",
}


def _delete_project(api: OpenStackApi, id_: str, _inputs: Inputs) -> None:
    """Delete the project and its `default` security group, which Neutron would otherwise leave behind."""
    api.retry_on_status(lambda: api.delete("identity", f"/projects/{id_}"), CONFLICT_SECONDS)
    if not api.has_service("network"):
        return
    mine = {"tenant_id": id_, "name": "default", "fields": "id"}
    for group in api.get("network", "/security-groups", mine)["security_groups"]:
        api.delete("network", f"/security-groups/{group['id']}")


def _options(inputs: Inputs, names: frozenset[str]) -> ApiObject:
    options = {api: bool(inputs.get(name)) for name, api in _USER_OPTIONS.items() if name in names}
    if "ignorePasswordExpiry" in names:
        options[_INACTIVITY_OPTION] = options["ignore_password_expiry"]
    return options


def _read_inactivity_exemption(raw: ApiObject, _inputs: Inputs) -> Outputs:
    is_settled = (raw.get("options") or {}).get(_INACTIVITY_OPTION) or raw.get(_NO_INACTIVITY_OPTION)
    return {_INACTIVITY_OUTPUT: True} if is_settled else {}


def _find_missing_exemption(inputs: Inputs, outputs: Inputs) -> tuple[str, ...]:
    """Return the input to reapply if a service account lacks its exemption from Keystone's inactivity lockout."""
    is_service = inputs.get("ignorePasswordExpiry") and outputs.get("ignorePasswordExpiry")
    is_missing = is_service and not outputs.get(_INACTIVITY_OUTPUT)
    return ("ignorePasswordExpiry",) if is_missing else ()


def _send_user(api: OpenStackApi, method: str, path: str, inputs: Inputs, body: ApiObject) -> ApiObject:
    options = _options(inputs, frozenset(inputs))
    user = body | (inputs.get("extra") or {}) | ({"options": options} if options else {})
    try:
        return dict(api.send(method, "identity", path, {"user": user})["user"])
    except ApiRejected as refused:
        # Ussuri has the same API version as Victoria, so only the refusal shows that the option is missing.
        if refused.status != 400 or _INACTIVITY_OPTION not in options or _INACTIVITY_OPTION not in str(refused):
            raise
    del options[_INACTIVITY_OPTION]
    return dict(api.send(method, "identity", path, {"user": user | {_NO_INACTIVITY_OPTION: True}})["user"])


def _create_user(api: OpenStackApi, inputs: Inputs) -> ApiObject:
    given = [row.name for row in USER.properties if inputs.get(row.name) is not None]
    return _send_user(api, "POST", "/users", inputs, build_request_body(USER, inputs, given))


def _update_user(api: OpenStackApi, change: ObjectUpdate) -> ApiObject:
    changed = {name: change.new.get(name) for name in change.changed}
    user = _send_user(api, "PATCH", f"/users/{change.id}", changed, change.body)
    if "password" in change.changed:
        time.sleep(_REVOCATION_SECONDS)
    return user


def _user_option_property(name: str) -> PropertySpec:
    key = _USER_OPTIONS[name]
    return PropertySpec(name, bool, api="", read=lambda raw, _: bool((raw.get("options") or {}).get(key)))


def _role_path(assignment: Inputs) -> str:
    scope = (
        f"/projects/{assignment['projectId']}" if assignment.get("projectId") else f"/domains/{assignment['domainId']}"
    )
    who = f"/users/{assignment['userId']}" if assignment.get("userId") else f"/groups/{assignment['groupId']}"
    return f"{scope}{who}/roles/{assignment['roleId']}"


def _membership_path(membership: Inputs) -> str:
    return f"/groups/{membership['groupId']}/users/{membership['userId']}"


def _make_association_hooks(names: tuple[str, ...], path: Callable[[Inputs], str]) -> TypeHooks:
    """Return the API hooks for a link between Keystone objects, such as a role assignment or a group membership.

    Such a link has no request body. Its ID is made by joining the IDs of the linked objects.
    """

    def named(id_: str) -> ApiObject:
        return dict(zip(names, id_.split("/"), strict=True))

    def there(api: OpenStackApi, link: Inputs) -> ApiObject | None:
        return None if api.get_or_none("identity", path(link)) is None else dict(link)

    def create(api: OpenStackApi, link: Inputs) -> ApiObject:
        return {
            **link,
            **api.retry_on_status(lambda: api.send("PUT", "identity", path(link)), _PROPAGATION_SECONDS, 404),
        }

    return TypeHooks(
        create=create,
        read=lambda api, id_, _: there(api, named(id_)),
        delete=lambda api, id_, _: api.delete("identity", path(named(id_))),
        find=lambda api, link: [found for found in [there(api, link)] if found],
        identify=lambda raw: "/".join(raw.get(name) or "" for name in names),
    )


def _make_association_spec(
    type_: str,
    key: str,
    names: tuple[str, ...],
    path: Callable[[Inputs], str],
    exclusive: tuple[tuple[str, str], ...] = (),
) -> ResourceTypeSpec:
    """Return the type spec for a link between Keystone objects, such as a role assignment.

    `names` are the inputs that hold the IDs of the linked objects.
    """
    return ResourceTypeSpec(
        type_,
        "identity",
        f"/{key}s",
        key,
        (REGION, *(PropertySpec(name, api=name, force_new=True) for name in names)),
        creation_time=no_creation_time,
        natural_key=names,
        exclusive=exclusive,
        hooks=_make_association_hooks(names, path),
    )


USER = ResourceTypeSpec(
    "openstack:identity/user:User",
    "identity",
    "/users",
    "user",
    (
        REGION,
        NAME,
        DESCRIPTION,
        PropertySpec("defaultProjectId", computed=True),
        PropertySpec("domainId", computed=True),
        PropertySpec("enabled", bool, default=True),
        PropertySpec("extra", dict, api="", echo=True),
        PropertySpec("password", echo=True),
        *(_user_option_property(name) for name in _USER_OPTIONS),
    ),
    creation_time=no_creation_time,
    natural_key=("name", "domainId"),
    secret=frozenset({"password"}),
    hooks=TypeHooks(
        create=_create_user, update=_update_user, outputs=_read_inactivity_exemption, unapplied=_find_missing_exemption
    ),
)
KINDS = (
    ResourceTypeSpec(
        "openstack:identity/project:Project",
        "identity",
        "/projects",
        "project",
        (
            REGION,
            NAME,
            DESCRIPTION,
            PropertySpec("domainId", force_new=True, computed=True),
            PropertySpec("enabled", bool, default=True),
            PropertySpec("isDomain", bool, force_new=True),
            PropertySpec("parentId", force_new=True, computed=True),
            PropertySpec("tags", list, normalize=normalize_set),
        ),
        creation_time=no_creation_time,
        natural_key=("name", "domainId"),
        update_method="PATCH",
        hooks=TypeHooks(delete=_delete_project),
    ),
    USER,
    ResourceTypeSpec(
        "openstack:identity/groupV3:GroupV3",
        "identity",
        "/groups",
        "group",
        (REGION, NAME, DESCRIPTION, PropertySpec("domainId", force_new=True, computed=True)),
        creation_time=no_creation_time,
        natural_key=("name", "domainId"),
        update_method="PATCH",
    ),
    ResourceTypeSpec(
        "openstack:identity/role:Role",
        "identity",
        "/roles",
        "role",
        (REGION, NAME, PropertySpec("domainId", computed=True)),
        creation_time=no_creation_time,
        natural_key=("name", "domainId"),
        update_method="PATCH",
        token_defaults={},
    ),
    _make_association_spec(
        "openstack:identity/roleAssignment:RoleAssignment",
        "role_assignment",
        ("domainId", "projectId", "groupId", "userId", "roleId"),
        _role_path,
        exclusive=(("domainId", "projectId"), ("groupId", "userId")),
    ),
    _make_association_spec(
        "openstack:identity/userMembershipV3:UserMembershipV3", "membership", ("userId", "groupId"), _membership_path
    ),
)
