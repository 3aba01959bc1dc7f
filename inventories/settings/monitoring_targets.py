"""Builds the targets that Prometheus scrapes or probes."""

from collections.abc import Iterator
from typing import Any

from inventories.hosts import PlannedHost

Targets = Iterator[dict[str, Any]]


def build_scrape_target(host: PlannedHost, job: str, scheme: str, port: int, **labels: str) -> dict[str, Any]:
    """Return a target in the format of Prometheus' file discovery."""
    base_labels = {"job": job, "instance": host.name, "site": host.site, "service": host.service, "__scheme__": scheme}
    return {"targets": [f"{host.address}:{port}"], "labels": base_labels | labels}


def build_probe_target(host: PlannedHost, job: str, module: str, target: str, /, **labels: str) -> dict[str, Any]:
    """Return a target that is probed through the monitoring server's blackbox exporter."""
    probe_labels = {"__metrics_path__": "/probe", "__param_module": module, "__param_target": target}
    return build_scrape_target(host, job, "http", 0, **probe_labels, **labels) | {"targets": ["127.0.0.1:9115"]}


def list_etcd_targets(host: PlannedHost, cluster: str) -> Targets:
    yield build_scrape_target(host, "etcd", "https", 2379, cluster=cluster)
    # etcd 3.4 has no metric for its alarms.
    yield build_probe_target(
        host, "etcd-alarms", "alarms", f"https://{host.address}:2379/v3/maintenance/status", cluster=cluster
    )
