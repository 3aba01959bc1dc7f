"""Reads a site's free compute and storage capacity, counted as Nova's and Cinder's schedulers count it."""

from __future__ import annotations

import math
from collections.abc import Mapping
from typing import Any

from health.preflight.apis import OpenStackReader
from health.preflight.facts import CinderPool, FreeCapacity
from health.preflight.requirements import SiteRequirements

PLACEMENT_VERSION = "1.17"
"""The first Placement microversion that lists the traits of each candidate."""
HYPERVISOR_UUID_VERSION = "2.53"
"""The first Nova microversion in which a hypervisor's id is the UUID of its Placement resource provider."""
DISABLED_TRAIT = "COMPUTE_STATUS_DISABLED"
DEFAULT_OVERSUBSCRIPTION = 20.0
"""The `max_over_subscription_ratio` assumed for a thin-provisioned Cinder pool that does not report one."""


def read_free_capacity(apis: OpenStackReader) -> tuple[FreeCapacity, ...]:
    """Return the free capacity of each resource provider according to Placement; full and disabled ones are omitted."""
    query = {"resources": "VCPU:1,MEMORY_MB:1,DISK_GB:1"}
    summaries = apis.get("placement", "/allocation_candidates", query, PLACEMENT_VERSION)["provider_summaries"]
    listed = apis.list_all("compute", "/os-hypervisors/detail", "hypervisors", version=HYPERVISOR_UUID_VERSION)
    hypervisors = {raw["id"]: raw for raw in listed}
    return tuple(
        _parse_provider(summary["resources"], hypervisors.get(provider, {}))
        for provider, summary in summaries.items()
        if DISABLED_TRAIT not in summary.get("traits", ())
    )


def _parse_provider(resources: Mapping[str, Mapping[str, int]], hypervisor: Mapping[str, Any]) -> FreeCapacity:
    def count_free(kind: str) -> int:
        return max(0, resources[kind]["capacity"] - resources[kind]["used"]) if kind in resources else 0

    # Nova's fake driver stores no disks, so its hosts cannot be reporting one pool.
    may_share_disk = "DISK_GB" in resources and hypervisor.get("hypervisor_type", "fake") != "fake"
    return FreeCapacity(
        count_free("VCPU"),
        count_free("MEMORY_MB"),
        count_free("DISK_GB") if "DISK_GB" in resources else None,
        host=(hypervisor.get("service") or {}).get("host", ""),
        disk_size_gb=resources["DISK_GB"]["capacity"] if may_share_disk else None,
    )


def read_cinder_pools(apis: OpenStackReader, needs: SiteRequirements) -> tuple[CinderPool, ...]:
    """Return the Cinder pools available for the site's volumes, limited to its `volume_zone` if one is set."""
    if not needs.volumes_gb:
        return ()
    pools = apis.get("block-storage", "/scheduler-stats/get_pools", {"detail": "true"})["pools"]
    if zone := needs.declared.volume_zone:
        services = apis.get("block-storage", "/os-services", {"binary": "cinder-volume"})["services"]
        here = {service["host"] for service in services if service["zone"] == zone}
        elsewhere = {service["host"] for service in services} - here
        # The pools of a clustered backend carry the cluster's name, so only those known to be elsewhere are dropped.
        pools = [pool for pool in pools if here and pool["name"].partition("#")[0] not in elsewhere]
    return tuple(parse_cinder_pool(pool["name"], pool.get("capabilities") or {}) for pool in pools)


def parse_cinder_pool(name: str, capabilities: Mapping[str, Any]) -> CinderPool:
    """Build a CinderPool from its reported capabilities, computing free space as Cinder's capacity filter does."""
    free, total = (_parse_number(capabilities.get(key)) for key in ("free_capacity_gb", "total_capacity_gb"))
    if free is None or "total_capacity_gb" not in capabilities:
        return CinderPool(name, free)
    reserved_percent = _parse_number(capabilities.get("reserved_percentage")) or 0.0
    if total is None:  # `infinite` or `unknown`: Cinder cannot compute a reserve, and refuses the pool if it has one
        return CinderPool(name, 0.0 if reserved_percent else None)
    usable = total - math.floor(total * reserved_percent / 100)
    allocated = capabilities.get("allocated_capacity_gb")
    provisioned = _parse_number(capabilities.get("provisioned_capacity_gb", allocated)) or 0.0
    if not capabilities.get("thin_provisioning_support"):
        return CinderPool(name, max(0.0, min(free, usable - provisioned)))
    reported = capabilities.get("max_over_subscription_ratio")
    ratio = _parse_number(reported) or DEFAULT_OVERSUBSCRIPTION
    if reported == "auto" and provisioned:
        ratio = 1 + provisioned / (total - free + 1)
    return CinderPool(name, max(0.0, usable * ratio - provisioned) if ratio >= 1 else 0.0, physical_gb=free)


def _parse_number(value: Any) -> float | None:
    """Parse a Cinder driver's numeric or string value as a float; return None for words such as `infinite`."""
    try:
        number = float(value)
    except (TypeError, ValueError):
        return None
    return number if math.isfinite(number) else None
