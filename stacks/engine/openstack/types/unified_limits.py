"""Supports Nova's unified limits, under which Nova ignores quota updates and enforces limits stored in Keystone."""

from __future__ import annotations

from stacks.engine.openstack.api import OpenStackApi
from stacks.engine.openstack.specs import ApiObject

PROJECT_LIMITS = {"cores": "class:VCPU", "ram": "class:MEMORY_MB", "instances": "servers"}
"""The Keystone limit name of each Nova quota that can be set per project. Nova's other quotas are site-wide."""


def find_registered_limits(api: OpenStackApi) -> dict[str, ApiObject]:
    """Return Nova's registered limits in this region by name. A site that does not use unified limits has none."""
    registered = (api.get_or_none("identity", "/registered_limits") or {}).get("registered_limits")
    if not registered:
        return {}
    nova = {service["id"] for service in api.list_all("identity", "/services", "services", {"type": "compute"})}
    here = [
        limit
        for limit in registered
        if limit["service_id"] in nova and (not api.region or limit.get("region_id") in {api.region, None})
    ]
    # A limit for the region takes precedence over one without a region.
    return {limit["resource_name"]: limit for limit in sorted(here, key=lambda limit: bool(limit.get("region_id")))}


def write_project_limits(api: OpenStackApi, project: str, quotas: ApiObject, registered: dict[str, ApiObject]) -> None:
    """Store a project's Nova quotas as Keystone limits. Keystone deletes them with the project."""
    existing = api.list_all("identity", "/limits", "limits", {"project_id": project})
    for quota, name in PROJECT_LIMITS.items():
        if quota not in quotas or name not in registered:
            continue
        key = {field: registered[name].get(field) for field in ("service_id", "region_id", "resource_name")}
        key["project_id"] = project
        found = next((limit for limit in existing if all(limit.get(field) == key[field] for field in key)), None)
        if found:
            api.send("PATCH", "identity", f"/limits/{found['id']}", {"limit": {"resource_limit": quotas[quota]}})
        else:
            limit = {field: value for field, value in key.items() if value} | {"resource_limit": quotas[quota]}
            api.send("POST", "identity", "/limits", {"limits": [limit]})
