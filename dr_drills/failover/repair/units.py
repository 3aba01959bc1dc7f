"""The systemd units that must run on a host, by its inventory variables."""

from __future__ import annotations

from health.probes.fleet import Host

COMMON_UNITS = ("nftables", "chrony", "prometheus-node-exporter")
UNITS_BY_VARIABLE_PREFIX = {
    "etcd_": ("etcd",),
    "patroni_": ("patroni",),
    "patroni_pooler": ("pgbouncer",),
    "failover_": ("govcloud-failover",),
    "backup_": ("pgbackrest",),
    "haproxy_": ("govcloud-lease-agent", "haproxy"),
    "dns_": ("pdns",),
    "app_": ("govcloud-app",),
    "object_store_": ("haproxy", "govcloud-objects"),
    "repository_": ("nginx",),
    "monitoring_": ("prometheus", "prometheus-alertmanager", "prometheus-blackbox-exporter"),
    "telemetry_postgresql": ("prometheus-postgres-exporter",),
}
"""The units a host needs, by inventory variable prefix. The host's report also covers its enabled govcloud-* units."""


def list_units(place: Host) -> tuple[str, ...]:
    """Return the units of a host in the order in which to start them."""
    names = [name for name, value in place.variables.items() if value]
    own = (
        units for prefix, units in UNITS_BY_VARIABLE_PREFIX.items() if any(name.startswith(prefix) for name in names)
    )
    return tuple(dict.fromkeys(f"{unit}.service" for units in (COMMON_UNITS, *own) for unit in units))
