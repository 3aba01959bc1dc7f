"""The starters are as safe without the optional safety keys as with them."""

from pathlib import Path
from typing import Any

import pytest
import yaml

from inventories.derive import derive_inventory
from inventories.hosts import build_host_registry
from topology.addressing.ledger import load_address_plan
from topology.assess.assessment import assess_cloud
from topology.assess.document import serialize_assessment
from topology.editing.init import write_template
from topology.load import load_cloud
from topology.validate import validate


def observe(path: Path) -> tuple[Any, ...]:
    """Return the inventory, the findings and the assessment of a topology."""
    cloud = load_cloud(path)
    inventory = derive_inventory(build_host_registry(cloud, load_address_plan(cloud, path)))
    findings = [(one.id, one.path) for one in validate([path]).findings]
    return inventory.variables, findings, serialize_assessment(assess_cloud(cloud))


def rewrite(path: Path, tier: dict[str, Any], database: dict[str, Any]) -> Path:
    """Remove every safety key from the topology, and then set these on the database and its tier."""
    data = yaml.safe_load(path.read_text(encoding="utf-8"))
    for entry in (*data["tiers"].values(), *data["services"].values()):
        for key in ("strict", "failover", "sync"):
            entry.pop(key, None)
    data["tiers"]["critical"] |= tier
    data["services"]["records"] |= database
    path.write_text(yaml.safe_dump(data, sort_keys=False, allow_unicode=True), encoding="utf-8")
    return path


@pytest.mark.parametrize("template", ["new", "mysql", "quickstart"])
def test_starter_behaves_the_same_with_and_without_the_safety_keys(tmp_path: Path, template: str) -> None:
    """The comparison with the safest values written out keeps this from passing because the starter has no such key."""
    path = write_template(tmp_path, "mycity", template)[0]
    starter = observe(path)

    assert observe(rewrite(path, {}, {})) == starter
    assert observe(rewrite(path, {"strict": True, "failover": "fast"}, {"sync": "city"})) == starter


def test_starter_without_its_size_keeps_a_limit(tmp_path: Path) -> None:
    """Only the figure differs: the database gets half of the service's disk."""
    path = write_template(tmp_path, "mycity")[0]
    starter = observe(path)
    path.write_text(path.read_text(encoding="utf-8").replace(", size_gb: 5", ""), encoding="utf-8")

    variables, *rest = observe(path)

    assert rest == list(starter[1:])
    assert 20 * 1024 in {
        one.get("limits", {}).get("size_mb") for one in variables["records-east-1"]["patroni_databases"]
    }


@pytest.mark.parametrize(("tier", "database"), [({"failover": "lease"}, {}), ({}, {"sync": "none"})])
def test_weaker_key_changes_the_inventory(tmp_path: Path, tier: dict[str, Any], database: dict[str, Any]) -> None:
    """This is the control of the comparison above."""
    path = write_template(tmp_path, "mycity", "quickstart")[0]

    assert observe(path)[0] != observe(rewrite(path, tier, database))[0]


@pytest.mark.parametrize("template", ["new", "mysql"])
def test_starter_has_monitoring_that_survives_the_city(tmp_path: Path, template: str) -> None:
    """Without it, nobody learns that commits depend on the last standby."""
    (monitoring,) = load_cloud(write_template(tmp_path, "mycity", template)[0]).of_kind("monitoring").values()

    assert set(monitoring.placement) == {"west", "remote"}
