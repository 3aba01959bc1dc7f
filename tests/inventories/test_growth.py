"""The work of deriving an inventory grows linearly with the number of applications."""

import sys
from typing import Any

import pytest

from inventories.derive import derive_inventory
from inventories.hosts import build_host_registry
from tests.topology.application_town import build_town
from topology.addressing.addresses import plan_addresses
from topology.model import Cloud

EVERYWHERE = {"east": 1, "west": 1, "far": 1}


def build_large_town(applications: int, per_department: int) -> Cloud:
    """Four of five applications are managed. Each has a database, and the managed ones also a folder."""
    examples = build_town()["departments"]["health"]["applications"]
    changes: dict[str, Any] = {"/zones.extranet.subnet_prefix": 24 if per_department < 50 else 20}
    for name in ("monitoring", "repository"):
        changes[f"/services.{name}"] = {"kind": name, "department": "cloud", "placement": EVERYWHERE}
    for number in range(applications):
        department = f"/departments.office-{number // per_department}"
        changes[f"{department}.quota"] = {"vcpus": 2000, "ram_gb": 2000, "disk_gb": 20000}
        changes[f"{department}.applications.app-{number}"] = examples["notes" if number % 5 else "portal"]
    return Cloud.model_validate(build_town(changes))


def count_executed_lines(cloud: Cloud) -> int:
    """Unlike a time, this count does not depend on the machine or its load."""
    addresses, lines, earlier = plan_addresses(cloud), 0, sys.gettrace()

    def count(*_: object) -> Any:
        nonlocal lines
        lines += 1
        return count

    sys.settrace(count)
    try:
        derive_inventory(build_host_registry(cloud, addresses))
    finally:
        sys.settrace(earlier)
    return lines


@pytest.mark.parametrize("per_department", [5, 500], ids=["many departments", "one department"])
def test_each_further_application_adds_the_same_work(per_department: int) -> None:
    clouds = [build_large_town(size, per_department) for size in (5, 10, 20, 30)]
    _, *lines = map(count_executed_lines, clouds)  # the first derivation also imports modules and fills caches

    assert lines[2] - lines[1] < 1.002 * (lines[1] - lines[0])
