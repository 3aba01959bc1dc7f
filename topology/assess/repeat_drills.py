"""Determines which drills must be repeated because a topology change invalidates their results."""

from __future__ import annotations

from collections.abc import Iterable, Iterator

from topology.derived.applications import list_applications
from topology.derived.service_kind import get_kind_spec
from topology.language.drill_requirements import SCENARIO_REQUIREMENTS
from topology.model import Cloud

_HOST_TARGETS = {"primary-host", "host"}
_IRRELEVANT_KEYS = {"title", "renamed_from", "openings", "image", "volume_gb", "drills", "rehearse_every"}


def list_drills_to_repeat(before: Cloud, after: Cloud, scenarios: Iterable[str]) -> Iterator[str]:
    """Yield the scenarios whose results the change invalidates.

    Every scenario depends on the sites and on the databases, their dependencies and their clients. Scenarios that fail
    a site or a link also depend on the links. A department's application counts as a client if it has a probe.
    """
    services, lines = (
        _fingerprint_services(before) != _fingerprint_services(after),
        _fingerprint_links(before) != _fingerprint_links(after),
    )
    for scenario in dict.fromkeys(scenarios):
        gone = SCENARIO_REQUIREMENTS[scenario].gone if scenario in SCENARIO_REQUIREMENTS else ()
        if services or (lines and set(gone) - _HOST_TARGETS):
            yield scenario


def _fingerprint_services(cloud: Cloud) -> object:
    used = {name: service for name, service in cloud.declared_services.items() if get_kind_spec(service.kind).drilled}
    objectives = {name: tier.model_dump(exclude=_IRRELEVANT_KEYS) for name, tier in cloud.tiers.items()}
    tiers = {service.tier: objectives[service.tier] for service in used.values() if service.tier}
    sites = {name: (site.role, site.city, site.power) for name, site in cloud.sites.items()}
    probed = {
        one.name: (one.spec.model_dump(exclude=_IRRELEVANT_KEYS), objectives[one.spec.tier])
        for one in list_applications(cloud)
        if one.spec.probe
    }
    return {name: one.model_dump(exclude=_IRRELEVANT_KEYS) for name, one in used.items()}, tiers, sites, probed


def _fingerprint_links(cloud: Cloud) -> object:
    return sorted(cloud.links, key=repr)
