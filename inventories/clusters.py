"""Maps database hosts to Patroni clusters (one across the active sites, one per DR site) and their etcd members."""

from collections.abc import Sequence

from inventories.dependencies import require_dependency
from inventories.hosts import HostRegistry, PlannedHost
from topology.derived.service_kind import get_kind_spec
from topology.model import SiteRole


def patroni_scope(registry: HostRegistry, host: PlannedHost) -> str:
    """Return a host's Patroni scope: the service name at an active site, or the standby cluster's at a DR site."""
    return host.service if registry.role(host) is SiteRole.ACTIVE else standby_scope(host.service, host.site)


def standby_scope(service: str, site: str) -> str:
    return f"{service}-{site}"


def etcd_members(registry: HostRegistry, host: PlannedHost) -> tuple[PlannedHost, ...]:
    """Return the members of the etcd cluster that a host's Patroni cluster uses."""
    if registry.role(host) is SiteRole.DR:
        return tuple(trim_to_odd_count(registry.of_service(host.service, host.site)))
    return registry.of_service(require_dependency(registry.cloud, host.service, "etcd"))


def is_etcd_client(registry: HostRegistry, host: PlannedHost) -> bool:
    """Return whether a host may access etcd."""
    return get_kind_spec(registry.service(host).kind).is_etcd_client


def trim_to_odd_count(hosts: Sequence[PlannedHost]) -> Sequence[PlannedHost]:
    """Return an odd number of hosts for an etcd cluster, dropping the last host if necessary.

    An even size adds no fault tolerance: four members tolerate one failure, just as three do.
    """
    return hosts if len(hosts) % 2 else hosts[:-1]


def sql_identifier(name: str) -> str:
    """Return the name with hyphens replaced by underscores, so that SQL accepts it without quotes."""
    return name.replace("-", "_")
