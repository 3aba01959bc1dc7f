"""Which drills a changed topology owes again: what they showed was shown of something else."""

from __future__ import annotations

from collections.abc import Iterable, Iterator

from topology.derived.service_kind import kind_of
from topology.language.drill_requirements import REHEARSALS
from topology.model import Cloud

_HOST = "primary-host"
_NO_MATTER = {"title", "openings", "image", "volume_gb"}


def owed(before: Cloud, after: Cloud, scenarios: Iterable[str]) -> Iterator[str]:
    """Yield those of the scenarios whose evidence a change voids.

    Each rests on the databases, what they stand on and who uses them, and on the sites; those that take a site or a
    line away rest on the lines too. Departments and their applications are in no drill.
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
