"""Ansible variables for mounting a host's data volume."""

from dataclasses import dataclass
from typing import Any

from inventories.hosts import HostRegistry, PlannedHost


@dataclass(frozen=True)
class DataDirectory:
    """The data directory of a service kind, and the systemd units that must not start unless it is mounted."""

    path: str
    units: tuple[str, ...]


def variables(
    registry: HostRegistry, host: PlannedHost, volume: str | None, data: DataDirectory | None
) -> dict[str, Any]:
    """Return the mount variables; empty if the volume does not exist or the service kind stores no data."""
    if volume is None or data is None:
        return {}
    return {
        "disk_volume": volume,
        "disk_gb": registry.service(host).volume_gb,
        "disk_path": data.path,
        "disk_units": list(data.units),
    }
