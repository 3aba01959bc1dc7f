"""Typed, read-only views of a host's Ansible variables: one view for each component that a host can run.

`inventories.settings` writes the variables and this module reads them, so no other package needs their names.
"""

from collections.abc import Callable, Mapping
from dataclasses import dataclass
from enum import Enum
from pathlib import Path
from typing import Any

Variables = Mapping[str, Any]


class Component(Enum):
    """A piece of software that a host can run, such as Patroni or etcd.

    Each value is the name of an inventory variable. A host runs the component if that variable is not empty.
    """

    APP = "app_database"
    APPLICATION = "application_name"
    """A department's managed application, with its agent."""
    AUDIT_AGENT = "audit_engine"
    BACKUP = "backup_address"
    """The backup role. It installs pgBackRest only on hosts that archive WAL or hold a repository."""
    BACKUP_REPOSITORY = "backup_stanzas"
    DNS = "dns_domain"
    ETCD = "etcd_cluster"
    FAILOVER_AGENT = "failover_clusters"
    FLOW_AGENT = "patroni_flows"
    LOG_SHIPPER = "telemetry_monitors"
    MONITORING = "monitoring_address"
    MYSQL = "mysql_members"
    OBJECT_STORE = "object_store_port"
    PACKAGE_REPOSITORY = "repository_address"
    PATRONI = "patroni_scope"
    POOLER = "patroni_pooler"
    POSTGRESQL_EXPORTER = "telemetry_postgresql"
    REDIS = "redis_members"
    PROXY = "haproxy_clusters"
    """HAProxy as the database proxy, with its lease agent."""
    WAL_ARCHIVER = "backup_stanza"


GROUP_COMPONENTS = (Component.MYSQL,)
"""The databases whose servers elect the primary among themselves, without Patroni and etcd."""
DATABASE_COMPONENTS = (Component.PATRONI, *GROUP_COMPONENTS)
CACHE_COMPONENTS = (Component.REDIS,)


@dataclass(frozen=True)
class PeerHost:
    """Another host that a component connects to."""

    name: str
    address: str


@dataclass(frozen=True)
class AppDatabase:
    """An application's database in a PostgreSQL cluster, and the account that owns it.

    `secret_name` is the name of the account's password among the cloud's passwords; empty if it is the account's name.
    """

    name: str
    owner: str
    secret_name: str = ""


@dataclass(frozen=True)
class ProxyEndpoint:
    """A database proxy host, and the port on which it routes an application to the primary."""

    name: str
    site: str
    address: str
    port: int


@dataclass(frozen=True)
class ProxiedCluster:
    """A database service behind HAProxy, with its write, read and PgBouncer ports (`pool_port` may be None)."""

    service: str
    write_port: int
    read_port: int
    pool_port: int | None


@dataclass(frozen=True)
class DnsName:
    """The DNS name of an application service, with its health check port and its addresses at the active sites."""

    service: str
    fqdn: str
    health_port: int
    active_addresses: tuple[str, ...]


@dataclass(frozen=True)
class BackupStanza:
    """A pgBackRest stanza, named after its Patroni scope. `full_backup` is "daily" or "weekly"."""

    name: str
    full_backup: str


@dataclass(frozen=True)
class ObservedCluster:
    """A Patroni cluster that a failover agent monitors, and the members of the etcd cluster that it uses."""

    scope: str
    etcd_members: tuple[PeerHost, ...]


@dataclass(frozen=True)
class ComponentView:
    """Base class for typed, read-only access to the Ansible variables of one component of a host.

    Reading an attribute raises KeyError if its variable is required but missing.
    """

    _variables: Variables


class _Variable[T]:
    """A descriptor that exposes one inventory variable as a typed attribute; with `optional`, it may be undefined."""

    def __init__(self, name: str, convert: Callable[[Any], T], *, optional: bool = False) -> None:
        self._name, self._convert, self._optional = name, convert, optional

    def __get__(self, view: ComponentView, owner: type | None = None) -> T:
        variables = view._variables  # noqa: SLF001 - this descriptor is part of the view
        return self._convert(variables.get(self._name) if self._optional else variables[self._name])


def _parse_peers(peers: list[Variables]) -> tuple[PeerHost, ...]:
    return tuple(PeerHost(peer["name"], peer["address"]) for peer in peers)


def _parse_optional_text(value: str | None) -> str:
    return value or ""


class PatroniView(ComponentView):
    """The settings of a database server."""

    name = _Variable("patroni_name", str)
    scope = _Variable("patroni_scope", str)
    etcd_members = _Variable("patroni_etcd", _parse_peers)
    is_synchronous = _Variable("patroni_synchronous", bool)
    is_dr_standby = _Variable("patroni_standby_of", bool)
    """Whether the topology declares the cluster as a standby cluster. A failover does not change this."""
    standby_slot = _Variable("patroni_standby_slot", str)
    """The replication slot that a DR standby cluster streams from; empty for other clusters."""
    archive_command = _Variable("patroni_archive_command", _parse_optional_text, optional=True)
    """PostgreSQL's archive_command; empty if the cluster has no backups."""

    @property
    def flow_lag_limits(self) -> dict[str, int]:
        """The lag limit in seconds of each data flow that this server runs while it is the primary."""
        return {flow["name"]: flow["max_lag_s"] for flow in self._variables.get("patroni_flows", ())}

    @property
    def databases(self) -> tuple[AppDatabase, ...]:
        return tuple(
            AppDatabase(entry["name"], entry["owner"], entry.get("secret_name", ""))
            for entry in self._variables["patroni_databases"]
        )


