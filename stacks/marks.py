"""Labels each OpenStack object with an ownership mark, `govcloud <stack>`, that names the stack that created it."""

from collections.abc import Mapping
from dataclasses import dataclass
from typing import Any, Literal

import pulumi

from stacks import names

MarkField = Literal["description", "metadata", "properties"]


@dataclass(frozen=True)
class MarkLocation:
    """The field, such as the description, in which a resource type stores its ownership mark `govcloud <stack>`.

    If the type has no suitable field, `field` is None and `reason` says how the owner is determined instead.
    """

    type: str
    field: MarkField | None
    reason: str = ""


MARK_LOCATIONS = (
    MarkLocation("identity/project:Project", "description"),
    MarkLocation("identity/user:User", "description"),
    MarkLocation("identity/groupV3:GroupV3", "description"),
    MarkLocation("identity/roleAssignment:RoleAssignment", None, "an association: its project is marked"),
    MarkLocation("compute/flavor:Flavor", "description"),
    MarkLocation("compute/instance:Instance", "metadata", "a description needs a later version of the API"),
    MarkLocation("compute/keypair:Keypair", None, "has no field for it: the account that owns it is marked"),
    MarkLocation("compute/serverGroup:ServerGroup", None, "has no field for it: its project is marked"),
    MarkLocation("compute/volumeAttach:VolumeAttach", None, "an association: its volume and its server are marked"),
    MarkLocation("compute/quotaSetV2:QuotaSetV2", None, "a setting of its project, which is marked"),
    MarkLocation("blockstorage/quoteSetV3:QuoteSetV3", None, "a setting of its project, which is marked"),
    MarkLocation("blockstorage/volume:Volume", "description", "Cinder changes the metadata of attached volumes"),
    MarkLocation("images/image:Image", "properties", "has no description"),
    MarkLocation("networking/network:Network", "description"),
    MarkLocation("networking/subnet:Subnet", "description"),
    MarkLocation("networking/router:Router", "description"),
    MarkLocation("networking/routerInterface:RouterInterface", None, "an association: its router is marked"),
    MarkLocation("networking/port:Port", "description"),
    MarkLocation(
        "networking/floatingIp:FloatingIp", "description", "has no name, so its server's name follows the mark"
    ),
    MarkLocation(
        "networking/floatingIpAssociate:FloatingIpAssociate", None, "an association: its floating IP is marked"
    ),
    MarkLocation("networking/secGroup:SecGroup", "description"),
    MarkLocation(
        "networking/secGroupRule:SecGroupRule", None, "a new description would replace it: its group is marked"
    ),
    MarkLocation("networking/quotaV2:QuotaV2", None, "a setting of its project, which is marked"),
    MarkLocation("networking/rbacPolicyV2:RbacPolicyV2", None, "an association: the group that it shares is marked"),
)
_FIELDS = {f"openstack:{row.type}": row.field for row in MARK_LOCATIONS if row.field}


def mark_resources(stack: str) -> pulumi.ResourceTransformation:
    """Return a Pulumi transformation that labels each resource with its owner, as the text `govcloud <stack>`."""
    mark = names.owner_mark(stack)

    def transform(args: pulumi.ResourceTransformationArgs) -> pulumi.ResourceTransformationResult | None:
        field = _FIELDS.get(args.type_)
        if field is None:
            return None
        return pulumi.ResourceTransformationResult({**args.props, field: _add_mark(field, args.props, mark)}, args.opts)

    return transform


def _add_mark(field: MarkField, inputs: Mapping[str, Any], mark: str) -> str | dict[str, Any]:
    existing = inputs.get(field)
    if field == "description":
        return f"{mark} {existing}" if existing else mark
    return {**(existing or {}), names.PROJECT: mark}
