"""The `object-store` service kind: S3 storage with one replica per site, and the target of database backups."""

from __future__ import annotations

from collections.abc import Iterator, Mapping

from govcloud.text import Text
from topology.assess.damage import Post
from topology.assess.hosts import Hosts, everywhere, posts
from topology.assess.shapes import Replicas
from topology.derived.service_kind import MANAGEMENT, ZONE, Ingress, Kind
from topology.model import Cloud

PORT = 8080
PEER_PORTS = {"object": 6200, "container": 6201, "account": 6202, "rsync": 6203, "status": 6204}


def store_of(cloud: Cloud, app: str) -> str | None:
    """Return the object store for an app's scanned documents: the first one that it lists in `uses`."""
    stores = cloud.of_kind("object-store")
    return next((name for name in cloud.services[app].uses if name in stores), None)


def apps_of(cloud: Cloud, store: str) -> tuple[str, ...]:
    """Return the apps that keep their scanned documents in an object store."""
    return tuple(app for app in cloud.of_kind("app") if store_of(cloud, app) == store)


def _ingress(cloud: Cloud, name: str) -> Iterator[Ingress]:
    if sum(cloud.services[name].placement.values()) > 1:
        yield from (Ingress("tcp", port, ZONE, "the other servers of the store") for port in PEER_PORTS.values())
    first = next((zone for zone, one in cloud.zones.items() if one.kind == "tenant"), ZONE)
    for app in apps_of(cloud, name):
        yield Ingress("tcp", PORT, cloud.services[app].zone or first, "apps that keep scans here")


def replicas_of(cloud: Cloud, name: str) -> Replicas:
    return Replicas(everywhere(cloud, name))


def _shape(cloud: Cloud, name: str) -> tuple[Replicas, Mapping[Post, Hosts]]:
    replicas = replicas_of(cloud, name)
    return replicas, posts("server", name, replicas.servers)


KIND = Kind(
    ingress=(
        Ingress("tcp", PORT, ZONE, "S3 clients"),
        Ingress("tcp", PORT, MANAGEMENT, "status, proofs and drills"),
        Ingress("tcp", 8432, ZONE, "databases send their log and base backups"),
    ),
    ingress_of=_ingress,
    keeps_data=True,
    drilled=True,
    shape=_shape,
    down=Text("too few of its replicas are left", "剩余副本不足"),
)
