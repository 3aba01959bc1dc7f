"""Copies PostgreSQL databases into the test network, from the DR replica or from a restored backup."""

import json
from collections.abc import Iterable, Iterator, Mapping
from contextlib import contextmanager
from dataclasses import dataclass
from typing import Any

from psycopg import sql

from dr_drills.evidence.isolated_failovers import CopiedData
from inventories.hosts import HostRegistry, PlannedHost
from inventories.settings.backup import list_wal_archives
from inventories.settings.disk import DataDirectory
from operations.isolated_failover.hosts import IsolatedHosts
from operations.isolated_failover.plan import IsolatedFailoverPlan, PlannedTestServer
from operations.isolated_failover.production import (
    build_no_backup_error,
    build_serving_error,
    build_undeployed_error,
)
from operations.isolated_failover.roles import RoleRunner
from operations.isolated_failover.streams import HostCommand, build_copy_error, pipe_commands
from operations.restore.postgresql_hosts import list_stanzas
from operations.restore.postgresql_scratch import open_scratch_copy
from operations.restore.service import RestoreService
from playbooks.controller.connections import HostConnections
from playbooks.controller.deployed_cloud import DeployedCloud
from playbooks.host.backup.restore_scratch import FindArchiveEnd, ListBackups
from playbooks.host.backup.restore_types import BaseBackup, WalHead
from playbooks.host.database.patroni_collations import build_locale
from topology.derived.applications import AGENT_CONNECTIONS, ResolvedNeed
from topology.derived.database_packages import list_database_packages
from topology.model import Cloud
from topology.model.releases import POSTGRESQL_HOME

DATA = DataDirectory(POSTGRESQL_HOME, ("postgresql",))
DRIVER = "python3-psycopg"
LIVE_SOCKET = "/var/run/postgresql"
# The dump has the rows that the application added to an extension's table. Its role has the name of its database.
GRANT_EXTENSION_TABLES = """
SELECT format('GRANT INSERT, UPDATE, DELETE ON %s TO %I', unnest(extconfig)::regclass, current_database())
FROM pg_extension \\gexec
"""
AS_POSTGRES = ("env", "-C", "/", "runuser", "-u", "postgres", "--")
QUERY_TIMEOUT_S, SETUP_TIMEOUT_S = 120.0, 600.0
SPARE_CONNECTIONS = 20
# A replica that has replayed all WAL that its primary last reported is current as of that report, even when idle.
DESCRIBE_DATABASE = """
SELECT json_build_object(
    'bytes', pg_database_size(current_database()),
    'tables', (SELECT count(*) FROM pg_class c JOIN pg_namespace n ON n.oid = relnamespace
               WHERE relkind IN ('r', 'p') AND nspname !~ '^(pg_|information_schema$)'),
    'time_zone', current_setting('TimeZone'),
    'now', extract(epoch FROM clock_timestamp()),
    'current_at', extract(epoch FROM greatest(pg_last_xact_replay_timestamp(),
        (SELECT last_msg_send_time FROM pg_stat_wal_receiver WHERE latest_end_lsn <= pg_last_wal_replay_lsn()))),
    'extensions', (SELECT coalesce(json_object_agg(extname, nspname ORDER BY e.oid), '{}')
        FROM pg_extension e JOIN pg_roles r ON r.oid = extowner JOIN pg_namespace n ON n.oid = extnamespace
        WHERE rolsuper AND extname <> 'plpgsql' AND nspname IN ('public', 'pg_catalog')))
"""
DESCRIBE_CLUSTER = """
SELECT json_build_object('is_replica', pg_is_in_recovery(),
    'bytes', (SELECT coalesce(json_object_agg(datname, pg_database_size(oid)), '{}') FROM pg_database))
"""


@dataclass(frozen=True)
class DatabaseSource:
    """The PostgreSQL server that a test failover dumps from: the DR replica, or an instance restored from a backup.

    `restored_at` and `backup_end` are Unix times, and are set only for a restored backup.
    """

    host: str
    socket: str
    restored_at: float | None = None
    backup_end: float | None = None

    def compute_age(self, described: Mapping[str, Any]) -> float | None:
        """Return an upper bound, in seconds, on a database's lag behind production, or None if the lag is unknown."""
        known = [time for time in (described["current_at"], self.backup_end) if time is not None]
        return round(max(0.0, (self.restored_at or described["now"]) - max(known)), 1) if known else None


