"""Drills against a deployed cloud: how it fails over, what clients see, and what is left behind."""

from __future__ import annotations

from typing import Any

import pytest

from tests.lab.command import Govcloud
from tests.lab.serve.deployed_city import DeployedCity
from tests.lab.serve.leftovers import diff_snapshots, snapshot_lab
from tests.lab.single_site import LAB

pytestmark = [*LAB, pytest.mark.timeout(1200)]

SWITCHOVER_TARGET_S = 5.0


def run_drill(hall: DeployedCity, name: str, *words: str, command: Govcloud | None = None) -> dict[str, Any]:
    """Wait until the cloud is healthy, and run a drill that must pass; its evidence is checked offline."""
    scenario = hall.write_short_scenario(name)
    hall.wait_until_healthy()
    ended = (command or hall.govcloud).start("drill", "run", hall.path, scenario, *words, "--json").wait(600.0)
    assert ended.code == 0, ended.text
    document: dict[str, Any] = ended.document
    hall.govcloud.run("report", "verify", document["folder"], "--head-from", "etcd")
    print(f"{name}: {document['whole']['seconds']:.2f} s, rows {document['rows']}")
    return document


def run_recover(hall: DeployedCity, code: int, *words: str) -> dict[str, Any]:
    """Return what `recover` says after it did what there is to do."""
    ended = hall.govcloud.start("recover", hall.path, "--yes", "--json", *words).wait(600.0)
    assert ended.code == code, ended.text
    document: dict[str, Any] = ended.document
    print("recover:", {name: one["situation"] for name, one in document["services"].items()})
    return document


def test_snapshot_comparison_detects_an_active_fault(stage: DeployedCity) -> None:
    """Negative control: the leftover check that the other tests use detects a cut link."""
    before = snapshot_lab(stage.layout)
    stage.govcloud.run("lab", "cut", stage.path, "--carrier", str(stage.cloud.links[0].carrier))
    try:
        assert diff_snapshots(before, snapshot_lab(stage.layout))
    finally:
        stage.govcloud.run("lab", "heal", stage.path)


@pytest.mark.city
def test_switchover_and_back_loses_nothing(stage: DeployedCity) -> None:
    """The primary moves to the other site and back within the tier's RTO."""
    before = snapshot_lab(stage.layout)

    assert run_drill(stage, "switchover-and-back")["rows"]["lost"] == 0
    assert diff_snapshots(before, snapshot_lab(stage.layout)) == []


@pytest.mark.bench
def test_switchover_and_back_meets_its_target(stage: DeployedCity) -> None:
    """The clients' longest outage, on a machine that does nothing else."""
    assert run_drill(stage, "switchover-and-back")["whole"]["seconds"] < SWITCHOVER_TARGET_S


@pytest.mark.extended
def test_crashed_primary_recovers_automatically(stage: DeployedCity) -> None:
    """Only its processes are killed; no row is lost, whichever member becomes primary."""
    before = snapshot_lab(stage.layout)
    drill = run_drill(stage, "primary-crash")

    assert drill["rows"]["lost"] == 0
    assert drill["whole"]["seconds"] > 0
    assert diff_snapshots(before, snapshot_lab(stage.layout)) == []


@pytest.mark.extended
def test_recover_handles_a_lost_site_and_its_return(stage: DeployedCity) -> None:
    """Without a drill, one `recover` fails over and another rejoins the site."""
    before = snapshot_lab(stage.layout)
    if run_recover(stage, 0, "--plan-only")["services"]["records"]["leader"] != "north":
        stage.govcloud.run("switchover", stage.path, "--to", "north", "--yes")  # who serves clients stands at south
    stage.govcloud.run("lab", "cut", stage.path, "--site", "north")
    try:
        lost = run_recover(stage, 1)
    finally:
        stage.govcloud.run("lab", "heal", stage.path)
    back = run_recover(stage, 0)

    assert {run["rows"]["lost"] for run in lost["runs"] + back["runs"]} <= {0}
    assert lost["services"]["records"]["situation"] == "site-lost"
    assert lost["services"]["records"]["leader"] == "south"
    assert back["services"]["records"]["situation"] == "well"
    assert diff_snapshots(before, snapshot_lab(stage.layout)) == []


@pytest.mark.city
def test_losing_one_of_two_links_goes_unnoticed(hall: DeployedCity) -> None:
    """The test clients lose no row."""
    before = snapshot_lab(hall.layout)
    drill = run_drill(hall, "one-line-cut")

    assert drill["rows"]["lost"] == 0
    assert diff_snapshots(before, snapshot_lab(hall.layout)) == []
