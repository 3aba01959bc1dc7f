"""The systemd units that a drill stops or freezes when it targets the service on a host."""

DATABASE_HOMES = {"patroni.service": "/var/lib/postgresql", "govcloud-mysql.service": "/var/lib/mysql"}
"""The unit of each database engine, and the directory on its data volume."""
PROGRAM_SLICE = "govcloud-program.slice"
"""The systemd slice of a managed application's program, which only the application's agent may start."""
SERVICE_UNITS = (
    "etcd.service",
    *DATABASE_HOMES,
    "govcloud-sentinel.service",
    "govcloud-redis-agent.service",
    "pgbouncer.service",
    "govcloud-failover.service",
    "pgbackrest.service",
    "govcloud-lease-agent.service",
    "haproxy.service",
    "pdns.service",
    "govcloud-app.service",
    "govcloud-application.service",
    PROGRAM_SLICE,
    "govcloud-objects.service",
    "nginx.service",
    "prometheus.service",
    "prometheus-alertmanager.service",
    "prometheus-blackbox-exporter.service",
    "prometheus-postgres-exporter.service",
)
"""The systemd units of all service kinds. A drill fault affects those that are running on the target host."""
