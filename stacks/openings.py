"""Computes the ingress rules of servers: common rules, rules of each service kind, and declared `openings`."""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import dataclass

from stacks.inputs import Opening
from topology.addressing.addresses import AddressPlan
from topology.addressing.server_slots import servers_by_subnet
from topology.derived.service_kind import ANY, DEPARTMENT, MANAGEMENT, SERVICE, TENANTS, ZONE, Ingress, accepted
from topology.model import Cloud
from topology.model import Opening as Declared

OPERATOR_NEEDS = (
    Ingress("tcp", 22, MANAGEMENT, "operators and Ansible"),
    Ingress("tcp", 9100, MANAGEMENT, "host metrics"),
    Ingress("icmp", None, MANAGEMENT, "ping from operators"),
    Ingress("icmp", None, TENANTS, "path MTU discovery, and link latency measurement by the hosts"),
)


def declared(openings: Iterable[Declared]) -> tuple[Ingress, ...]:
    """Convert the `openings` of a template or service into ingress requirements."""
    return tuple(Ingress(o.protocol, o.port, o.source, "declared in the topology") for o in openings)


def of_service(cloud: Cloud, name: str) -> tuple[Ingress, ...]:
    """Return the ingress that a service's servers accept: what its kind requires plus what it declares."""
    return (*accepted(cloud, name), *declared(cloud.services[name].openings))


def shared(cloud: Cloud, site: str) -> tuple[Opening, ...]:
    """Return the ingress rules for all servers of a site. All departments share them in one security group."""
    found = {Opening(n.protocol, n.port, p) for n in OPERATOR_NEEDS for p in _wide_prefixes(n.source, cloud, site)}
    return _in_order(found)


@dataclass(frozen=True)
class Place:
    """The site, department and zone of the servers that ingress rules apply to."""

    site: str
    department: str
    zone: str


def resolve(needs: Iterable[Ingress], cloud: Cloud, addresses: AddressPlan, place: Place) -> tuple[Opening, ...]:
    """Return the sorted, distinct ingress rules for servers at a location, with sources resolved to prefixes."""
    found = {
        Opening(need.protocol, need.port, prefix)
        for need in needs
        for prefix in _prefixes(need.source, cloud, addresses, place)
    }
    return _in_order(found)


def _in_order(found: set[Opening]) -> tuple[Opening, ...]:
    return tuple(sorted(found, key=lambda o: (o.protocol, o.port or 0, o.prefix or "")))


def _prefixes(source: str, cloud: Cloud, addresses: AddressPlan, place: Place) -> tuple[str | None, ...]:
    if source == ANY:
        return (None,)
    if source.startswith(SERVICE):
        name = source.removeprefix(SERVICE)
        return tuple(
            str(addresses.subnet(zone, site, department))
            for (department, zone, site), servers in servers_by_subnet(cloud).items()
            if any(server.service == name for server in servers)
        )
    if source == DEPARTMENT:
        there = cloud.sites_of(place.department)
        return tuple(str(addresses.subnet(place.zone, site, place.department)) for site in there)
    return _wide_prefixes(place.zone if source == ZONE else source, cloud, place.site)


def _wide_prefixes(source: str, cloud: Cloud, site: str) -> tuple[str, ...]:
    """Return the prefixes of a source that is the same for every department."""
    if source == TENANTS:
        return tuple(str(z.addresses) for z in cloud.zones.values() if z.kind == "tenant")
    return tuple(map(str, cloud.management_at(site) if source == MANAGEMENT else cloud.ranges_of(source)))
