"""Ansible variables for the DNS (GSLB) servers, which resolve each application's name to healthy instances."""

from typing import Any

from inventories.applications import APPLICATIONS_VARIABLE
from inventories.dependencies import list_dependents
from inventories.hosts import HostRegistry, PlannedHost
from inventories.settings import haproxy
from inventories.settings.app import HEALTH_PATH, HEALTH_PORT
from inventories.settings.named_applications import describe_applications, list_dns_records
from topology.derived.hostnames import service_domain
from topology.derived.timings import DNS_CHECK_SECONDS
from topology.model import SiteRole

ROLES = ("dns", "haproxy")
DATA = None


def variables(registry: HostRegistry, host: PlannedHost) -> dict[str, Any]:
    service = registry.service(host)
    records, applications = list_dns_records(registry, host.service), describe_applications(registry, host.service)
    return {
        "dns_address": host.address,
        "dns_domain": service_domain(registry.cloud),
        "dns_ttl": int(service.ttl),
        "dns_check_interval": DNS_CHECK_SECONDS,
        "dns_servers": [other.peer for other in registry.of_service(host.service)],
        "dns_hosts": [other.peer for other in registry.hosts],
        "dns_names": [_name_settings(registry, app) for app in list_dependents(registry.cloud, host.service, "app")],
        **({"dns_application_names": records} if records else {}),
        **({APPLICATIONS_VARIABLE: applications} if applications else {}),
        **haproxy.variables(registry, host),
    }


def _name_settings(registry: HostRegistry, app: str) -> dict[str, Any]:
    """Return the GSLB settings of an application's DNS name: its health check and its addresses.

    `groups` holds two address lists: the instances at the active sites, then the DR instances as a fallback.
    """
    roles = (SiteRole.ACTIVE, SiteRole.DR)
    groups = [[host.address for host in registry.of_site_role(app, role)] for role in roles]
    return {"name": app, "port": HEALTH_PORT, "path": HEALTH_PATH, "groups": groups}
