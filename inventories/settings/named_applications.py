"""Ansible variables for the DNS hosts about the departments' applications: DNS records and probe settings."""

from collections.abc import Iterator, Sequence
from typing import Any
from urllib.parse import quote

from inventories.endpoints import describe_database, list_instances
from inventories.hosts import HostRegistry
from topology.derived.application_traffic import list_needed_services
from topology.derived.applications import (
    HEALTH_PORT,
    HTTPS_PORT,
    DeclaredApplication,
    find_dns_service,
    list_applications,
)
from topology.derived.service_kind import ANY_DATABASE
from topology.kinds import object_store
from topology.kinds.dns import STATUS_PORT
from topology.model import SiteRole

WRITABLE_PATH = "/writable/"
"""The database proxy's health check path. `/writable/NAME` returns 200 while the proxy routes NAME to a primary."""


def describe_applications(registry: HostRegistry, dns_service: str) -> list[dict[str, Any]]:
    """Describe each application with a DNS name or a probe, in the format of `DeployedApplication.from_variable`."""
    # The probe of existing servers runs only against their test boots.
    served = (one for one in _list_served_applications(registry, dns_service) if not one.spec.servers)
    return [_describe_application(registry, dns_service, one) for one in served if one.is_routed or one.spec.probe]


def list_dns_records(registry: HostRegistry, dns_service: str) -> list[dict[str, Any]]:
    """Return the health-checked DNS records of the applications, and of the services that they need.

    A name without any server gets no record.
    """
    routed = (one for one in _list_served_applications(registry, dns_service) if one.is_routed)
    records = (
        *(_build_application_record(registry, one) for one in routed),
        *_list_service_records(registry, dns_service),
    )
    return [record for record in records if any(record["groups"])]


def _list_served_applications(registry: HostRegistry, dns_service: str) -> list[DeclaredApplication]:
    return [one for one in list_applications(registry.cloud) if find_dns_service(registry.cloud, one) == dns_service]


def _describe_application(registry: HostRegistry, dns_service: str, application: DeclaredApplication) -> dict[str, Any]:
    spec, is_behind_proxy = application.spec, application.is_managed and application.is_routed
    return {
        "name": application.name,
        "title": application.deployed_title._asdict(),
        "tier": spec.tier,
        "is_managed": application.is_managed,
        "is_single_instance": spec.run == "one",
        "dns_service": dns_service,
        "dns_name": application.build_dns_name(registry.cloud) if application.is_routed else "",
        "port": HTTPS_PORT if is_behind_proxy else spec.port,
        "tls": is_behind_proxy or spec.tls,
        "user": spec.program.user if spec.program else "",
        "instances": list_instances(registry, application),
        "databases": {
            need.key: describe_database(registry, dns_service, str(need.service), need.storage_name, need.secret_name)
            for need in application.list_needs("database")
        },
        "secret_names": {need.key: need.secret_name for need in application.list_needs("secret")},
        "services": list(dict.fromkeys(need.service for need in application.list_needs() if need.service)),
        "probe": spec.probe and spec.probe.model_dump(mode="json", exclude_defaults=True),
    }


def _build_application_record(registry: HostRegistry, application: DeclaredApplication) -> dict[str, Any]:
    spec, name = application.spec, f"{application.key}.{application.department}"
    instances = list_instances(registry, application)
    groups = [[one["address"] for one in instances if one["active"] is active] for active in (True, False)]
    if application.is_managed:
        return _build_record(name, "http", HEALTH_PORT, "/health", groups)
    path = (spec.probe and spec.probe.ready) or "/"
    return _build_record(name, "https" if spec.tls else "http", spec.port, path, groups)


def _list_service_records(registry: HostRegistry, dns_service: str) -> Iterator[dict[str, Any]]:
    for database in list_needed_services(registry.cloud, dns_service, ANY_DATABASE):
        proxies = _group_addresses(registry, dns_service)
        yield _build_record(database, "http", STATUS_PORT, WRITABLE_PATH + database, proxies)
    for store in list_needed_services(registry.cloud, dns_service, "object-store"):
        yield _build_record(store, "https", object_store.PORT, "/_status", _group_addresses(registry, store))


def _group_addresses(registry: HostRegistry, service: str) -> list[list[str]]:
    return [[host.address for host in registry.of_site_role(service, role)] for role in (SiteRole.ACTIVE, SiteRole.DR)]


def _build_record(
    name: str, scheme: str, port: int | None, path: str, groups: Sequence[Sequence[str]]
) -> dict[str, Any]:
    # The path becomes part of a Lua string in a zone file. Percent-encoding leaves nothing that is special in either.
    return {"name": name, "scheme": scheme, "port": port, "path": quote(path, safe="/?=&%"), "groups": groups}
