"""Typed access to the hosts of the Ansible inventory, with filters by service kind and installed software."""

from collections.abc import Callable, Mapping
from dataclasses import dataclass, field
from functools import cached_property
from typing import Any, Self

from inventories import components
from inventories.applications import APPLICATIONS_VARIABLE, DeployedApplication, ProxiedDatabase
from inventories.components import Component

HostVariables = Mapping[str, Mapping[str, Any]]
"""The inventory's variables by host."""


@dataclass(frozen=True)
class Host:
    """One host of the inventory, with its site, its service and the settings of the components that it runs.

    `active` means that the host is at an active site rather than at the DR site. Read a component's view, such as
    `patroni`, only on a host that `runs` that component.
    """

    name: str
    site: str
    service: str
    kind: str
    address: str
    active: bool
    _variables: Mapping[str, Any] = field(compare=False, repr=False)

    def runs(self, *any_of: Component) -> bool:
        """Return whether the host runs at least one of the given software components, such as Patroni or etcd."""
        return any(self._variables.get(component.value) for component in any_of)

    @property
    def app(self) -> components.AppInstanceView:
        return components.AppInstanceView(self._variables)

    @property
    def application(self) -> components.ManagedInstanceView:
        return components.ManagedInstanceView(self._variables)

    @property
    def named_applications(self) -> tuple[DeployedApplication, ...]:
        """The departments' applications that this DNS host serves; empty for other hosts."""
        return tuple(map(DeployedApplication.from_variable, self._variables.get(APPLICATIONS_VARIABLE, ())))

    @property
    def probe_database(self) -> ProxiedDatabase | None:
        """The database that govcloud's built-in SQL health probe uses in this host's service, or None."""
        entry = self._variables.get("govcloud_probe_database")
        return ProxiedDatabase.from_variable(entry) if entry else None

    @property
    def backup(self) -> components.BackupSettingsView:
        return components.BackupSettingsView(self._variables)

    @property
    def disk(self) -> components.DataVolumeView:
        return components.DataVolumeView(self._variables)

    @property
    def dns(self) -> components.DnsServerView:
        return components.DnsServerView(self._variables)

    @property
    def etcd(self) -> components.EtcdMemberView:
        return components.EtcdMemberView(self._variables)

    @property
    def failover_agent(self) -> components.FailoverAgentView:
        return components.FailoverAgentView(self._variables)

    @property
    def monitoring(self) -> components.MonitoringServerView:
        return components.MonitoringServerView(self._variables)

    @property
    def mysql(self) -> components.MysqlMemberView:
        return components.MysqlMemberView(self._variables)

    @property
    def object_store(self) -> components.ObjectServerView:
        return components.ObjectServerView(self._variables)

    @property
    def package_repository(self) -> components.PackageRepositoryView:
        return components.PackageRepositoryView(self._variables)

    @property
    def patroni(self) -> components.PatroniView:
        return components.PatroniView(self._variables)

    @property
    def proxy(self) -> components.DatabaseProxyView:
        return components.DatabaseProxyView(self._variables)


@dataclass(frozen=True)
class Fleet:
    """All hosts of a cloud, in inventory order."""

    hosts: tuple[Host, ...]

    @classmethod
    def from_variables(cls, variables: HostVariables) -> Self:
        hosts = (
            Host(
                name,
                str(host_vars["govcloud_site"]),
                str(host_vars["govcloud_service"]),
                str(host_vars["govcloud_kind"]),
                str(host_vars["govcloud_address"]),
                host_vars["govcloud_site_role"] == "active",
                host_vars,
            )
            for name, host_vars in variables.items()
        )
        return cls(tuple(hosts))

    def get_host(self, name: str) -> Host:
        """Return the host of this name. Raises KeyError if there is none."""
        return {host.name: host for host in self.hosts}[name]

    def running(self, *any_of: Component) -> tuple[Host, ...]:
        """Return the hosts that run at least one of the given software components, such as Patroni or etcd."""
        return tuple(host for host in self.hosts if host.runs(*any_of))

    def of_kind(self, kind: str) -> tuple[Host, ...]:
        return tuple(host for host in self.hosts if host.kind == kind)

    @property
    def sites(self) -> tuple[str, ...]:
        return tuple(dict.fromkeys(host.site for host in self.hosts))

    def list_applications(self) -> tuple[DeployedApplication, ...]:
        """Return the departments' applications that have a DNS name or a probe.

        A managed application is omitted if none of its hosts is in this fleet.
        """
        return self._applications

    @cached_property
    def _applications(self) -> tuple[DeployedApplication, ...]:
        services = {host.service for host in self.hosts}
        dns_hosts = {host.service: host for host in self.running(Component.DNS)}.values()
        found = (application for host in dns_hosts for application in host.named_applications)
        return tuple(one for one in found if not one.is_managed or one.name in services)

    def list_probe_databases(self) -> tuple[ProxiedDatabase, ...]:
        """Return the databases that govcloud's built-in SQL health probe uses, at most one per service."""
        found = (host.probe_database for host in self.hosts)
        return tuple({database.service: database for database in found if database}.values())

    def patroni_clusters(self) -> dict[str, tuple[Host, ...]]:
        """Return the database servers of each Patroni scope."""
        return self._group_by(lambda host: host.patroni.scope, Component.PATRONI)

    def group_by_service(self, *any_of: Component) -> dict[str, tuple[Host, ...]]:
        """Return the hosts that run at least one of the components, by service."""
        return self._group_by(lambda host: host.service, *any_of)

    def etcd_clusters(self) -> dict[str, tuple[Host, ...]]:
        """Return the members of each etcd cluster."""
        return self._group_by(lambda host: host.etcd.cluster, Component.ETCD)

    def _group_by(self, key: Callable[[Host], str], *any_of: Component) -> dict[str, tuple[Host, ...]]:
        groups: dict[str, list[Host]] = {}
        for host in self.running(*any_of):
            groups.setdefault(key(host), []).append(host)
        return {name: tuple(hosts) for name, hosts in groups.items()}
