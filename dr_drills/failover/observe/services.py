"""Describes a cloud's database services: each has a Patroni cluster in the city and optionally one at the DR site."""

from __future__ import annotations

from dataclasses import dataclass
from typing import Any

from health.probes.fleet import Fleet, Place
from topology.planning.world import NOBODY


@dataclass(frozen=True)
class Cluster:
    """One Patroni cluster: its scope, its hosts, and the addresses of its etcd members."""

    scope: str
    places: tuple[Place, ...]
    stores: tuple[str, ...]

    def stores_from(self, site: str) -> tuple[str, ...]:
        """Return the etcd addresses, those at `site` first, as they are the most likely to be reachable from it."""
        near = {str(p.own["etcd_address"]) for p in self.members if p.site == site}
        return tuple(sorted(self.stores, key=lambda address: address not in near))

    members: tuple[Place, ...] = ()
    """The hosts of the etcd members, as far as they are in the inventory."""


@dataclass(frozen=True)
class Database:
    """One database service. `city` is its cluster across the active sites; `dr` is its DR cluster, if it has one."""

    name: str
    city: Cluster
    dr: Cluster | None

    @property
    def clusters(self) -> tuple[Cluster, ...]:
        return (self.city, self.dr) if self.dr else (self.city,)

    @property
    def places(self) -> tuple[Place, ...]:
        return tuple(place for cluster in self.clusters for place in cluster.places)

    @property
    def city_sites(self) -> tuple[str, ...]:
        return tuple(dict.fromkeys(place.site for place in self.city.places))

    @property
    def dr_site(self) -> str:
        return self.dr.places[0].site if self.dr else NOBODY

    def at(self, site: str) -> tuple[Place, ...]:
        """Return the database servers at a site."""
        return tuple(place for place in self.places if place.site == site)

    def named(self, node: str) -> Place | None:
        """Return the server with this Patroni member name, or None if it does not belong to the service."""
        return next((place for place in self.places if place.own["patroni_name"] == node), None)


def databases(fleet: Fleet) -> dict[str, Database]:
    """Return the database services by name; one whose city cluster is not in the fleet is left out."""
    clusters = {scope: _cluster(fleet, scope, places) for scope, places in fleet.clusters().items()}
    found: dict[str, Database] = {}
    for cluster in clusters.values():
        if not cluster.places[0].own["patroni_standby_of"]:
            service = cluster.places[0].service
            found[service] = Database(service, cluster, _standby(clusters, service))
    return found


def _standby(clusters: dict[str, Cluster], service: str) -> Cluster | None:
    mine = (c for c in clusters.values() if c.places[0].service == service and c.places[0].own["patroni_standby_of"])
    return next(mine, None)


def _cluster(fleet: Fleet, scope: str, places: tuple[Place, ...]) -> Cluster:
    rows: list[dict[str, Any]] = places[0].own["patroni_etcd"]
    addresses = tuple(str(row["address"]) for row in rows)
    members = tuple(p for p in fleet.running("etcd_cluster") if str(p.own["etcd_address"]) in addresses)
    return Cluster(scope, places, addresses, members)
