"""Ansible variables for log shipping and the PostgreSQL exporter; set only if the cloud has monitoring."""

from typing import Any

from inventories.hosts import HostRegistry, PlannedHost


def variables(registry: HostRegistry, host: PlannedHost) -> dict[str, Any]:
    monitors = [monitor.peer for monitor in registry.of_kind("monitoring")]
    if not monitors:
        return {}
    return {"telemetry_monitors": monitors, "telemetry_postgresql": registry.service(host).kind == "postgresql"}
