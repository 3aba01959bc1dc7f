"""What a service stands on: which services of the cloud fill the needs of its kind."""

from __future__ import annotations

from collections.abc import Iterator
from itertools import islice

from topology.derived.service_kind import Need, kind_of
from topology.model import Cloud

FEW = 12


def candidates(cloud: Cloud, service: str, kind: str) -> tuple[str, ...]:
    """Return the services of a kind that a service may mean: those it lists, else all of the cloud, in its order."""
    of_kind = tuple(name for name in cloud.of_kind(kind) if name != service)
    listed = tuple(name for name in of_kind if name in cloud.services[service].uses)
    return listed or of_kind


def needed(cloud: Cloud) -> Iterator[tuple[str, Need, tuple[str, ...]]]:
    """Yield each need of each service with what may fill it, as `candidates` has it; of many only the first few."""
    services, of_kind = cloud.services, dict[str, list[str]]()
    for name, service in services.items():
        of_kind.setdefault(service.kind, []).append(name)
    for name, service in services.items():
        for need in kind_of(service.kind).needs:
            named = dict.fromkeys(service.uses)
            listed = [one for one in named if one in services and services[one].kind == need.kind]
            others = (one for one in listed or of_kind.get(need.kind, []) if one != name)
            yield name, need, tuple(islice(others, FEW))
