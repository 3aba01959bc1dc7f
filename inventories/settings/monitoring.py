"""Ansible variables for monitoring servers: Prometheus scrape and probe targets, and the alert webhook."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from functools import partial
from itertools import permutations
from typing import Any

from inventories.clusters import etcd_members, patroni_scope
from inventories.dependencies import list_dependents
from inventories.endpoints import list_instances
from inventories.hosts import HostRegistry, PlannedHost
from inventories.settings import backup
from inventories.settings.app import HEALTH_PATH, HEALTH_PORT
from inventories.settings.disk import DataDirectory
from inventories.settings.named_applications import list_dns_records
from topology.derived import applications
from topology.derived.data_flows import list_data_flows
from topology.derived.hostnames import service_domain
from topology.kind_names import MANAGED_APPLICATION
from topology.kinds.dns import list_proxied_databases
from topology.kinds.monitoring import ALERTMANAGER, NODE, PROMETHEUS
from topology.kinds.object_store import PORT as S3_PORT
from topology.kinds.postgresql import POOLER_PORT
from topology.language.time_zones import drill_calendars, has_time_zone
from topology.model import SiteRole

ROLES = ("monitoring",)
DATA = DataDirectory("/var/lib/monitoring", ("prometheus", "prometheus-alertmanager", "govcloud-log-receiver"))
Targets = Iterator[dict[str, Any]]
DnsNames = list[dict[str, Any]]


def variables(registry: HostRegistry, host: PlannedHost) -> dict[str, Any]:
    names = {service: list(_list_dns_names(registry, service)) for service in registry.cloud.of_kind("dns")}
    flows = {flow.name: flow.max_lag_s for flow in list_data_flows(registry.cloud)}
    return {
        **({"monitoring_flows": flows} if flows else {}),
        "monitoring_address": host.address,
        "monitoring_cloud": registry.cloud.name,
        "monitoring_peers": [peer.peer for peer in registry.of_service(host.service)],
        "monitoring_webhook": registry.service(host).webhook or "",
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


def _scrape_target(host: PlannedHost, job: str, scheme: str, port: int, **labels: str) -> dict[str, Any]:
    """Return a target in the format of Prometheus' file discovery."""
    base_labels = {"job": job, "instance": host.name, "site": host.site, "service": host.service, "__scheme__": scheme}
    return {"targets": [f"{host.address}:{port}"], "labels": base_labels | labels}


def _probe_target(host: PlannedHost, job: str, module: str, target: str, /, **labels: str) -> dict[str, Any]:
    """Return a target that is probed through the monitoring server's blackbox exporter."""
    probe_labels = {"__metrics_path__": "/probe", "__param_module": module, "__param_target": target}
    return _scrape_target(host, job, "http", 0, **probe_labels, **labels) | {"targets": ["127.0.0.1:9115"]}


def _list_host_targets(registry: HostRegistry, host: PlannedHost, names: Mapping[str, DnsNames]) -> Targets:
    is_application = registry.service(host).kind == MANAGED_APPLICATION
    yield _scrape_target(host, "node", "http", NODE, **({"application": host.service} if is_application else {}))
    match registry.service(host).kind:
        case "postgresql":
            yield from _list_database_targets(registry, host)
        case "etcd":
            yield from _list_etcd_targets(host, host.service)
        case "dns":
            yield from _list_dns_and_proxy_targets(registry, host, names[host.service])
        case "app":
            module = "ready" if registry.role(host) is SiteRole.ACTIVE else "standby"
            yield _probe_target(
                host, "app", module, f"http://{host.address}:{HEALTH_PORT}{HEALTH_PATH}", server=host.name
            )
            yield _probe_target(host, "certificate", "tls", f"{host.address}:443")
        case "object-store":
            yield _scrape_target(
                host, "objects", "https", S3_PORT, __metrics_path__="/_status", __param_format="prometheus"
            )
        case "repository":
            yield _probe_target(host, "repository", "packages", f"https://{host.address}/Packages")
        case "monitoring":
            yield _scrape_target(host, "prometheus", "https", PROMETHEUS)
            yield _scrape_target(host, "alertmanager", "https", ALERTMANAGER)
            yield _probe_target(host, "certificate", "tls", f"{host.address}:{PROMETHEUS}")


def _list_database_targets(registry: HostRegistry, host: PlannedHost) -> Targets:
    active = registry.role(host) is SiteRole.ACTIVE
    labels = {"cluster": patroni_scope(registry, host), "sync": registry.service(host).sync if active else "none"}
    stanza = patroni_scope(registry, host) if backup.find_remote_repository(registry, host) else ""
    tier = registry.cloud.tiers.get(registry.service(host).tier or "")
    backups = {"stanza": stanza, "full_backup": tier.full_backup if tier else "weekly"}
    yield _scrape_target(host, "patroni", "https", 8008, **labels, **backups)
    yield _scrape_target(host, "postgresql", "http", 9187, **labels)
    yield _probe_target(host, "certificate", "https", f"https://{host.address}:8008/liveness")
    if registry.service(host).pooler != "none":
        yield _probe_target(host, "pooler", "connect", f"{host.address}:{POOLER_PORT}")
    if host in etcd_members(registry, host):
        yield from _list_etcd_targets(host, patroni_scope(registry, host))


def _list_etcd_targets(host: PlannedHost, cluster: str) -> Targets:
    yield _scrape_target(host, "etcd", "https", 2379, cluster=cluster)
    # etcd 3.4 has no metric for its alarms.
    yield _probe_target(
        host, "etcd-alarms", "alarms", f"https://{host.address}:2379/v3/maintenance/status", cluster=cluster
    )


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
        probe = partial(_probe_target, host, server=host.name, **labels)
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
        yield _scrape_target(host, "proxy", "http", 7000)
    for entry in names:
        yield _probe_target(host, "dns", entry["name"], host.address, name=entry["name"])
        owner = {"application": entry["application"]} if "application" in entry else {}
        for server in entry["servers"]:
            yield _probe_target(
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
