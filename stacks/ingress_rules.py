"""Computes servers' security group rules: common ones, those of each service kind, and the topology's `openings`."""

from collections.abc import Iterable
from dataclasses import dataclass

from stacks.fixed_ips import fixed_addresses
from stacks.inputs import IngressRuleInput
from topology.addressing.addresses import AddressPlan
from topology.addressing.server_slots import name_address_owner
from topology.derived.application_traffic import (
    NAMED_ZONE,
    department_zones,
    get_service_zone,
    list_floating_host_ranges,
    list_self_managed_ingress,
)
from topology.derived.applications import DeclaredApplication, find_application
from topology.derived.service_kind import (
    ANY,
    APPLICATION,
    DEPARTMENT,
    HOSTS,
    MANAGEMENT,
    NAMED_DEPARTMENT,
    NETWORK,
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
    openings = cloud.get_template(application.spec).openings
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
        IngressRuleInput(need.protocol, need.port, prefix, need.last_port)
        for need in needs
        for prefix in _source_prefixes(need.source, cloud, addresses, location)
    }
    return _sort_rules(found)


def _sort_rules(found: set[IngressRuleInput]) -> tuple[IngressRuleInput, ...]:
    return tuple(sorted(found, key=lambda o: (o.protocol, o.port or 0, o.prefix or "", o.last_port or 0)))


def _source_prefixes(
    source: str, cloud: Cloud, addresses: AddressPlan, location: ServerLocation
) -> tuple[str | None, ...]:
    if source in {ANY, f"{NETWORK}0.0.0.0/0"}:  # Neutron refuses the two forms together as duplicates.
        return (None,)
    if source.startswith((NETWORK, APPLICATION, NAMED_DEPARTMENT)):
        return resolve_flow_source(source, cloud, addresses)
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


def resolve_flow_source(source: str, cloud: Cloud, addresses: AddressPlan) -> tuple[str, ...]:
    """Return the CIDRs of a flow's source: a network, a department's subnets, or each server of an application."""
    name = source.partition(":")[2]
    if source.startswith(NETWORK):
        return (name,)
    if source.startswith(NAMED_DEPARTMENT):
        zones = department_zones(cloud, name)
        return tuple(str(addresses.subnet(zone, site, name)) for zone in zones for site in cloud.sites_of(name))
    application = find_application(cloud, name)
    assert application is not None
    zone = cloud.get_template(application.spec).zone
    wanted = name if application.is_managed else name_address_owner(application.key)
    return tuple(
        f"{address}/32"
        for site in cloud.sites_of(application.department)
        for (owner, _), address in fixed_addresses(cloud, addresses, application.department, zone, site).items()
        if owner == wanted
    )


def _global_prefixes(source: str, cloud: Cloud, site: str) -> tuple[str, ...]:
    """Return the CIDRs of an ingress rule's named source, for sources that are the same for every department."""
    if source == HOSTS:
        return (*_global_prefixes(TENANTS, cloud, site), *map(str, list_floating_host_ranges(cloud)))
    if source == TENANTS:
        return tuple(str(z.addresses) for z in cloud.zones.values() if z.kind == "tenant")
    return tuple(map(str, cloud.management_at(site) if source == MANAGEMENT else cloud.ranges_of(source)))
