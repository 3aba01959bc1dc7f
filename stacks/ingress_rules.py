"""Computes servers' security group rules: common ones, those of each service kind, and the topology's `openings`."""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import dataclass

from stacks.inputs import IngressRuleInput
from topology.addressing.addresses import AddressPlan
from topology.derived.application_traffic import (
    NAMED_ZONE,
    get_service_zone,
    list_floating_host_ranges,
    list_self_managed_ingress,
)
from topology.derived.applications import DeclaredApplication
from topology.derived.service_kind import (
    ANY,
    DEPARTMENT,
    HOSTS,
    MANAGEMENT,
    SERVICE,
    TENANTS,
    ZONE,
    KindIngressRule,
    list_ingress_rules,
)
from topology.model import Cloud, Opening

COMMON_INGRESS = (
    KindIngressRule("tcp", 22, MANAGEMENT, "operators and Ansible"),
    KindIngressRule("tcp", 9100, MANAGEMENT, "host metrics"),
    KindIngressRule("icmp", None, MANAGEMENT, "ping from operators"),
    KindIngressRule("icmp", None, TENANTS, "path MTU discovery, and link latency measurement by the hosts"),
)


def declared_ingress(openings: Iterable[Opening]) -> tuple[KindIngressRule, ...]:
    """Convert the ports listed under `openings` in the topology for a template or service into ingress rules."""
    return tuple(KindIngressRule(o.protocol, o.port, o.source, "declared in the topology") for o in openings)


def service_ingress(cloud: Cloud, name: str) -> tuple[KindIngressRule, ...]:
    """Return the ingress rules of a service: those its kind (such as PostgreSQL) needs, plus its `openings`."""
    return (*list_ingress_rules(cloud, name), *declared_ingress(cloud.services[name].openings))


def application_ingress(cloud: Cloud, application: DeclaredApplication) -> tuple[KindIngressRule, ...]:
    """Return the ingress rules for an application that its department installs itself (self-managed).

    They allow the application's `port` and the ports under its template's `openings`.
    """
    openings = cloud.templates[application.spec.template].openings
    return (*list_self_managed_ingress(cloud, application), *declared_ingress(openings))


def shared_ingress_rules(cloud: Cloud, site: str) -> tuple[IngressRuleInput, ...]:
    """Return the ingress rules for all servers of a site. All departments share them in one security group."""
    found = {
        IngressRuleInput(n.protocol, n.port, p) for n in COMMON_INGRESS for p in _global_prefixes(n.source, cloud, site)
    }
    return _sort_rules(found)


@dataclass(frozen=True)
class ServerLocation:
    """The site, department and zone of the servers that ingress rules apply to."""

    site: str
    department: str
    zone: str


def resolve_ingress_rules(
    needs: Iterable[KindIngressRule], cloud: Cloud, addresses: AddressPlan, location: ServerLocation
) -> tuple[IngressRuleInput, ...]:
    """Return the sorted, distinct ingress rules for servers at a location, with sources resolved to prefixes."""
    found = {
        IngressRuleInput(need.protocol, need.port, prefix)
        for need in needs
        for prefix in _source_prefixes(need.source, cloud, addresses, location)
    }
    return _sort_rules(found)


def _sort_rules(found: set[IngressRuleInput]) -> tuple[IngressRuleInput, ...]:
    return tuple(sorted(found, key=lambda o: (o.protocol, o.port or 0, o.prefix or "")))


def _source_prefixes(
    source: str, cloud: Cloud, addresses: AddressPlan, location: ServerLocation
) -> tuple[str | None, ...]:
    if source == ANY:
        return (None,)
    if source.startswith(SERVICE):
        name = source.removeprefix(SERVICE)
        service, zone = cloud.services[name], get_service_zone(cloud, name)
        sites = tuple(site for site, count in service.placement.items() if count)
        return tuple(str(addresses.subnet(zone, site, service.department)) for site in sites)
    if source.startswith(NAMED_ZONE):
        return tuple(map(str, cloud.ranges_of(source.removeprefix(NAMED_ZONE))))
    if source == DEPARTMENT:
        sites = cloud.sites_of(location.department)
        return tuple(str(addresses.subnet(location.zone, site, location.department)) for site in sites)
    return _global_prefixes(location.zone if source == ZONE else source, cloud, location.site)


def _global_prefixes(source: str, cloud: Cloud, site: str) -> tuple[str, ...]:
    """Return the CIDRs of an ingress rule's named source, for sources that are the same for every department."""
    if source == HOSTS:
        return (*_global_prefixes(TENANTS, cloud, site), *map(str, list_floating_host_ranges(cloud)))
    if source == TENANTS:
        return tuple(str(z.addresses) for z in cloud.zones.values() if z.kind == "tenant")
    return tuple(map(str, cloud.management_at(site) if source == MANAGEMENT else cloud.ranges_of(source)))
