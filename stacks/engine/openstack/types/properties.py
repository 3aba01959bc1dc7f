"""Properties shared by several resource types."""

from __future__ import annotations

from collections.abc import Mapping

from stacks.engine.openstack.canonical import normalize_set
from stacks.engine.openstack.specs import PropertySpec
from stacks.engine.openstack.types.tags import TAGS

REGION = PropertySpec("region", api="", force_new=True, computed=True, echo=True)
NAME = PropertySpec("name", autoname=True)
DESCRIPTION = PropertySpec("description")
VALUE_SPECS = PropertySpec("valueSpecs", dict, api="", force_new=True, echo=True)


TENANT = PropertySpec("tenantId", force_new=True, computed=True)
ADMIN_STATE = PropertySpec("adminStateUp", bool, computed=True)
AVAILABILITY_ZONES = PropertySpec("availabilityZoneHints", list, force_new=True, computed=True, normalize=normalize_set)
COMMON_PROPERTIES = (REGION, DESCRIPTION, TENANT, VALUE_SPECS, TAGS)
NAMED_PROPERTIES = (NAME, *COMMON_PROPERTIES)
TIMEOUT_MINUTES: Mapping[str, int] = {"create": 10, "delete": 10}
FIXED_ADDRESS = {"subnetId": "subnet_id", "ipAddress": "ip_address"}
"""Maps the keys of a fixed IP to their API names."""
