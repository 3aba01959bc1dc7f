"""Ansible variables for package repositories, filled from the offline package bundle on the Ansible controller."""

from typing import Any

from inventories.hosts import HostRegistry, PlannedHost

ROLES = ("repository",)
DATA = None


def variables(registry: HostRegistry, host: PlannedHost) -> dict[str, Any]:
    filled = {} if registry.bundle is None else {"repository_bundle": str(registry.bundle)}
    return {"repository_address": host.address, **filled}
