"""The systemd units that must run on a host, by the components that it runs."""

from inventories.components import Component
from inventories.fleet import Host

CHRONY_UNIT = "chrony.service"
"""Needed only if time servers are declared: a host may otherwise get its time from its hypervisor."""
COMMON_UNITS = ("nftables", "chrony", "prometheus-node-exporter", "govcloud-round-trips.timer")
UNITS_BY_COMPONENT = {
    Component.ETCD: ("etcd",),
    Component.PATRONI: ("patroni",),
    Component.MYSQL: ("govcloud-mysql",),
    Component.POOLER: ("pgbouncer",),
    Component.FAILOVER_AGENT: ("govcloud-failover",),
    Component.WAL_ARCHIVER: ("pgbackrest",),
    Component.BACKUP_REPOSITORY: ("pgbackrest",),
    Component.PROXY: ("govcloud-lease-agent", "haproxy"),
    Component.REDIS: ("govcloud-sentinel", "govcloud-redis-agent"),
    Component.DNS: ("pdns",),
    Component.APP: ("govcloud-app",),
    # The program's own units are left out: only the agent may start them, or a single instance could run twice.
    Component.APPLICATION: ("haproxy", "govcloud-application"),
    Component.OBJECT_STORE: ("haproxy", "govcloud-objects"),
    Component.PACKAGE_REPOSITORY: ("nginx",),
    Component.MONITORING: ("prometheus", "prometheus-alertmanager", "prometheus-blackbox-exporter"),
    Component.POSTGRESQL_EXPORTER: ("prometheus-postgres-exporter",),
}
"""The main units of each component, in start order."""
SUPPORTING_UNITS = {
    Component.ETCD: ("govcloud-etcd-filter", "govcloud-etcd-watch"),
    Component.PATRONI: ("govcloud-catchup.timer", "govcloud-stall-watch", "govcloud-tenant-watch"),
    Component.OBJECT_STORE: ("govcloud-objects-watch",),
    Component.MYSQL: ("govcloud-mysql-agent", "govcloud-mysql-backup.timer"),
    Component.FLOW_AGENT: ("govcloud-flows",),
    Component.WAL_ARCHIVER: ("govcloud-archive",),
    Component.BACKUP_REPOSITORY: ("govcloud-backup-budget.timer", "govcloud-backup-report.timer"),
    Component.MONITORING: ("govcloud-log-receiver", "govcloud-log-upkeep.timer"),
    Component.LOG_SHIPPER: ("govcloud-log-shipper",),
}
"""The units that work beside the main ones. A drill that stops a host's service leaves them running."""


def list_units(host: Host) -> tuple[str, ...]:
    """Return the units of a host in the order in which to start them."""
    tables = (*UNITS_BY_COMPONENT.items(), *SUPPORTING_UNITS.items())
    needed = (unit for component, units in tables if host.runs(component) for unit in units)
    return tuple(dict.fromkeys(unit if "." in unit else f"{unit}.service" for unit in (*COMMON_UNITS, *needed)))
