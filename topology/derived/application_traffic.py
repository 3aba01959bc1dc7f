"""Derives the network connections of the departments' applications, and the ingress rules that allow them.

Rules name whole zones instead of the applications' subnets. Their number then does not grow with the number of
applications, and adding an application rarely changes the stack of the platform's department.
"""

from collections.abc import Iterable, Iterator, Mapping
from ipaddress import IPv4Network

from topology.derived.applications import DeclaredApplication, find_application, find_dns_service, list_applications
from topology.derived.cloud_cache import cache_per_cloud
from topology.derived.network_flows import list_flow_ingress
from topology.derived.service_kind import MANAGEMENT, NETWORK, SERVICE, KindIngressRule, select_services
from topology.kind_names import MANAGED_APPLICATION
from topology.model import Cloud

NAMED_ZONE = "zone:"
"""The prefix that marks an ingress rule's source as a zone name, since a zone could be named `any` or `zone`."""


@cache_per_cloud
def _index_needs(cloud: Cloud) -> Mapping[tuple[str, str], tuple[DeclaredApplication, ...]]:
    """Return an index from each ("service", NAME) and ("application", NAME) to the applications that depend on it.

    Every managed application is a service, so a search for each service would take quadratic time.
    """
    index: dict[tuple[str, str], dict[str, DeclaredApplication]] = {}
    for application in list_applications(cloud):
        for need in application.list_needs():
            for kind, name in (("service", need.service), ("application", need.spec.application)):
                if name:
                    index.setdefault((kind, name), {})[application.name] = application
    return {key: tuple(applications.values()) for key, applications in index.items()}


def _list_needing(cloud: Cloud, kind: str, name: str) -> tuple[DeclaredApplication, ...]:
    return _index_needs(cloud).get((kind, name), ())


def get_service_zone(cloud: Cloud, service: str) -> str:
    """Return a service's zone, which defaults to the first tenant zone in the file."""
    return cloud.services[service].zone or next(name for name, zone in cloud.zones.items() if zone.kind == "tenant")


def department_zones(cloud: Cloud, department: str) -> tuple[str, ...]:
    """Return the network zones that a department's applications and services use. They are the same at every site."""
    used = {cloud.get_template(a).zone for a in cloud.departments[department].applications.values()}
    used |= {get_service_zone(cloud, name) for name, one in cloud.services.items() if one.department == department}
    return tuple(zone for zone in cloud.zones if zone in used)


def list_client_applications(cloud: Cloud, service: str) -> tuple[DeclaredApplication, ...]:
    """Return the applications that keep data in a database or object store service."""
    return _list_needing(cloud, "service", service)


def list_needed_services(cloud: Cloud, dns_service: str, kind: str) -> tuple[str, ...]:
    """Return, in file order, the services of `kind` that hold data for the applications using a `dns` service."""
    return tuple(
        name
        for name in select_services(cloud, kind)
        if any(
            find_dns_service(cloud, application) == dns_service for application in list_client_applications(cloud, name)
        )
    )


def list_naming_services(cloud: Cloud, service: str) -> tuple[str, ...]:
    """Return the `dns` services that publish `SERVICE.CLOUD.internal` for a database or object store service."""
    found = (find_dns_service(cloud, application) for application in list_client_applications(cloud, service))
    return tuple(name for name in dict.fromkeys(found) if name and name in cloud.services)


def list_store_databases(cloud: Cloud, store: str) -> set[str]:
    """Return the names of the PostgreSQL services that the client applications of the object store `store` also use."""
    return {need.service or "" for one in list_client_applications(cloud, store) for need in one.list_needs("database")}


def list_source_zones(cloud: Cloud, application: DeclaredApplication) -> tuple[str, ...]:
    """Return the zones from whose addresses an application's connections arrive.

    The router translates a server's address to its floating IP for every destination outside its own subnet.
    """
    if not application.spec.template:
        return tuple(name for name in application.spec.clients if name in cloud.zones)
    template = cloud.get_template(application.spec)
    edges = [name for name, zone in cloud.zones.items() if zone.kind == "edge"] if template.floating else []
    return (template.zone, *edges[:1])


def list_client_networks(cloud: Cloud, application: DeclaredApplication) -> tuple[IPv4Network, ...]:
    """Return the networks of the external systems among an application's `clients`."""
    systems = filter(None, map(cloud.external_systems.get, application.spec.clients))
    return tuple(network for system in systems for network in system.networks)


def list_floating_host_ranges(cloud: Cloud) -> tuple[IPv4Network, ...]:
    """Return the floating IP ranges from which hosts of managed applications connect; () if no host has one."""
    managed = filter(None, (find_application(cloud, name) for name in cloud.of_kind(MANAGED_APPLICATION)))
    edge = next((zone for one in managed for zone in list_source_zones(cloud, one)[1:]), None)
    return cloud.ranges_of(edge) if edge else ()


def admit_applications(
    cloud: Cloud, applications: Iterable[DeclaredApplication], port: int, open_zone: str = ""
) -> Iterator[KindIngressRule]:
    """Yield the ingress rules that open `port` to the zones and external clients of the given applications.

    `open_zone` is skipped, because the port is already open to that zone.
    """
    sources: list[str] = []
    for application in applications:
        sources += (NAMED_ZONE + zone for zone in list_source_zones(cloud, application) if zone != open_zone)
        sources += (f"{NETWORK}{network}" for network in list_client_networks(cloud, application))
    yield from (KindIngressRule("tcp", port, source, "applications that need it") for source in dict.fromkeys(sources))


def admit_other_zones(
    cloud: Cloud, service: str, clients: Iterable[str], ports: Iterable[int], reason: str
) -> Iterator[KindIngressRule]:
    """Yield the ingress rules that open a service's `ports` to its client services in other network zones."""
    distant = [client for client in clients if get_service_zone(cloud, client) != get_service_zone(cloud, service)]
    yield from (KindIngressRule("tcp", port, SERVICE + client, reason) for port in ports for client in distant)


def list_dependent_applications(cloud: Cloud, name: str) -> tuple[DeclaredApplication, ...]:
    """Return the applications that depend on the application `name` (DEPARTMENT-APPLICATION)."""
    return _list_needing(cloud, "application", name)


def list_self_managed_ingress(cloud: Cloud, application: DeclaredApplication) -> Iterator[KindIngressRule]:
    """Yield the ingress rules for a self-managed application's port and network flows, but not its template's."""
    yield from list_flow_ingress(cloud, application.name)
    port = application.spec.port
    if port is None:
        return
    yield KindIngressRule("tcp", port, MANAGEMENT, "status, smoke tests and drills")
    for checker in filter(None, (find_dns_service(cloud, application), *cloud.of_kind("monitoring"))):
        yield KindIngressRule("tcp", port, SERVICE + checker, "health checks")
    yield from admit_applications(cloud, list_dependent_applications(cloud, application.name), port)
