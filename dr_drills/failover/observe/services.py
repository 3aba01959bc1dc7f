"""Describes a cloud's database services: each has a Patroni cluster in the city and optionally one at the DR site."""

from __future__ import annotations

from dataclasses import dataclass
from typing import Any

from health.probes.fleet import Fleet, Host
from topology.planning.cluster_state import NO_SITE


@dataclass(frozen=True)
class PatroniCluster:
    """One Patroni cluster: its scope, its hosts, and the addresses of its etcd members."""

    scope: str
    places: tuple[Host, ...]
    etcd_addresses: tuple[str, ...]

    def sort_etcd_addresses(self, site: str) -> tuple[str, ...]:
        """Return the etcd addresses, those at `site` first, as they are the most likely to be reachable from it."""
        near = {str(p.variables["etcd_address"]) for p in self.members if p.site == site}
        return tuple(sorted(self.etcd_addresses, key=lambda address: address not in near))

    members: tuple[Host, ...] = ()
    """The hosts of the etcd members, as far as they are in the inventory."""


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
    def places(self) -> tuple[Host, ...]:
        return tuple(place for cluster in self.clusters for place in cluster.places)

    @property
    def city_sites(self) -> tuple[str, ...]:
        return tuple(dict.fromkeys(place.site for place in self.city.places))

    @property
    def dr_site(self) -> str:
        return self.dr.places[0].site if self.dr else NO_SITE

    def list_hosts_at(self, site: str) -> tuple[Host, ...]:
        """Return the database servers at a site."""
        return tuple(place for place in self.places if place.site == site)

    def find_member(self, node: str) -> Host | None:
        """Return the server with this Patroni member name, or None if it does not belong to the service."""
        return next((place for place in self.places if place.variables["patroni_name"] == node), None)


def find_databases(fleet: Fleet) -> dict[str, DatabaseTopology]:
    """Return the database services by name; one whose city cluster is not in the fleet is left out."""
    clusters = {scope: _build_cluster(fleet, scope, places) for scope, places in fleet.patroni_clusters().items()}
    found: dict[str, DatabaseTopology] = {}
    for cluster in clusters.values():
        if not cluster.places[0].variables["patroni_standby_of"]:
            service = cluster.places[0].service
            found[service] = DatabaseTopology(service, cluster, _find_standby_cluster(clusters, service))
    return found


def _find_standby_cluster(clusters: dict[str, PatroniCluster], service: str) -> PatroniCluster | None:
    mine = (
        c for c in clusters.values() if c.places[0].service == service and c.places[0].variables["patroni_standby_of"]
    )
    return next(mine, None)


def _build_cluster(fleet: Fleet, scope: str, places: tuple[Host, ...]) -> PatroniCluster:
    rows: list[dict[str, Any]] = places[0].variables["patroni_etcd"]
    addresses = tuple(str(row["address"]) for row in rows)
    members = tuple(p for p in fleet.hosts_with("etcd_cluster") if str(p.variables["etcd_address"]) in addresses)
    return PatroniCluster(scope, places, addresses, members)
