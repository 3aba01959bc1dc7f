"""Every resource type the provider supports."""

from collections.abc import Mapping

from stacks.engine.openstack.specs import ResourceTypeSpec
from stacks.engine.openstack.types import compute, identity, image, instance, network, port, routing, storage

_MODULES = (identity, compute, instance, storage, network, port, routing, image)
KINDS: Mapping[str, ResourceTypeSpec] = {kind.type: kind for module in _MODULES for kind in module.KINDS}
