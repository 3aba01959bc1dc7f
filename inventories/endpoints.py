"""The addresses at which applications reach their databases, and at which clients reach the applications."""

from typing import Any

from inventories.applications import ProxiedDatabase
from inventories.hosts import HostRegistry
from topology.addressing.server_slots import name_address_owner
from topology.derived.applications import DeclaredApplication
from topology.derived.hostnames import server_name
from topology.derived.service_kind import get_kind_spec
from topology.kinds.dns import get_write_port, list_proxied_databases
from topology.model import SiteRole


def list_database_proxies(
    registry: HostRegistry, dns_service: str | None, database_service: str, site: str | None = None
) -> list[dict[str, Any]]:
    """Return the name, site, address and write port of each proxy in front of a database, those at `site` first.

    The list is empty if there is no `dns` service, or if it does not proxy this database.
    """
    if dns_service is None or database_service not in list_proxied_databases(registry.cloud, dns_service):
        return []
    port = get_write_port(registry.cloud, dns_service, database_service)
    proxies = sorted(registry.of_service(dns_service), key=lambda proxy: proxy.site != site)
    return [{"name": proxy.name, "site": proxy.site, "address": proxy.address, "port": port} for proxy in proxies]


def describe_database(
    registry: HostRegistry, dns_service: str | None, database_service: str, name: str, secret_name: str
) -> dict[str, Any]:
    """Return a database's name, login role and proxies, in the format that `ProxiedDatabase.from_variable` reads."""
    kind = registry.cloud.services[database_service].kind
    return {
        "service": database_service,
        **({} if kind == ProxiedDatabase.kind else {"kind": kind}),
        "name": name,
        "user": get_kind_spec(kind).name_account(name),
        "secret_name": secret_name,
        "proxies": list_database_proxies(registry, dns_service, database_service),
    }


def list_instances(registry: HostRegistry, application: DeclaredApplication) -> list[dict[str, Any]]:
    """Return the name, site and address of each application server with a fixed IP, as `ApplicationInstance` fields.

    A self-managed application's servers have fixed IPs only if the application has a DNS name. They have the same names
    at every site, so each instance is named `SERVER.SITE`.
    """
    cloud = registry.cloud
    servers = [(host.name, host.site, host.address) for host in registry.of_service(application.name)]
    if not application.is_managed:
        servers = _list_self_managed_servers(registry, application) if application.is_routed else []
    return [
        {"name": name, "site": site, "address": address, "active": cloud.sites[site].role is SiteRole.ACTIVE}
        for name, site, address in servers
    ]


def _list_self_managed_servers(registry: HostRegistry, application: DeclaredApplication) -> list[tuple[str, str, str]]:
    cloud = registry.cloud
    zone = cloud.get_template(application.spec).zone
    owner, servers = name_address_owner(application.key), []
    for site in cloud.sites_of(application.department):
        planned = registry.find_fixed_addresses(application.department, zone, site)
        numbers = range(1, cloud.count_instances(application.spec, site) + 1)
        servers += [(f"{server_name(application.name, n)}.{site}", site, planned[owner, n]) for n in numbers]
    return servers
