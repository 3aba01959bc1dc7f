"""Tests of how the dependencies of a service are resolved."""

from pathlib import Path

from tests.topology.town import write_town
from topology.derived.dependencies import find_candidates
from topology.load import load_cloud
from topology.model import Cloud

SERVICE_LINE = (
    "  records: {kind: repository, department: health, placement: {east: 1, west: 1}, zone: extranet, ttl: 30s}\n"
)
PLACEMENT = "department: health, placement: {east: 1}, zone: extranet"


def load_with_services(folder: Path, *services: str) -> Cloud:
    more = "".join(f"  {service}, {PLACEMENT}}}\n" for service in services)
    return load_cloud(write_town(folder, (SERVICE_LINE, SERVICE_LINE + more)))


def test_dependency_defaults_to_the_only_candidate(tmp_path: Path) -> None:
    """Without `uses`, the only service of the required kind is chosen."""
    town_cloud = load_with_services(tmp_path, "people: {kind: postgresql", "quorum: {kind: etcd")

    assert find_candidates(town_cloud, "people", "etcd") == ("quorum",)


def test_dependency_is_the_service_listed_in_uses(tmp_path: Path) -> None:
    """Of two candidates the listed one is chosen, regardless of other entries in `uses`."""
    named = "people: {kind: postgresql, uses: [second, records]"
    town_cloud = load_with_services(tmp_path, named, "quorum: {kind: etcd", "second: {kind: etcd")

    assert find_candidates(town_cloud, "people", "etcd") == ("second",)
    assert find_candidates(town_cloud, "people", "repository") == ("records",)


def test_dns_service_routes_to_all_apps_by_default(tmp_path: Path) -> None:
    """A DNS service without `uses` serves every app of the cloud."""
    dependencies = ("people: {kind: postgresql", "quorum: {kind: etcd", "entrance: {kind: dns")
    town_cloud = load_with_services(tmp_path, *dependencies, "permits: {kind: app", "taxes: {kind: app")

    assert find_candidates(town_cloud, "entrance", "app") == ("permits", "taxes")