def run_sql(runner: HostConnections, host: str, socket: str, database: str, script: str) -> str:
    """Run an SQL script on a host as the superuser. The script is sent on stdin, because it may contain a password."""
    argv = (*AS_POSTGRES, "psql", "-qAtX", "-v", "ON_ERROR_STOP=1", "-v", "VERBOSITY=terse", "-h", socket, database)
    return runner.run(host, argv, QUERY_TIMEOUT_S, f"SET search_path = pg_catalog;\n{script}")


def measure_databases(deployed: DeployedCloud, plan: IsolatedFailoverPlan, copy: PlannedTestServer) -> int:
    """Return an upper bound, in bytes, on the size of the databases to copy into the test network.

    Raises GateRefused if the DR site has no usable replica or backup of these databases.
    """
    if plan.source == "backup":
        backups, _ = _list_backups(RestoreService(deployed, copy.service), copy.source_host)
        return max(backups, key=lambda backup: backup.ended).size
    cluster = json.loads(run_sql(deployed.hosts, copy.source_host, LIVE_SOCKET, "postgres", DESCRIBE_CLUSTER))
    if not cluster["is_replica"]:
        raise build_serving_error(copy)
    names = [need.storage_name for need in plan.list_needs(copy.service)]
    if missing := [name for name in names if name not in cluster["bytes"]]:
        raise build_undeployed_error(copy, missing[0])
    return sum(cluster["bytes"][name] for name in names)


def list_backup_readers(registry: HostRegistry, service: str) -> list[PlannedHost]:
    return [registry.by_name[host] for host, _ in list_wal_archives(registry, service)]


def list_packages(cloud: Cloud, service: str, needs: Iterable[ResolvedNeed]) -> tuple[str, ...]:
    platform = cloud.get_platform(service)
    return (platform.postgresql_package, *list_database_packages([need.spec for need in needs], platform.postgresql))


def start_server(copy: PlannedTestServer, roles: RoleRunner) -> None:
    """Start PostgreSQL on a test server and create an empty database for each application.

    Each database accepts connections only from its application's test server and from the access server.
    """
    cloud, plan, needs = roles.inventory.cloud, roles.plan, roles.plan.list_needs(copy.service)
    hosts, passwords = roles.hosts, roles.credentials.passwords
    version = str(cloud.get_platform(copy.service).postgresql)
    settings = {
        **cloud.services[copy.service].parameters,
        "listen_addresses": copy.address,
        "max_connections": sum(need.spec.connections + AGENT_CONNECTIONS for need in needs) + SPARE_CONNECTIONS,
        "ssl": "on",
        "ssl_cert_file": "/etc/govcloud/tls/host.crt",
        "ssl_key_file": "/etc/govcloud/tls/host.key",
        "log_min_error_statement": "panic",
        "log_min_duration_statement": -1,  # the statements that fill the copy hold passwords and rows
    }
    clients = [
        f'hostssl "{need.storage_name}" "{need.storage_name}" {address}/32 scram-sha-256\n'
        for need in needs
        for address in (plan.get_copy(need.application).address, plan.access_address)
    ]
    logins = ("postgres", *(need.storage_name for need in needs))
    files = {
        # The topology allows no quote in a parameter's value.
        "postgresql.conf": "".join(f"{name} = '{value}'\n" for name, value in settings.items()),
        "pg_hba.conf": "".join(["local all all peer map=loader\n", *clients]),
        "pg_ident.conf": "".join(f'loader postgres "{name}"\n' for name in logins),
    }

    def run(*argv: str, stdin: str = "") -> None:
        hosts.runner.run(copy.name, argv, SETUP_TIMEOUT_S, stdin)

    run("chown", "postgres:", POSTGRESQL_HOME, "/etc/govcloud/tls/host.key")
    run("pg_createcluster", "--locale=C.UTF-8", "--encoding=UTF8", "--port=5432", version, "test")
    for name, text in files.items():
        run(
            "tee",
            *(["--append"] if name == "postgresql.conf" else []),
            f"/etc/postgresql/{version}/test/{name}",
            stdin=text,
        )
    run("systemctl", "daemon-reload")
    run("systemctl", "start", f"postgresql@{version}-test")
    create = sql.SQL(
        "CREATE ROLE {0} LOGIN PASSWORD {1}; CREATE DATABASE {0} OWNER {0} TEMPLATE template0 {2};"
        " REVOKE ALL ON DATABASE {0} FROM PUBLIC;\n"
    )
    script = (
        create.format(sql.Identifier(need.storage_name), passwords[need.secret_name], build_locale(need.spec.collation))
        for need in needs
    )
    run_sql(hosts.runner, copy.name, LIVE_SOCKET, "postgres", "".join(one.as_string() for one in script))