class MysqlMemberView(ComponentView):
    """The settings of a member of a MySQL group."""

    has_backups = _Variable("mysql_backup", bool)


class EtcdMemberView(ComponentView):
    """The settings of an etcd member. `members` includes the member itself."""

    name = _Variable("etcd_name", str)
    address = _Variable("etcd_address", str)
    cluster = _Variable("etcd_cluster", str)
    members = _Variable("etcd_members", _parse_peers)


class AppInstanceView(ComponentView):
    """The settings of an application instance."""

    port = _Variable("app_port", int)
    health_port = _Variable("app_health_port", int)
    database = _Variable("app_database", str)
    database_user = _Variable("app_database_user", str)
    stores_scans = _Variable("app_scans", bool, optional=True)
    """Whether the application keeps scanned documents in an object store."""

    @property
    def proxies(self) -> tuple[ProxyEndpoint, ...]:
        """The database proxies, those of the local site first."""
        return tuple(
            ProxyEndpoint(proxy["name"], proxy["site"], proxy["address"], int(proxy["port"]))
            for proxy in self._variables["app_entrances"]
        )


class ManagedInstanceView(ComponentView):
    """The settings of one host of a department's application that govcloud installs and runs.

    `units` are the systemd units of the application itself.
    """

    name = _Variable("application_name", str)
    is_single_instance = _Variable("application_single_instance", bool)

    @property
    def units(self) -> tuple[str, ...]:
        return tuple(self._variables["application_program"]["units"])


class DnsServerView(ComponentView):
    """The settings of a DNS (GSLB) server."""

    domain = _Variable("dns_domain", str)
    ttl = _Variable("dns_ttl", int)

    @property
    def names(self) -> tuple[DnsName, ...]:
        return tuple(
            DnsName(entry["name"], f"{entry['name']}.{self.domain}", int(entry["port"]), tuple(entry["groups"][0]))
            for entry in self._variables["dns_names"]
        )


class DatabaseProxyView(ComponentView):
    """The settings of a database proxy."""

    @property
    def clusters(self) -> tuple[ProxiedCluster, ...]:
        return tuple(
            ProxiedCluster(entry["service"], int(entry["write_port"]), int(entry["read_port"]), entry.get("pool_port"))
            for entry in self._variables["haproxy_clusters"]
        )

    @property
    def services(self) -> tuple[str, ...]:
        """The names of the database services that the proxy routes to."""
        return tuple(entry["service"] for entry in self._variables["haproxy_clusters"])


class BackupSettingsView(ComponentView):
    """The pgBackRest settings of a host: `stanza` on a database server, `stanzas` on a backup repository host."""

    stanza = _Variable("backup_stanza", str)

    @property
    def stanzas(self) -> tuple[BackupStanza, ...]:
        return tuple(
            BackupStanza(entry["name"], entry.get("full_backup", "weekly"))
            for entry in self._variables["backup_stanzas"]
        )


class FailoverAgentView(ComponentView):
    """The settings of a failover agent."""

    @property
    def clusters(self) -> tuple[ObservedCluster, ...]:
        return tuple(
            ObservedCluster(entry["scope"], _parse_peers(entry["etcd"]))
            for entry in self._variables["failover_clusters"]
        )


class ObjectServerView(ComponentView):
    """The settings of an object store server."""

    port = _Variable("object_store_port", int)
    quorum = _Variable("object_store_quorum", int)

    @property
    def replica_by_server(self) -> dict[str, int]:
        """The index of the data replica that each object store server holds, by host name."""
        return {server["name"]: server["replica"] for server in self._variables["object_store_servers"]}


class MonitoringServerView(ComponentView):
    """The settings of a monitoring server."""

    cloud = _Variable("monitoring_cloud", str)

    @property
    def receivers(self) -> dict[str, str]:
        """The kind of each receiver of alerts, by name."""
        return {name: receiver["kind"] for name, receiver in self._variables["monitoring_receivers"].items()}

    @property
    def remote_write(self) -> tuple[str, ...]:
        """The names of the outside servers that get its metrics."""
        return tuple(self._variables.get("monitoring_remote_write", ()))

    @property
    def targets(self) -> tuple[tuple[str, str], ...]:
        """The host name and Prometheus job of each scrape target."""
        labels = (target["labels"] for target in self._variables["monitoring_targets"])
        return tuple((label["instance"], label["job"]) for label in labels)


class PackageRepositoryView(ComponentView):
    """The settings of a package repository."""

    @property
    def bundle(self) -> Path | None:
        """The directory on the Ansible controller from which the repository is filled, if one was given."""
        path = self._variables.get("repository_bundle")
        return None if path is None else Path(path)


class DataVolumeView(ComponentView):
    """The settings of a host's data volume."""

    path = _Variable("disk_path", _parse_optional_text, optional=True)
    """The mount point; empty if the host has no data volume."""
