"""What the DNS hosts and object stores are told about the departments' applications."""

import json
from pathlib import Path
from typing import Any

from inventories.ansible import SshTarget, render_host_variables
from inventories.derive import derive_inventory
from inventories.fleet import Fleet
from inventories.hosts import build_host_registry
from inventories.settings.named_applications import list_dns_records
from tests.inventories import application_clouds, clouds
from topology.addressing.addresses import plan_addresses
from topology.diagnostics.findings import Severity
from topology.load import load_cloud
from topology.validate import validate

WITHOUT_DEMO = Path(__file__).parents[1] / "database-without-demo.yaml"


def read_records(data: dict[str, Any], dns_service: str = "entrance") -> dict[str, dict[str, Any]]:
    return {record["name"]: record for record in list_dns_records(clouds.hosts(data), dns_service)}


def test_dns_service_proxies_a_database_without_any_application() -> None:
    """The topology is valid, and its DNS servers have no service names."""
    cloud = load_cloud(WITHOUT_DEMO)
    fleet = Fleet.from_variables(derive_inventory(build_host_registry(cloud, plan_addresses(cloud))).variables)
    server = fleet.get_host("entrance-a-1")

    assert not [finding for finding in validate([WITHOUT_DEMO]).findings if finding.severity is Severity.ERROR]
    assert (server.proxy.services, server.dns.names, fleet.list_applications()) == (("db",), (), ())


def test_fleet_lists_applications_as_their_clients_reach_them() -> None:
    """A managed application is behind its host's TLS proxy, and a probe arrives unchanged."""
    registry = application_clouds.hosts()
    variables = json.loads(json.dumps(derive_inventory(registry).variables))
    tracker, portal = Fleet.from_variables(variables).list_applications()

    assert (tracker.dns_name, tracker.port, tracker.tls) == ("tracker.roads.smallcity.internal", 443, True)
    assert [one.name for one in tracker.instances] == [host.name for host in registry.of_service("roads-tracker")]
    assert (set(tracker.secret_names), tracker.services) == ({"key", "token"}, ("citizen-db", "files"))
    assert (portal.is_managed, portal.port, portal.user) == (False, 8443, "")
    assert portal.probe == registry.cloud.departments["roads"].applications["portal"].probe
    assert [proxy.port for proxy in portal.databases["db"].proxies] == [5000] * 3


def test_probe_keys_never_reach_ansible() -> None:
    """Ansible gives some JSON keys a meaning, and keys cannot be marked unsafe."""
    data = application_clouds.topology()
    data["departments"]["roads"]["applications"]["portal"]["probe"]["write"][0]["json_body"] = {"__ansible_vault": "x"}
    inventory, host = derive_inventory(clouds.hosts(data)), "entrance-east-1"

    assert "__ansible_vault" in str(inventory.variables[host])
    assert "__ansible_vault" not in str(render_host_variables(inventory, {host: SshTarget(Path(), Path())}, host))


def test_records_check_each_kind_of_server_in_its_own_way() -> None:
    """The active sites form the first group, and the DR site the second."""
    records = read_records(application_clouds.topology())

    assert {
        name: (one["scheme"], one["port"], one["path"], *map(len, one["groups"])) for name, one in records.items()
    } == {
        "tracker.roads": ("http", 7080, "/health", 2, 1),
        "portal.roads": ("https", 8443, "/ready?deep=1", 4, 1),
        "citizen-db": ("http", 7000, "/writable/citizen-db", 2, 1),
        "files": ("https", 8080, "/_status", 2, 1),
    }


def test_records_exist_only_at_the_dns_service_that_has_servers_for_them() -> None:
    """PowerDNS would not start with a name that has no address."""
    data = application_clouds.topology(inner=clouds.service("dns"))
    applications = data["departments"]["roads"]["applications"]
    applications["portal"] |= {"count": 0, "dr_count": 0, "needs": {}}
    applications["tracker"]["dns"] = "inner"

    assert not read_records(data)
    assert set(read_records(data, "inner")) == {"tracker.roads", "citizen-db", "files"}


def test_readiness_path_cannot_end_its_lua_string() -> None:
    """The model rejects such a path too; the record does not rely on that."""
    registry = application_clouds.hosts()
    registry.cloud.departments["roads"].applications["portal"].probe.__dict__["ready"] = "/a'\"\\\n;()b"
    paths = {record["name"]: record["path"] for record in list_dns_records(registry, "entrance")}

    assert paths["portal.roads"] == "/a%27%22%5C%0A%3B%28%29b"


def test_each_bucket_and_folder_has_its_own_account_and_quota() -> None:
    """A need without `size_gb` gets a quarter of the 10 GiB store, in whole GiB."""
    variables = derive_inventory(application_clouds.hosts()).variables["files-east-1"]

    assert variables["object_store_buckets"] == {
        "operator": "checks",
        "roads_tracker_uploads": "data",
        "roads_portal_docs": "data",
    }
    assert variables["object_store_quotas"] == {"roads_tracker_uploads": 2**30, "roads_portal_docs": 2 << 30}


def test_takeover_follows_the_databases_of_the_stores_applications() -> None:
    """A database that merely backs up to the store then has no say."""
    data = application_clouds.topology(other_db=clouds.service("postgresql", zone="private"))
    for application in ("tracker", "portal"):
        data["departments"]["roads"]["applications"][application]["needs"]["db"] = {"database": "other-db"}
    watched = derive_inventory(clouds.hosts(data)).variables["files-far-1"]["object_store_databases"]

    assert [database["name"] for database in watched] == ["other-db-far-1"]
