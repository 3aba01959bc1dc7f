"""What a drill may be told."""

from __future__ import annotations

from pathlib import Path

import pytest
import yaml

import topology
from dr_drills.drills.resolution import ResolutionContext, TargetSelection, resolve_scenario
from dr_drills.drills.scenarios.catalogue import load_named_scenario
from dr_drills.drills.scenarios.scenario import Scenario
from govcloud.errors import WrongUsage
from topology.load import load_cloud


@pytest.mark.parametrize(
    ("scenario", "choice", "told"),
    [
        ("host-crash", TargetSelection(host="citizen-db-anxi-1"), "does not ask which host"),
        ("one-line-cut", TargetSelection(site="anxi"), "does not ask which site"),
        ("site-network-loss", TargetSelection(), "needs to be told which site"),
        ("site-network-loss", TargetSelection(site="atlantis"), "no site is called atlantis"),
    ],
)
def test_name_that_is_missing_unknown_or_of_no_use_is_refused(
    scenario: str, choice: TargetSelection, told: str
) -> None:
    """Who names a host gets that host, or is told that the scenario finds its own."""
    cloud = load_cloud(Path(topology.__path__[0]) / "quanzhou.yaml")

    with pytest.raises(WrongUsage, match=told):
        resolve_scenario(load_named_scenario(scenario), ResolutionContext(cloud, {}, {}, choice), "full")


ANY_HOST = """
scenario: one-host-lost
title: {zh: 任一主机宕机, en: Any one host goes down}
meaning: {zh: 指定的主机断电。, en: The host that is named loses its power.}
needs: [host]
faults: [{fault: power, target: host}]
recovery: {by: none}
expect: {outage: tier}
"""


def test_any_host_of_the_cloud_can_be_hit_not_only_a_database() -> None:
    """A host there is not is told from those there are."""
    cloud = load_cloud(Path(topology.__path__[0]) / "quanzhou.yaml")
    scenario = Scenario.model_validate(yaml.safe_load(ANY_HOST))
    there = ("quorum-anxi-1", "citizen-db-anxi-1")

    script = resolve_scenario(
        scenario, ResolutionContext(cloud, {}, {}, TargetSelection(host="quorum-anxi-1"), there), "full"
    )

    assert [fault.id for fault in script.faults] == ["power/host/quorum-anxi-1"]
    with pytest.raises(WrongUsage, match="no host is called quorum-anxi-2"):
        resolve_scenario(
            scenario, ResolutionContext(cloud, {}, {}, TargetSelection(host="quorum-anxi-2"), there), "full"
        )
