"""Which applications a drill affects, and the names that may be excluded."""

from dataclasses import replace
from types import SimpleNamespace
from typing import cast

import pytest

from dr_drills.drills.drill import build_scope_facts
from dr_drills.drills.planning import PlannedRun
from dr_drills.drills.resolution import PlannedFault
from govcloud.errors import WrongUsage
from tests.dr_drills.drills.simulated_cloud import BY_LEASE
from tests.inventories import application_clouds


def plan(*faults: PlannedFault, moved: str = "") -> PlannedRun:
    step = SimpleNamespace(service=moved, step=SimpleNamespace(rule=SimpleNamespace(action=None)))
    deployed = SimpleNamespace(cloud=application_clouds.hosts().cloud, path="city.yaml")
    resolved = replace(BY_LEASE, faults=faults)
    return cast("PlannedRun", SimpleNamespace(deployed=deployed, resolved=resolved, steps=[step] if moved else []))


def test_application_is_affected_through_a_fault_or_a_moved_database() -> None:
    """Without either, it is not."""
    site = next(iter(application_clouds.hosts().cloud.sites))
    plans = (plan(PlannedFault("cut", "site", site, 0.0, None)), plan(moved="citizen-db"), plan(moved="another-db"))

    assert ["roads-portal" in build_scope_facts(one, ())["affected_applications"] for one in plans] == [
        True,
        True,
        False,
    ]


def test_misspelt_exclusion_is_a_usage_error() -> None:
    """A correct name is recorded once."""
    assert build_scope_facts(plan(), ["roads-portal"] * 2)["excluded_applications"] == ["roads-portal"]
    with pytest.raises(WrongUsage, check=lambda error: error.code == "drill-application-unknown"):
        build_scope_facts(plan(), ["portal"])
