"""Ansible variables for monitoring servers: Prometheus scrape and probe targets, and the receivers of alerts."""

from collections.abc import Iterator, Mapping
from functools import partial
from itertools import permutations
from typing import Any

from inventories.dependencies import list_dependents
from inventories.endpoints import list_instances
from inventories.hosts import HostRegistry, PlannedHost
from inventories.settings.app import HEALTH_PATH, HEALTH_PORT
from inventories.settings.audit import list_trails
from inventories.settings.disk import DataDirectory
from inventories.settings.engines import DATABASE_SETTINGS
from inventories.settings.monitoring_targets import Targets, build_probe_target, build_scrape_target, list_etcd_targets
from inventories.settings.named_applications import list_dns_records
from topology.derived import applications
from topology.derived.data_flows import list_data_flows
from topology.derived.hostnames import service_domain
from topology.kind_names import MANAGED_APPLICATION
from topology.kinds.dns import list_proxied_databases
from topology.kinds.monitoring import ALERTMANAGER, NODE, PROMETHEUS, WEBHOOK, list_receivers
from topology.kinds.object_store import PORT as S3_PORT
from topology.language.time_zones import drill_calendars, has_time_zone
from topology.model import Cloud, Service, SiteRole

ROLES = ("monitoring",)
DATA = DataDirectory("/var/lib/monitoring", ("prometheus", "prometheus-alertmanager", "govcloud-log-receiver"))
DnsNames = list[dict[str, Any]]


def variables(registry: HostRegistry, host: PlannedHost) -> dict[str, Any]:
    names = {service: list(_list_dns_names(registry, service)) for service in registry.cloud.of_kind("dns")}
    flows = {flow.name: flow.max_lag_s for flow in list_data_flows(registry.cloud)}
    destinations = {name: one.model_dump() for name, one in registry.service(host).remote_write.items()}
    return {
        **({"monitoring_flows": flows} if flows else {}),
        **({"monitoring_remote_write": destinations} if destinations else {}),
        "monitoring_address": host.address,
        "monitoring_cloud": registry.cloud.name,
        "monitoring_departments": {one.name: one.department for one in registry.hosts},
        "monitoring_audit_trails": list_trails(registry, DATABASE_SETTINGS),
        "monitoring_volume_gb": registry.service(host).volume_gb,
        "monitoring_peers": [peer.peer for peer in registry.of_service(host.service)],
        **_describe_receivers(registry.cloud, registry.service(host)),
        "monitoring_targets": [
            *(target for other in registry.hosts for target in _list_host_targets(registry, other, names)),
            *(
                target
                for one in applications.list_applications(registry.cloud)
                for target in _list_application_targets(registry, one)
            ),
        ],
        "monitoring_names": list({name["name"]: name for served in names.values() for name in served}.values()),
        "monitoring_links": [
            {"site": site, "to": other, "seconds": 2 * link.latency_ms / 1000}
            for link in registry.cloud.links
            for site, other in permutations(link.between)
        ],
        "monitoring_drills": [
            {
                "name": name,
                "calendar": calendar,
                "has_time_zone": has_time_zone(calendar),
                "window": registry.cloud.drills[name].window,
            }
            for name, calendar in drill_calendars(registry.cloud).items()
        ],
    }


def _describe_receivers(cloud: Cloud, service: Service) -> dict[str, Any]:
    receivers = {name: one.model_dump(mode="json") for name, one in list_receivers(service).items()}
    if service.webhook:
        receivers[WEBHOOK]["url"] = service.webhook
    owners = {
        department: [
            *(name for name, one in cloud.declared_services.items() if one.department == department),
            *(f"{department}-{key}" for key in cloud.departments[department].applications),
        ]
        for department in sorted({name for one in service.receivers.values() for name in one.departments})
    }
    # An empty pattern would match every alert that lacks the label.
    return {"monitoring_receivers": receivers, "monitoring_owners": {key: own for key, own in owners.items() if own}}


