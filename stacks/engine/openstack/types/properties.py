"""Properties shared by the resource types of several services."""

from __future__ import annotations

from stacks.engine.openstack.specs import PropertySpec

REGION = PropertySpec("region", api="", force_new=True, computed=True, echo=True)
NAME = PropertySpec("name", autoname=True)
DESCRIPTION = PropertySpec("description")
VALUE_SPECS = PropertySpec("valueSpecs", dict, api="", force_new=True, echo=True)
