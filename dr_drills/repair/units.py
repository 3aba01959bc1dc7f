"""The systemd units that must run on a host, by the components that it runs."""

from __future__ import annotations

from inventories.components import Component
from inventories.fleet import Host

COMMON_UNITS = ("nftables", "chrony", "prometheus-node-exporter")
UNITS_BY_COMPONENT = {
    Component.ETCD: ("etcd",),
    Component.PATRONI: ("patroni",),
    Component.POOLER: ("pgbouncer",),
    Component.FAILOVER_AGENT: ("govcloud-failover",),
    Component.BACKUP: ("pgbackrest",),
    Component.PROXY: ("govcloud-lease-agent", "haproxy"),
    Component.DNS: ("pdns",),
    Component.APP: ("govcloud-app",),
    # The program's own units are left out: only the agent may start them, or a single instance could run twice.
    Component.APPLICATION: ("haproxy", "govcloud-application"),
    Component.OBJECT_STORE: ("haproxy", "govcloud-objects"),
    Component.PACKAGE_REPOSITORY: ("nginx",),
    Component.MONITORING: ("prometheus", "prometheus-alertmanager", "prometheus-blackbox-exporter"),
    Component.POSTGRESQL_EXPORTER: ("prometheus-postgres-exporter",),
}
"""The units of each component, in start order. The host's report also covers its enabled govcloud-* units."""


def list_units(host: Host) -> tuple[str, ...]:
    """Return the units of a host in the order in which to start them."""
    needed = (units for component, units in UNITS_BY_COMPONENT.items() if host.runs(component))
    return tuple(dict.fromkeys(f"{unit}.service" for units in (COMMON_UNITS, *needed) for unit in units))
