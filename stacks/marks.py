"""Adds an ownership mark to each OpenStack object, so that its stack can be identified at the site."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass
from typing import Any, Literal

import pulumi

from stacks import names

Field = Literal["description", "metadata", "properties"]


@dataclass(frozen=True)
class Mark:
    """The field that holds the mark of a resource type. If `field` is None, `reason` says how it is identified."""

    type: str
    field: Field | None
    reason: str = ""


MARKS = (
    Mark("identity/project:Project", "description"),
    Mark("identity/user:User", "description"),
    Mark("identity/groupV3:GroupV3", "description"),
    Mark("identity/roleAssignment:RoleAssignment", None, "an association: its project is marked"),
    Mark("compute/flavor:Flavor", "description"),
    Mark("compute/instance:Instance", "metadata", "a description needs a later version of the API"),
    Mark("compute/keypair:Keypair", None, "has no field for it: the account that owns it is marked"),
    Mark("compute/serverGroup:ServerGroup", None, "has no field for it: its project is marked"),
    Mark("compute/volumeAttach:VolumeAttach", None, "an association: its volume and its server are marked"),
    Mark("compute/quotaSetV2:QuotaSetV2", None, "a setting of its project, which is marked"),
    Mark("blockstorage/quoteSetV3:QuoteSetV3", None, "a setting of its project, which is marked"),
    Mark("blockstorage/volume:Volume", "description", "Cinder changes the metadata of attached volumes"),
    Mark("images/image:Image", "properties", "has no description"),
    Mark("networking/network:Network", "description"),
    Mark("networking/subnet:Subnet", "description"),
    Mark("networking/router:Router", "description"),
    Mark("networking/routerInterface:RouterInterface", None, "an association: its router is marked"),
    Mark("networking/port:Port", "description"),
    Mark("networking/floatingIp:FloatingIp", "description", "has no name, so its server's name follows the mark"),
    Mark("networking/floatingIpAssociate:FloatingIpAssociate", None, "an association: its floating IP is marked"),
    Mark("networking/secGroup:SecGroup", "description"),
    Mark("networking/secGroupRule:SecGroupRule", None, "a new description would replace it: its group is marked"),
    Mark("networking/quotaV2:QuotaV2", None, "a setting of its project, which is marked"),
    Mark("networking/rbacPolicyV2:RbacPolicyV2", None, "an association: the group that it shares is marked"),
)
_FIELDS = {f"openstack:{row.type}": row.field for row in MARKS if row.field}


def marking(stack: str) -> pulumi.ResourceTransformation:
    """Return a Pulumi transformation that adds the stack's ownership mark to each resource's creation request."""
    mark = names.owner_mark(stack)

    def transform(args: pulumi.ResourceTransformationArgs) -> pulumi.ResourceTransformationResult | None:
        field = _FIELDS.get(args.type_)
        if field is None:
            return None
        return pulumi.ResourceTransformationResult({**args.props, field: _marked(field, args.props, mark)}, args.opts)

    return transform


def _marked(field: Field, given: Mapping[str, Any], mark: str) -> str | dict[str, Any]:
    there = given.get(field)
    if field == "description":
        return f"{mark} {there}" if there else mark
    return {**(there or {}), names.PROJECT: mark}
