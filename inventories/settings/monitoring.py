"""Ansible variables for monitoring servers: Prometheus scrape and probe targets, and the alert webhook."""

from __future__ import annotations

from collections.abc import Iterator
from itertools import permutations
from typing import Any

from inventories.clusters import scope, store
from inventories.hosts import Host, Register
from inventories.settings import backup
from inventories.settings.app import HEALTH_PATH, HEALTH_PORT
from inventories.settings.disk import Data
from inventories.settings.dns import domain
from inventories.uses import users
from topology.kinds.dns import databases
from topology.kinds.monitoring import ALERTMANAGER, NODE, PROMETHEUS
from topology.kinds.object_store import PORT as S3_PORT
from topology.kinds.postgresql import POOLER_PORT
from topology.model import SiteRole

ROLES = ("monitoring",)
ETCD_CLIENT = True
DATA = Data("/var/lib/monitoring", ("prometheus", "prometheus-alertmanager", "govcloud-log-receiver"))
Targets = Iterator[dict[str, Any]]


def variables(register: Register, host: Host) -> dict[str, Any]:
    entrances = register.cloud.of_kind("dns")
    return {
        "monitoring_address": host.address,
        "monitoring_cloud": register.cloud.name,
        "monitoring_peers": [peer.peer for peer in register.of(host.service)],
        "monitoring_webhook": register.service(host).webhook or "",
        "monitoring_targets": [target for other in register.hosts for target in _targets(register, other)],
        "monitoring_names": [name for entrance in entrances for name in _names(register, entrance)],
        "monitoring_links": [
            {"site": site, "to": other, "seconds": 2 * link.latency_ms / 1000}
            for link in register.cloud.links
            for site, other in permutations(link.between)
        ],
    }


def _scrape(host: Host, job: str, scheme: str, port: int, **labels: str) -> dict[str, Any]:
    """Return a target in the format of Prometheus' file discovery."""
    own = {"job": job, "instance": host.name, "site": host.site, "service": host.service, "__scheme__": scheme}
    return {"targets": [f"{host.address}:{port}"], "labels": own | labels}


def _probe(host: Host, job: str, module: str, target: str, **labels: str) -> dict[str, Any]:
    """Return a target that is probed through the monitoring server's blackbox exporter."""
    through = {"__metrics_path__": "/probe", "__param_module": module, "__param_target": target}
    return _scrape(host, job, "http", 0, **through, **labels) | {"targets": ["127.0.0.1:9115"]}


def _targets(register: Register, host: Host) -> Targets:
    yield _scrape(host, "node", "http", NODE)
    match register.service(host).kind:
        case "postgresql":
            yield from _database(register, host)
        case "etcd":
            yield from _etcd(host, host.service)
        case "dns":
            yield from _entrance(register, host)
        case "app":
            module = "ready" if register.role(host) is SiteRole.ACTIVE else "standby"
            yield _probe(host, "app", module, f"http://{host.address}:{HEALTH_PORT}{HEALTH_PATH}", server=host.name)
            yield _probe(host, "certificate", "tls", f"{host.address}:443")
        case "object-store":
            yield _scrape(host, "objects", "https", S3_PORT, __metrics_path__="/_status", __param_format="prometheus")
        case "repository":
            yield _probe(host, "repository", "packages", f"https://{host.address}/Packages")
        case "monitoring":
            yield _scrape(host, "prometheus", "https", PROMETHEUS)
            yield _scrape(host, "alertmanager", "https", ALERTMANAGER)
            yield _probe(host, "certificate", "tls", f"{host.address}:{PROMETHEUS}")


def _database(register: Register, host: Host) -> Targets:
    active = register.role(host) is SiteRole.ACTIVE
    labels = {"cluster": scope(register, host), "sync": register.service(host).sync if active else "none"}
    stanza = scope(register, host) if backup.repository(register, host) else ""
    tier = register.cloud.tiers.get(register.service(host).tier or "")
    backups = {"stanza": stanza, "full_backup": tier.full_backup if tier else "weekly"}
    yield _scrape(host, "patroni", "https", 8008, **labels, **backups)
    yield _scrape(host, "postgresql", "http", 9187, **labels)
    yield _probe(host, "certificate", "https", f"https://{host.address}:8008/liveness")
    if register.service(host).pooler != "none":
        yield _probe(host, "pooler", "connect", f"{host.address}:{POOLER_PORT}")
    if host in store(register, host):
        yield from _etcd(host, scope(register, host))


def _etcd(host: Host, cluster: str) -> Targets:
    yield _scrape(host, "etcd", "https", 2379, cluster=cluster)
    # etcd 3.4 has no metric for its alarms.
    yield _probe(host, "etcd-alarms", "alarms", f"https://{host.address}:2379/v3/maintenance/status", cluster=cluster)


def _entrance(register: Register, host: Host) -> Targets:
    if databases(register.cloud, host.service):
        yield _scrape(host, "proxy", "http", 7000)
    for row in _names(register, host.service):
        yield _probe(host, "dns", row["name"], host.address, name=row["name"])
        for server in row["servers"]:
            yield _probe(host, "dns-answer", server["name"], host.address, name=row["name"], server=server["name"])


def _names(register: Register, entrance: str) -> Iterator[dict[str, Any]]:
    for app in users(register.cloud, entrance, "app"):
        yield {
            "name": f"{app}.{domain(register.cloud)}",
            "ttl": int(register.cloud.services[entrance].ttl),
            "servers": [host.peer for host in register.of(app)],
        }
