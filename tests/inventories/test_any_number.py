"""Every topology that `validate` accepts gives a consistent inventory, with any number of services per kind."""

import json
import re
from collections import Counter
from contextlib import nullcontext
from pathlib import Path
from typing import Any

import pytest
import yaml

from govcloud.errors import GovcloudError
from inventories.derive import Inventory, derive_inventory
from inventories.hosts import HostRegistry, build_host_registry
from stacks.shard_inputs import department_inputs
from tests.repository.sources import ROOT
from tests.topology.assess.random_clouds import random_city
from topology.addressing.ledger import load_address_plan
from topology.derived.service_kind import list_ingress_rules
from topology.diagnostics.findings import Severity
from topology.load import load_cloud
from topology.validate import validate

CLOUD_COUNT = 80


def write_topology(folder: Path, data: dict[str, Any]) -> Path:
    path = folder / "city.yaml"
    path.write_text(json.dumps(data), encoding="utf-8")
    return path


def is_invalid(path: Path) -> bool:
    return any(finding.severity is Severity.ERROR for finding in validate([path]).findings)


def build_inventory(path: Path) -> tuple[HostRegistry, Inventory, dict[str, set[int | None]]]:
    """Return the hosts and the inventory of a topology, and the ports that the group of each service opens."""
    cloud = load_cloud(path)
    addresses = load_address_plan(cloud, path)
    hosts = build_host_registry(cloud, addresses)
    open_ports: dict[str, set[int | None]] = {}
    for department in cloud.departments:
        for site in cloud.sites_of(department):
            for group in department_inputs(cloud, addresses, site, department).security_groups:
                open_ports[group.name.removeprefix("service.")] = {rule.port for rule in group.openings}
    return hosts, derive_inventory(hosts), open_ports


def check_proxy_routes(path: Path) -> int:
    """Assert that proxy ports are unique, open and lead to the right database; return the number of databases."""
    hosts, inventory, open_ports = build_inventory(path)
    for host in hosts.hosts:
        variables = inventory.variables[host.name]
        ports = [
            cluster[way] for cluster in variables.get("haproxy_clusters", ()) for way in ("write_port", "read_port")
        ]
        assert max(Counter(ports).values(), default=1) == 1
        assert set(ports) <= open_ports.get(host.service, set())
        for way in variables.get("app_entrances", ()):
            service_by_port = {
                entry["write_port"]: entry["service"] for entry in inventory.variables[way["name"]]["haproxy_clusters"]
            }
            server = hosts.of_service(service_by_port[way["port"]])[0]
            databases = inventory.variables[server.name]["patroni_databases"]
            assert variables["app_database"] in {entry["name"] for entry in databases}
    return len(hosts.cloud.of_kind("postgresql"))


def test_inventory_accepts_every_topology_that_validate_accepts(tmp_path: Path) -> None:
    """Enough of the random topologies are valid, and enough would fail later without `validate`."""
    databases, late = Counter[int](), 0
    for seed in range(CLOUD_COUNT):
        path = write_topology(tmp_path, random_city(seed))
        if not is_invalid(path):
            databases[check_proxy_routes(path)] += 1
            continue
        try:
            build_inventory(path)
        except GovcloudError:
            late += 1

    assert databases.total() > CLOUD_COUNT // 6
    assert databases.keys() >= {1, 2, 3}
    assert late > CLOUD_COUNT // 6


def service(kind: str, department: str = "town-hall", **placement: int) -> dict[str, Any]:
    return {"kind": kind, "department": department, "placement": placement}


@pytest.mark.parametrize(
    ("services", "error_code"),
    [
        ({}, ""),
        ({"a-far": service("repository", south=1), "a": service("repository", **{"far-south": 1})}, "topology-invalid"),
        ({"a": service("repository", "port", south=1)}, "department-not-at-site"),
        ({"a": service("repository", south=9)}, "fixed-addresses-exhausted"),
        ({"files": service("object-store", north=1, south=1)}, "backup-site-missing"),
        ({"a": service("etcd", north=1)}, "topology-invalid"),
        ({"quorum": service("repository", north=1)}, "topology-invalid"),
        ({"records": service("postgresql", **{"far-south": 1})}, "database-without-active-site"),
    ],
)
def test_validate_rejects_everything_that_the_inventory_rejects(
    tmp_path: Path, services: dict[str, Any], error_code: str
) -> None:
    """There is one topology for each error, because the random ones may miss some."""
    data = yaml.safe_load((ROOT / "tests/lab/serve/small_city.yaml").read_text("utf-8").replace("away", "far-south"))
    data["services"] |= services
    next(iter(data["zones"].values()))["subnet_prefix"] = 28
    data["departments"]["port"] = data["departments"]["town-hall"] | {"sites": ["north"]}
    path = write_topology(tmp_path, data)

    assert is_invalid(path) == bool(error_code)
    with pytest.raises(GovcloudError) if error_code else nullcontext() as caught:
        build_inventory(path)
    assert (caught.value.code if caught else "") == error_code


def test_missing_ingress_rule_is_detected(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """This is the positive control for `check_proxy_routes`."""
    seeds = (write_topology(tmp_path, random_city(seed)) for seed in range(CLOUD_COUNT))
    several = next(path for path in seeds if not is_invalid(path) and check_proxy_routes(path) > 1)
    monkeypatch.setattr("stacks.ingress_rules.list_ingress_rules", lambda _cloud, _service: ())

    with pytest.raises(AssertionError):
        check_proxy_routes(several)


def test_monitoring_reaches_all_its_targets_and_is_opt_in() -> None:
    """Every scraped port is open to it; a cloud without monitoring has neither its ports nor its roles."""
    hosts, inventory, open_ports = build_inventory(ROOT / "tests/lab/serve/many.yaml")
    for target in inventory.variables["watch-north-1"]["monitoring_targets"]:
        labels = target["labels"]
        if port := re.search(r":(\d+)", labels.get("__param_target", target["targets"][0])):
            sources = {
                entry.source
                for entry in list_ingress_rules(hosts.cloud, labels["service"])
                if entry.port == int(port[1])
            }
            assert "service:watch" in sources, target
    assert 9187 in open_ports["records"]

    _, inventory, open_ports = build_inventory(ROOT / "tests/lab/serve/small_city.yaml")
    assert 9187 not in open_ports["records"]
    assert not {"runs_monitoring", "runs_telemetry"} & set(inventory.groups)
