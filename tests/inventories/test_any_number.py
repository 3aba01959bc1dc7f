"""A cloud has any number of services of a kind: what `validate` passes is built and configured, each for itself."""

from __future__ import annotations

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
from tests.house.sources import ROOT
from tests.topology.assess.random_clouds import random_city
from topology.addressing.ledger import load_address_plan
from topology.derived.service_kind import list_ingress_rules
from topology.diagnostics.findings import Severity
from topology.load import load_cloud
from topology.validate import validate

CITIES = 80


def written(folder: Path, data: dict[str, Any]) -> Path:
    path = folder / "city.yaml"
    path.write_text(json.dumps(data), encoding="utf-8")
    return path


def refused(path: Path) -> bool:
    return any(finding.severity is Severity.ERROR for finding in validate([path]).findings)


def made(path: Path) -> tuple[HostRegistry, Inventory, dict[str, set[int | None]]]:
    """Return the hosts and the inventory of a topology, and the ports that the group of each service opens."""
    cloud = load_cloud(path)
    addresses = load_address_plan(cloud, path)
    hosts = build_host_registry(cloud, addresses)
    opened: dict[str, set[int | None]] = {}
    for department in cloud.departments:
        for site in cloud.sites_of(department):
            for group in department_inputs(cloud, addresses, site, department).security_groups:
                opened[group.name.removeprefix("service.")] = {opening.port for opening in group.openings}
    return hosts, derive_inventory(hosts), opened


def check(path: Path) -> int:
    """Require that everybody in a city has ways of his own, all of them open; return how many databases there are."""
    hosts, inventory, opened = made(path)
    for host in hosts.hosts:
        own = inventory.variables[host.name]
        ports = [cluster[way] for cluster in own.get("haproxy_clusters", ()) for way in ("write_port", "read_port")]
        assert max(Counter(ports).values(), default=1) == 1
        assert set(ports) <= opened.get(host.service, set())
        for way in own.get("app_entrances", ()):
            led = {row["write_port"]: row["service"] for row in inventory.variables[way["name"]]["haproxy_clusters"]}
            keeper = hosts.of_service(led[way["port"]])[0]
            kept = inventory.variables[keeper.name]["patroni_databases"]
            assert own["app_database"] in {row["name"] for row in kept}
    return len(hosts.cloud.of_kind("postgresql"))


def test_inventory_of_what_validate_passes_refuses_nothing(tmp_path: Path) -> None:
    """Of many varied cities none is refused later than by `validate`, and some that it refuses could not be made."""
    databases, late = Counter[int](), 0
    for seed in range(CITIES):
        path = written(tmp_path, random_city(seed))
        if not refused(path):
            databases[check(path)] += 1
            continue
        try:
            made(path)
        except GovcloudError:
            late += 1

    assert databases.total() > CITIES // 6
    assert databases.keys() >= {1, 2, 3}
    assert late > CITIES // 6


def service(kind: str, department: str = "town-hall", **placement: int) -> dict[str, Any]:
    return {"kind": kind, "department": department, "placement": placement}


@pytest.mark.parametrize(
    ("services", "said"),
    [
        ({}, ""),
        ({"a-far": service("repository", south=1), "a": service("repository", **{"far-south": 1})}, "has 1 error"),
        ({"a": service("repository", "port", south=1)}, "does not live"),
        ({"a": service("repository", south=4)}, "keeps 8 addresses"),
        ({"a": service("object-store", north=1, south=1)}, "nowhere to go"),
        ({"a": service("etcd", north=1)}, "has 1 error"),
        ({"quorum": service("repository", north=1)}, "has 1 error"),
        ({"records": service("postgresql", **{"far-south": 1})}, "none could be primary"),
    ],
)
def test_each_refusal_of_the_inventory_is_one_of_validate(tmp_path: Path, services: dict[str, Any], said: str) -> None:
    """One topology for each, as random cities may miss some; the unchanged one passes both."""
    data = yaml.safe_load((ROOT / "tests/lab/serve/stage.yaml").read_text("utf-8").replace("away", "far-south"))
    data["services"] |= services
    data["departments"]["port"] = data["departments"]["town-hall"] | {"sites": ["north"]}
    path = written(tmp_path, data)

    assert refused(path) == bool(said)
    with pytest.raises(GovcloudError, match=said) if said else nullcontext():
        made(path)


def test_opening_that_is_missing_is_noticed(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """The check above fails for a second database whose ports no group opens."""
    seeds = (written(tmp_path, random_city(seed)) for seed in range(CITIES))
    several = next(path for path in seeds if not refused(path) and check(path) > 1)
    monkeypatch.setattr("stacks.ingress_rules.list_ingress_rules", lambda _cloud, _service: ())

    with pytest.raises(AssertionError):
        check(several)


def test_monitoring_reaches_all_its_targets_and_is_opt_in() -> None:
    """Every scraped port is open to it; a cloud without monitoring has neither its ports nor its roles."""
    hosts, inventory, opened = made(ROOT / "tests/lab/serve/many.yaml")
    for target in inventory.variables["watch-north-1"]["monitoring_targets"]:
        labels = target["labels"]
        if port := re.search(r":(\d+)", labels.get("__param_target", target["targets"][0])):
            sources = {
                row.source for row in list_ingress_rules(hosts.cloud, labels["service"]) if row.port == int(port[1])
            }
            assert "service:watch" in sources, target
    assert 9187 in opened["records"]

    _, inventory, opened = made(ROOT / "tests/lab/serve/stage.yaml")
    assert 9187 not in opened["records"]
    assert not {"runs_monitoring", "runs_telemetry"} & set(inventory.groups)
