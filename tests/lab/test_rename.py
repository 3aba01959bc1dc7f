"""Renaming the departments and the managed application of a deployed cloud changes nothing in its plan."""

import json
from collections.abc import Iterator
from typing import Any

import pytest
import yaml

from tests.lab.serve.deployed_city import THIRD_PARTY_APPLICATION, DeployedCity
from tests.lab.single_site import LAB
from tests.topology.renamed_town import rename_department, rename_entry

pytestmark = [*LAB, pytest.mark.extended, pytest.mark.timeout(1200)]


@pytest.fixture
def original(small_city: DeployedCity) -> Iterator[str]:
    """The text of the small city's topology, which is restored after the test."""
    text = small_city.path.read_text(encoding="utf-8")
    try:
        yield text
    finally:
        small_city.path.write_text(text, encoding="utf-8")


def write_renamed(small_city: DeployedCity, original: str, *, is_declared: bool) -> None:
    data = yaml.safe_load(original)
    rename_entry(data["departments"]["network-office"]["applications"], "zones", "names", is_declared=is_declared)
    rename_department(data, "network-office", "telecom-office", is_declared=is_declared)
    if is_declared:
        rename_department(data, "town-hall", "city-hall")
    small_city.path.write_text(json.dumps(data, ensure_ascii=False, indent=1), encoding="utf-8")


def read_plan(small_city: DeployedCity) -> dict[str, Any]:
    document = small_city.govcloud.run("plan", small_city.path, "--json").document
    return {key: document[key] for key in ("stacks", "destroys", "servers", "hosts", "data")}


def test_only_a_declared_rename_keeps_the_deployed_cloud(small_city: DeployedCity, original: str) -> None:
    """Stacks, hosts, data and credentials stay as they are. Without `renamed_from`, the plan is refused."""
    plan = read_plan(small_city)
    values = small_city.govcloud.run("app", "credentials", small_city.path, THIRD_PARTY_APPLICATION, "--json").document

    write_renamed(small_city, original, is_declared=True)
    assert read_plan(small_city) == plan
    assert (plan["destroys"], plan["data"]) == ([], [])
    assert plan["hosts"] is not None
    renamed = small_city.govcloud.run("app", "credentials", small_city.path, "telecom-office-names", "--json").document
    is_unchanged = renamed["values"] == values["values"]  # a failed comparison must not print the passwords
    assert is_unchanged

    write_renamed(small_city, original, is_declared=False)
    refused = small_city.govcloud.run("plan", small_city.path, expect=4)
    assert "renamed_from: network-office" in " ".join(refused.text.split())