def _list_host_targets(registry: HostRegistry, host: PlannedHost, names: Mapping[str, DnsNames]) -> Targets:
    is_application = registry.service(host).kind == MANAGED_APPLICATION
    yield build_scrape_target(host, "node", "http", NODE, **({"application": host.service} if is_application else {}))
    match registry.service(host).kind:
        case kind if kind in DATABASE_SETTINGS:
            yield from DATABASE_SETTINGS[kind].list_monitoring_targets(registry, host)
        case "etcd":
            yield from list_etcd_targets(host, host.service)
        case "dns":
            yield from _list_dns_and_proxy_targets(registry, host, names[host.service])
        case "app":
            module = "ready" if registry.role(host) is SiteRole.ACTIVE else "standby"
            yield build_probe_target(
                host, "app", module, f"http://{host.address}:{HEALTH_PORT}{HEALTH_PATH}", server=host.name
            )
            yield build_probe_target(host, "certificate", "tls", f"{host.address}:443")
        case "object-store":
            yield build_scrape_target(
                host, "objects", "https", S3_PORT, __metrics_path__="/_status", __param_format="prometheus"
            )
        case "repository":
            yield build_probe_target(host, "repository", "packages", f"https://{host.address}/Packages")
        case "monitoring":
            yield build_scrape_target(host, "prometheus", "https", PROMETHEUS)
            yield build_scrape_target(host, "alertmanager", "https", ALERTMANAGER)
            yield build_probe_target(host, "certificate", "tls", f"{host.address}:{PROMETHEUS}")


def _list_application_targets(registry: HostRegistry, application: applications.DeclaredApplication) -> Targets:
    """Yield the probes of each instance of an application: its agent, its readiness path and its own certificate."""
    spec, is_managed = application.spec, application.is_managed
    port = applications.HTTPS_PORT if is_managed else spec.port
    scheme = "https" if is_managed or spec.tls else "http"
    labels = {"application": application.name, "run": spec.run, "managed": str(is_managed).lower()}
    if databases := application.list_needs("database"):
        labels["database_service"] = str(databases[0].service)
    for instance in list_instances(registry, application):
        # Only the name, site, service and address are used, so a self-managed server can be described as a host.
        host = PlannedHost(
            instance["name"], instance["site"], application.name, 0, application.department, "", instance["address"]
        )
        probe = partial(build_probe_target, host, server=host.name, **labels)
        agent, origin = f"http://{host.address}:{applications.HEALTH_PORT}/health", f"{scheme}://{host.address}:{port}"
        if spec.program:
            yield probe("application-agent", "application-agent", agent)
        if spec.program and spec.program.jobs:
            yield probe("application-jobs", "application-jobs", agent)
        if application.is_routed and spec.probe and spec.probe.ready:
            name = application.build_dns_name(registry.cloud)
            yield probe("application", "application", origin + spec.probe.ready, __param_hostname=name)
        elif application.is_routed and is_managed:
            yield probe("application", "application", agent)
        if application.is_routed and spec.domain and scheme == "https":
            yield probe("application-domain", "application-domain", origin, __param_hostname=spec.domain)


def _list_dns_and_proxy_targets(registry: HostRegistry, host: PlannedHost, names: DnsNames) -> Targets:
    if list_proxied_databases(registry.cloud, host.service):
        yield build_scrape_target(host, "proxy", "http", 7000)
    for entry in names:
        yield build_probe_target(host, "dns", entry["name"], host.address, name=entry["name"])
        owner = {"application": entry["application"]} if "application" in entry else {}
        for server in entry["servers"]:
            yield build_probe_target(
                host, "dns-answer", server["name"], host.address, name=entry["name"], server=server["name"], **owner
            )


def _list_dns_names(registry: HostRegistry, dns_service: str) -> Iterator[dict[str, Any]]:
    for app in list_dependents(registry.cloud, dns_service, "app"):
        yield {
            "name": f"{app}.{service_domain(registry.cloud)}",
            "ttl": int(registry.cloud.services[dns_service].ttl),
            "servers": [host.peer for host in registry.of_service(app)],
        }
    cloud = registry.cloud
    owners = {one.build_dns_name(cloud): one for one in applications.list_applications(cloud)}
    for record in list_dns_records(registry, dns_service):
        name = f"{record['name']}.{service_domain(cloud)}"
        entry: dict[str, Any] = {"name": name, "ttl": int(cloud.services[dns_service].ttl), "servers": []}
        if owner := owners.get(name):
            servers = [{"name": one["name"], "address": one["address"]} for one in list_instances(registry, owner)]
            entry |= {"application": owner.name, "servers": servers}
        yield entry
