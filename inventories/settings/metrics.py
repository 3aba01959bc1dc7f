"""Ansible variables for latency measurement: every host pings one host at each other site."""

from itertools import chain
from typing import Any

from inventories.hosts import HostRegistry, PlannedHost
from topology.derived.distances import round_trips


def variables(registry: HostRegistry, host: PlannedHost) -> dict[str, Any]:
    return {"base_targets": _list_ping_targets(registry, host)}


def _list_ping_targets(registry: HostRegistry, host: PlannedHost) -> list[dict[str, Any]]:
    known = round_trips(registry.cloud)
    targets = []
    for site in registry.cloud.sites:
        milliseconds = known.get(frozenset({host.site, site}))
        target = next((other for other in chain(registry.of_kind("etcd"), registry.hosts) if other.site == site), None)
        if site != host.site and milliseconds is not None and target:
            targets.append({"site": site, "address": target.address, "declared_ms": _int_if_whole(milliseconds)})
    return targets


def _int_if_whole(milliseconds: float) -> float | int:
    return int(milliseconds) if milliseconds == int(milliseconds) else milliseconds
