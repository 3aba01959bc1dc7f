"""Finds the applications and services whose servers are larger than their measured peak load needs."""

from collections import defaultdict
from collections.abc import Sequence
from dataclasses import dataclass, replace
from datetime import datetime
from decimal import Decimal
from math import ceil
from typing import Literal

from operations.usage.readings import MIB_PER_GIB, build_load_key
from operations.usage.store import DAY_S, ServerLoad, UsageStore
from topology.derived.hostnames import server_name
from topology.derived.prices import compute_yearly_cost, find_prices
from topology.derived.service_kind import is_database
from topology.diagnostics.rules import Path
from topology.model import Cloud, FlavorSize, SiteRole
from topology.review.context import ReviewContext, ServerSet

TARGET_LOAD = 0.7
"""The share of the advised size that the measured peak may use."""
MIN_MEMORY_COVERAGE = 0.9
"""Less memory is advised only if the memory measurements cover this share of the time that the CPU ones cover."""


@dataclass(frozen=True)
class SizeAdvice:
    """The right-sizing advice for an application or service: its measured load, and the flavor that is enough for it.

    Each of its servers was measured for at least `hours`. Loads are fractions of the `declared` flavor. `advised` is
    None if the servers were not measured for long enough.
    """

    name: str
    path: Path
    declared: FlavorSize
    hours: float
    mean_cpu: float | None = None
    peak_cpu: float | None = None
    peak_memory: float | None = None
    advised: FlavorSize | None = None
    yearly_savings: Decimal | None = None

    @property
    def verdict(self) -> Literal["unknown", "keep", "shrink"]:
        if self.advised is None:
            return "unknown"
        return "keep" if self.advised == self.declared else "shrink"


def advise_sizes(cloud: Cloud, store: UsageStore, now: datetime, days: int, min_hours: float) -> list[SizeAdvice]:
    """Return advice for every application and service, from the load of the last `days` days."""
    loads = store.sum_loads(now.timestamp() - days * DAY_S)
    measured = {
        (site, one.department, one.name, one.amounts["vcpu_hour"], one.amounts["ram_gb_hour"]): load
        for site in cloud.sites
        if (reading := store.find_last_reading(f"{site}/servers"))
        for key, one in reading.resources.items()
        if one.is_running and (load := loads.get(build_load_key(key, one)))
    }
    workloads = defaultdict[Path, list[ServerSet]](list)
    for servers in ReviewContext(cloud).server_sets:
        workloads[servers.path].append(servers)
    result, prices = [], find_prices(cloud, now.date())
    for path, sets in workloads.items():
        name, size = "-".join(map(str, path[1::2])), sets[0].flavor
        found = [
            measured.get(
                (
                    one.site,
                    one.department,
                    server_name(f"{name}-{one.site}" if one.service else name, number),
                    size.vcpus,
                    size.ram_gb * MIB_PER_GIB,
                )
            )
            for one in sets
            for number in range(1, one.servers + 1)
        ]
        hours = min(one.seconds if one else 0 for one in found) / 3600
        advice = SizeAdvice(cloud.current_names.translate_application(name), path, size, hours)
        if hours and hours >= min_hours:
            advice = _choose_size(cloud, advice, sets, list(filter(None, found)))
        if advice.advised and prices:
            freed = {
                "vcpu_hour": len(found) * (size.vcpus - advice.advised.vcpus),
                "ram_gb_hour": len(found) * (size.ram_gb - advice.advised.ram_gb),
            }
            advice = replace(advice, yearly_savings=compute_yearly_cost(freed, prices))
        result.append(advice)
    return result


def _choose_size(
    cloud: Cloud, advice: SizeAdvice, sets: Sequence[ServerSet], loads: Sequence[ServerLoad]
) -> SizeAdvice:
    """Return `advice` with the loads filled in, and the smallest flavor that keeps the peak within TARGET_LOAD."""
    size, peaks = advice.declared, [load.peak_vcpus for load in loads]
    vcpus = ceil(max(*peaks, sum(peaks) / _count_survivors(cloud, sets)) / TARGET_LOAD)
    has_memory = all(load.memory_seconds >= MIN_MEMORY_COVERAGE * load.seconds for load in loads)
    peak_gb = max(load.peak_mib for load in loads) / MIB_PER_GIB
    ram_gb = max(ceil(peak_gb / TARGET_LOAD), _find_minimum_ram_gb(cloud, sets[0])) if has_memory else size.ram_gb
    return replace(
        advice,
        mean_cpu=sum(load.cpu_seconds for load in loads) / sum(load.seconds for load in loads) / size.vcpus,
        peak_cpu=max(peaks) / size.vcpus,
        peak_memory=peak_gb / size.ram_gb if has_memory else None,
        advised=FlavorSize(vcpus=min(max(vcpus, 1), size.vcpus), ram_gb=min(ram_gb, size.ram_gb), disk_gb=size.disk_gb),
    )


def _count_survivors(cloud: Cloud, sets: Sequence[ServerSet]) -> int:
    """Return the fewest servers left to carry the load after the loss of one server, one site or all active sites."""
    active = [one.servers for one in sets if cloud.sites[one.site].role is SiteRole.ACTIVE]
    standby = [one.servers for one in sets if cloud.sites[one.site].role is SiteRole.DR]
    return max(1, min([sum(active) - (max(active) if len(active) > 1 else 1), *standby]))


def _find_minimum_ram_gb(cloud: Cloud, servers: ServerSet) -> int:
    if service := cloud.services.get(servers.service):
        if is_database(service):  # It depends on the page cache, which the kernel reports as available.
            return servers.flavor.ram_gb
        image = service.image
    else:
        image = cloud.get_template(cloud.departments[servers.department].applications[str(servers.path[-1])]).image
    return max(1, ceil(cloud.images[image].min_ram_mb / MIB_PER_GIB))
