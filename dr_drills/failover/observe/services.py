"""Describes a cloud's database services.

Each has one Patroni cluster across the active sites (the "city" cluster) and optionally one at the DR site.
"""

from dataclasses import dataclass

from inventories.components import Component
from inventories.fleet import Fleet, Host
from topology.planning.cluster_state import NO_SITE
from topology.planning.steps import PlanContext


@dataclass(frozen=True)
class PatroniCluster:
    """One Patroni cluster: its scope, its hosts, and the addresses of its etcd members."""

    scope: str
    servers: tuple[Host, ...]
    etcd_addresses: tuple[str, ...]
    etcd_hosts: tuple[Host, ...] = ()
    """The hosts that run the cluster's etcd members. A member that is not in the inventory is left out."""

    def sort_etcd_addresses(self, site: str) -> tuple[str, ...]:
        """Return the etcd addresses, those at `site` first, as they are the most likely to be reachable from it."""
        near = {host.etcd.address for host in self.etcd_hosts if host.site == site}
        return tuple(sorted(self.etcd_addresses, key=lambda address: address not in near))


@dataclass(frozen=True)
class DatabaseTopology:
    """One database service. `city` is its cluster across the active sites; `dr` is its DR cluster, if it has one."""

    name: str
    city: PatroniCluster
    dr: PatroniCluster | None

    @property
    def clusters(self) -> tuple[PatroniCluster, ...]:
        return (self.city, self.dr) if self.dr else (self.city,)

    @property
    def servers(self) -> tuple[Host, ...]:
        return tuple(host for cluster in self.clusters for host in cluster.servers)

    @property
    def city_sites(self) -> tuple[str, ...]:
        return tuple(dict.fromkeys(host.site for host in self.city.servers))

    @property
    def dr_site(self) -> str:
        return self.dr.servers[0].site if self.dr else NO_SITE

    def list_hosts_at(self, site: str) -> tuple[Host, ...]:
        """Return the database servers at a site."""
        return tuple(host for host in self.servers if host.site == site)

    def find_member(self, node: str) -> Host | None:
        """Return the server with this Patroni member name, or None if it does not belong to the service."""
        return next((host for host in self.servers if host.patroni.name == node), None)


def find_databases(fleet: Fleet) -> dict[str, DatabaseTopology]:
    """Return the database services by name. A service with no hosts at the active sites in `fleet` is left out."""
    clusters = {scope: _build_cluster(fleet, scope, places) for scope, places in fleet.patroni_clusters().items()}
    databases: dict[str, DatabaseTopology] = {}
    for cluster in clusters.values():
        if not cluster.servers[0].patroni.is_dr_standby:
            service = cluster.servers[0].service
            databases[service] = DatabaseTopology(service, cluster, _find_standby_cluster(clusters, service))
    return databases


def list_etcd_sharers(fleet: Fleet, service: str, context: PlanContext) -> list[DatabaseTopology]:
    """Return the other databases that take part if the service's plan is a takeover or a take-back.

    A takeover forces etcd for all of its clients. A database without a DR standby has no such plan of its own, but its
    standby is promoted all the same.
    """
    databases = find_databases(fleet)
    own = databases.get(service)
    if own is None or own.dr_site not in context.lost or context.to in context.lost or len(context.lost) < 2:
        return []
    members = set(own.city.etcd_addresses)
    return [one for one in databases.values() if one.dr is None and members.intersection(one.city.etcd_addresses)]


def _find_standby_cluster(clusters: dict[str, PatroniCluster], service: str) -> PatroniCluster | None:
    standbys = (
        cluster
        for cluster in clusters.values()
        if cluster.servers[0].service == service and cluster.servers[0].patroni.is_dr_standby
    )
    return next(standbys, None)


def _build_cluster(fleet: Fleet, scope: str, places: tuple[Host, ...]) -> PatroniCluster:
    addresses = tuple(member.address for member in places[0].patroni.etcd_members)
    members = tuple(host for host in fleet.running(Component.ETCD) if host.etcd.address in addresses)
    return PatroniCluster(scope, places, addresses, members)
