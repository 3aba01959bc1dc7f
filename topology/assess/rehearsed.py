"""Determines which drills must be repeated because a topology change invalidates their results."""

from __future__ import annotations

from collections.abc import Iterable, Iterator

from topology.derived.service_kind import kind_of
from topology.language.drill_requirements import REHEARSALS
from topology.model import Cloud

_HOST = "primary-host"
_NO_MATTER = {"title", "openings", "image", "volume_gb"}


def owed(before: Cloud, after: Cloud, scenarios: Iterable[str]) -> Iterator[str]:
    """Yield the scenarios whose results the change invalidates.

    Every scenario depends on the sites and on the databases, their dependencies and their clients. Scenarios that fail
    a site or a link also depend on the links. No drill involves departments or their applications.
    """
    services, lines = _services(before) != _services(after), _lines(before) != _lines(after)
    for scenario in dict.fromkeys(scenarios):
        gone = REHEARSALS[scenario].gone if scenario in REHEARSALS else ()
        if services or (lines and set(gone) - {_HOST}):
            yield scenario


def _services(cloud: Cloud) -> object:
    used = {name: service for name, service in cloud.services.items() if kind_of(service.kind).drilled}
    tiers = {service.tier: cloud.tiers[service.tier] for service in used.values() if service.tier}
    sites = {name: (site.role, site.city, site.power) for name, site in cloud.sites.items()}
    return {name: one.model_dump(exclude=_NO_MATTER) for name, one in used.items()}, tiers, sites


def _lines(cloud: Cloud) -> object:
    return sorted(cloud.links, key=repr)