def copy_databases(
    deployed: DeployedCloud, plan: IsolatedFailoverPlan, copy: PlannedTestServer, hosts: IsolatedHosts
) -> Iterator[CopiedData]:
    """Copy each database of a service into the test network, and yield a summary per database. Raises GovcloudError."""
    with _open_source(deployed, plan, copy) as source:
        for need in plan.list_needs(copy.service):
            yield _copy_database(deployed, source, need, copy, hosts)


def _copy_database(
    deployed: DeployedCloud,
    source: DatabaseSource,
    need: ResolvedNeed,
    copy: PlannedTestServer,
    hosts: IsolatedHosts,
) -> CopiedData:
    name = need.storage_name
    before = json.loads(run_sql(deployed.hosts, source.host, source.socket, name, DESCRIBE_DATABASE))
    install = sql.SQL("CREATE EXTENSION IF NOT EXISTS {} SCHEMA {} CASCADE;\n")
    extensions = [install.format(*map(sql.Identifier, pair)).as_string() for pair in before["extensions"].items()]
    zone = sql.SQL("ALTER DATABASE {} SET timezone = {};\n").format(sql.Identifier(name), before["time_zone"])
    run_sql(hosts.runner, copy.name, LIVE_SOCKET, name, zone.as_string() + "".join(extensions) + GRANT_EXTENSION_TABLES)
    dump = (*AS_POSTGRES, "nice", "pg_dump", "-Fc", "-Z1", "--no-subscriptions", "-h", source.socket, name)
    # The load runs functions that a department wrote, so it logs in as the application and not as the superuser.
    # That role may not comment on an extension that the superuser has installed.
    load = [*AS_POSTGRES, "pg_restore", "--exit-on-error", "--no-owner", "--no-acl", "--no-publications"]
    load += ("--no-tablespaces", *(["--no-comments"] if extensions else []), "-U", name, "-d", name)
    pipe_commands(
        HostCommand(deployed.hosts, source.host, dump), HostCommand(hosts.runner, copy.name, load), name, deployed.note
    )
    after = json.loads(run_sql(hosts.runner, copy.name, LIVE_SOCKET, name, DESCRIBE_DATABASE))
    if after["tables"] != before["tables"]:
        raise build_copy_error(name, f"the source had {before['tables']} tables, but the copy has {after['tables']}")
    return CopiedData(
        application=need.application,
        need=need.key,
        kind="database",
        source_host=source.host,
        items=after["tables"],
        bytes=after["bytes"],
        age_s=source.compute_age(before),
    )


@contextmanager
def _open_source(
    deployed: DeployedCloud, plan: IsolatedFailoverPlan, copy: PlannedTestServer
) -> Iterator[DatabaseSource]:
    """Yield the server to dump from: the DR replica, or a temporary instance restored from the DR site's backups."""
    host = copy.source_host
    if plan.source == "replica":
        yield DatabaseSource(host, LIVE_SOCKET)
        return
    service = RestoreService(deployed, copy.service)
    began = float(deployed.hosts.run(host, ("date", "+%s.%N"), QUERY_TIMEOUT_S))
    backups, head = _list_backups(service, host)
    with open_scratch_copy(service, host, backups, None, head) as scratch:
        ended = next(backup.ended for backup in backups if backup.label == scratch.backup)
        yield DatabaseSource(host, scratch.socket, began, ended)


def _list_backups(service: RestoreService, host: str) -> tuple[list[BaseBackup], WalHead]:
    stanzas = list_stanzas(service)[host]
    backups, newest = service.hosts.call(host, ListBackups(stanzas)), service.hosts.call(host, FindArchiveEnd(stanzas))
    if not backups or not newest:
        raise build_no_backup_error(service.name, host)
    return backups, newest
