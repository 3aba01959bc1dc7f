"""Ansible variables for monitoring servers: Prometheus scrape and probe targets, and the alert webhook."""

from __future__ import annotations

from collections.abc import Iterator
from itertools import permutations
from typing import Any

from inventories.clusters import etcd_members, patroni_scope
from inventories.dependencies import list_dependents
from inventories.hosts import HostRegistry, PlannedHost
from inventories.settings import backup
from inventories.settings.app import HEALTH_PATH, HEALTH_PORT
from inventories.settings.disk import DataDirectory
from inventories.settings.dns import service_domain
from topology.kinds.dns import list_proxied_databases
from topology.kinds.monitoring import ALERTMANAGER, NODE, PROMETHEUS
from topology.kinds.object_store import PORT as S3_PORT
from topology.kinds.postgresql import POOLER_PORT
from topology.model import SiteRole

ROLES = ("monitoring",)
ETCD_CLIENT = True
DATA = DataDirectory("/var/lib/monitoring", ("prometheus", "prometheus-alertmanager", "govcloud-log-receiver"))
Targets = Iterator[dict[str, Any]]


def variables(registry: HostRegistry, host: PlannedHost) -> dict[str, Any]:
    dns_services = registry.cloud.of_kind("dns")
    return {
        "monitoring_address": host.address,
        "monitoring_cloud": registry.cloud.name,
        "monitoring_peers": [peer.peer for peer in registry.of_service(host.service)],
        "monitoring_webhook": registry.service(host).webhook or "",
        "monitoring_targets": [target for other in registry.hosts for target in _list_host_targets(registry, other)],
        "monitoring_names": [name for dns_service in dns_services for name in _list_dns_names(registry, dns_service)],
        "monitoring_links": [
            {"site": site, "to": other, "seconds": 2 * link.latency_ms / 1000}
            for link in registry.cloud.links
            for site, other in permutations(link.between)
        ],
    }


def _scrape_target(host: PlannedHost, job: str, scheme: str, port: int, **labels: str) -> dict[str, Any]:
    """Return a target in the format of Prometheus' file discovery."""
    base_labels = {"job": job, "instance": host.name, "site": host.site, "service": host.service, "__scheme__": scheme}
    return {"targets": [f"{host.address}:{port}"], "labels": base_labels | labels}


def _probe_target(host: PlannedHost, job: str, module: str, target: str, **labels: str) -> dict[str, Any]:
    """Return a target that is probed through the monitoring server's blackbox exporter."""
    probe_labels = {"__metrics_path__": "/probe", "__param_module": module, "__param_target": target}
    return _scrape_target(host, job, "http", 0, **probe_labels, **labels) | {"targets": ["127.0.0.1:9115"]}


def _list_host_targets(registry: HostRegistry, host: PlannedHost) -> Targets:
    yield _scrape_target(host, "node", "http", NODE)
    match registry.service(host).kind:
        case "postgresql":
            yield from _list_database_targets(registry, host)
        case "etcd":
            yield from _list_etcd_targets(host, host.service)
        case "dns":
            yield from _list_dns_and_proxy_targets(registry, host)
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


def _list_dns_and_proxy_targets(registry: HostRegistry, host: PlannedHost) -> Targets:
    if list_proxied_databases(registry.cloud, host.service):
        yield _scrape_target(host, "proxy", "http", 7000)
    for entry in _list_dns_names(registry, host.service):
        yield _probe_target(host, "dns", entry["name"], host.address, name=entry["name"])
        for server in entry["servers"]:
            yield _probe_target(
                host, "dns-answer", server["name"], host.address, name=entry["name"], server=server["name"]
            )


def _list_dns_names(registry: HostRegistry, dns_service: str) -> Iterator[dict[str, Any]]:
    for app in list_dependents(registry.cloud, dns_service, "app"):
        yield {
            "name": f"{app}.{service_domain(registry.cloud)}",
            "ttl": int(registry.cloud.services[dns_service].ttl),
            "servers": [host.peer for host in registry.of_service(app)],
        }
