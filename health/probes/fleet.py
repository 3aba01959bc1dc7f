"""The hosts of a cloud, built from the inventory variables and selectable by what they run."""

from __future__ import annotations

from collections.abc import Collection, Mapping
from dataclasses import dataclass, field
from typing import Any, Self

HostVariables = Mapping[str, Mapping[str, Any]]
"""The inventory's variables by host."""


@dataclass(frozen=True)
class Host:
    """One host of the inventory, with its site, service and Ansible variables.

    `active` means that the host is at an active site rather than at the DR site.
    """

    host: str
    site: str
    service: str
    kind: str
    address: str
    active: bool
    variables: Mapping[str, Any] = field(compare=False, repr=False)


@dataclass(frozen=True)
class Fleet:
    """All hosts of a cloud, in inventory order."""

    hosts: tuple[Host, ...]

    @classmethod
    def from_variables(cls, variables: HostVariables, only: Collection[str] = ()) -> Self:
        """Build a fleet from inventory variables: all hosts, or only those of the services in `only`."""
        rows = (
            Host(
                host,
                str(host_vars["govcloud_site"]),
                str(host_vars["govcloud_service"]),
                str(host_vars["govcloud_kind"]),
                str(host_vars["govcloud_address"]),
                host_vars["govcloud_site_role"] == "active",
                host_vars,
            )
            for host, host_vars in variables.items()
        )
        return cls(tuple(place for place in rows if not only or place.service in only))

    def hosts_with(self, variable: str) -> tuple[Host, ...]:
        """Return the hosts that define an inventory variable, which shows that they run the related component."""
        return tuple(place for place in self.hosts if variable in place.variables)

    def of_kind(self, kind: str) -> tuple[Host, ...]:
        return tuple(place for place in self.hosts if place.kind == kind)

    @property
    def sites(self) -> tuple[str, ...]:
        return tuple(dict.fromkeys(place.site for place in self.hosts))

    def patroni_clusters(self) -> dict[str, tuple[Host, ...]]:
        """Return the database servers of each Patroni scope."""
        return self._group_by("patroni_scope")

    def etcd_clusters(self) -> dict[str, tuple[Host, ...]]:
        """Return the members of each etcd cluster."""
        return self._group_by("etcd_cluster")

    def _group_by(self, variable: str) -> dict[str, tuple[Host, ...]]:
        names = dict.fromkeys(str(place.variables[variable]) for place in self.hosts_with(variable))
        return {
            name: tuple(p for p in self.hosts_with(variable) if str(p.variables[variable]) == name) for name in names
        }
