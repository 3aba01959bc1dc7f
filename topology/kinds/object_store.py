"""The `object-store` service kind: S3 storage with one replica per site, and the target of database backups."""

from collections.abc import Iterator, Mapping

from govcloud.text import Text
from topology.derived import application_traffic as traffic
from topology.derived.dependencies import list_store_apps
from topology.derived.service_kind import MANAGEMENT, ZONE, KindIngressRule, ServiceKindSpec
from topology.failure_model.failure_state import ServerSlot
from topology.failure_model.hosts import HostGroup, get_full_placement, group_hosts
from topology.failure_model.services import ObjectStoreModel
from topology.model import Cloud

PORT = 8080
PEER_PORTS = {"object": 6200, "container": 6201, "account": 6202, "rsync": 6203, "status": 6204}
RESTORE_PORTS = range(8433, 8437)


def _list_ingress(cloud: Cloud, name: str) -> Iterator[KindIngressRule]:
    if sum(cloud.services[name].placement.values()) > 1:
        yield from (
            KindIngressRule("tcp", port, ZONE, "the other servers of the store") for port in PEER_PORTS.values()
        )
    first = next((zone for zone, one in cloud.zones.items() if one.kind == "tenant"), ZONE)
    for app in list_store_apps(cloud, name):
        yield KindIngressRule("tcp", PORT, cloud.services[app].zone or first, "apps that keep scans here")
    zone = traffic.get_service_zone(cloud, name)
    yield from traffic.admit_applications(cloud, traffic.list_client_applications(cloud, name), PORT, zone)
    dns_services = traffic.list_naming_services(cloud, name)
    yield from traffic.admit_other_zones(cloud, name, dns_services, (PORT,), "health checks for its DNS name")


def build_replica_model(cloud: Cloud, name: str) -> ObjectStoreModel:
    return ObjectStoreModel(get_full_placement(cloud, name))


def _build_failure_model(cloud: Cloud, name: str) -> tuple[ObjectStoreModel, Mapping[ServerSlot, HostGroup]]:
    replicas = build_replica_model(cloud, name)
    return replicas, group_hosts("server", name, replicas.servers)


KIND = ServiceKindSpec(
    ingress=(
        KindIngressRule("tcp", PORT, ZONE, "S3 clients"),
        KindIngressRule("tcp", PORT, MANAGEMENT, "status, proofs and drills"),
        KindIngressRule("tcp", 8432, ZONE, "databases send their log and base backups"),
        KindIngressRule("tcp", RESTORE_PORTS[0], ZONE, "databases fetch restored data", RESTORE_PORTS[-1]),
    ),
    ingress_of=_list_ingress,
    keeps_data=True,
    replicates_data=True,
    drilled=True,
    shape=_build_failure_model,
    down=Text("too few of its replicas are left", "剩余副本不足"),
)
