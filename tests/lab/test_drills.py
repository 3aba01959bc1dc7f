"""Drills against a deployed cloud: how it fails over, what clients see, and what is left behind."""

from typing import Any

import pytest

from tests.lab.command import Govcloud
from tests.lab.serve.deployed_city import DeployedCity
from tests.lab.serve.leftovers import diff_snapshots, snapshot_lab
from tests.lab.single_site import LAB

pytestmark = [*LAB, pytest.mark.timeout(1200)]

SWITCHOVER_TARGET_S = 5.0


def run_drill(demo_city: DeployedCity, name: str, *words: str, command: Govcloud | None = None) -> dict[str, Any]:
    """Wait until the cloud is healthy, and run a drill that must pass; its evidence is checked offline."""
    scenario = demo_city.write_short_scenario(name)
    demo_city.wait_until_healthy()
    ended = (
        (command or demo_city.govcloud).start("drill", "run", demo_city.path, scenario, *words, "--json").wait(600.0)
    )
    assert ended.code == 0, ended.text
    document: dict[str, Any] = ended.document
    demo_city.govcloud.run("report", "verify", document["folder"], "--head-from", "etcd")
    print(f"{name}: {document['whole']['seconds']:.2f} s, rows {document['rows']}")
    return document


def run_recover(demo_city: DeployedCity, code: int, *words: str) -> dict[str, Any]:
    """Return what `recover` says after it did what there is to do."""
    ended = demo_city.govcloud.start("recover", demo_city.path, "--yes", "--json", *words).wait(600.0)
    assert ended.code == code, ended.text
    document: dict[str, Any] = ended.document
    print("recover:", {name: one["situation"] for name, one in document["services"].items()})
    return document


def test_snapshot_comparison_detects_an_active_fault(small_city: DeployedCity) -> None:
    """Negative control: the leftover check that the other tests use detects a cut link."""
    before = snapshot_lab(small_city.layout)
    small_city.govcloud.run("lab", "cut", small_city.path, "--carrier", str(small_city.cloud.links[0].carrier))
    try:
        assert diff_snapshots(before, snapshot_lab(small_city.layout))
    finally:
        small_city.govcloud.run("lab", "heal", small_city.path)


@pytest.mark.city
def test_switchover_and_back_loses_nothing(small_city: DeployedCity) -> None:
    """The primary moves to the other site and back within the tier's RTO."""
    before = snapshot_lab(small_city.layout)

    assert run_drill(small_city, "switchover-and-back")["rows"]["lost"] == 0
    assert diff_snapshots(before, snapshot_lab(small_city.layout)) == []


@pytest.mark.bench
def test_switchover_and_back_meets_its_target(small_city: DeployedCity) -> None:
    """The clients' longest outage, on a machine that does nothing else."""
    assert run_drill(small_city, "switchover-and-back")["whole"]["seconds"] < SWITCHOVER_TARGET_S


@pytest.mark.extended
def test_crashed_primary_recovers_automatically(small_city: DeployedCity) -> None:
    """Only its processes are killed; no row is lost, whichever member becomes primary."""
    before = snapshot_lab(small_city.layout)
    drill = run_drill(small_city, "primary-crash")

    assert drill["rows"]["lost"] == 0
    assert drill["whole"]["seconds"] > 0
    assert diff_snapshots(before, snapshot_lab(small_city.layout)) == []


@pytest.mark.extended
def test_recover_handles_a_lost_site_and_its_return(small_city: DeployedCity) -> None:
    """Without a drill, one `recover` fails over and another rejoins the site."""
    before = snapshot_lab(small_city.layout)
    if run_recover(small_city, 0, "--plan-only")["services"]["records"]["leader"] != "north":
        small_city.govcloud.run(
            "switchover", small_city.path, "--to", "north", "--yes"
        )  # who serves clients stands at south
    small_city.govcloud.run("lab", "cut", small_city.path, "--site", "north")
    try:
        lost = run_recover(small_city, 1)
    finally:
        small_city.govcloud.run("lab", "heal", small_city.path)
    back = run_recover(small_city, 0)

    assert {run["rows"]["lost"] for run in lost["runs"] + back["runs"]} <= {0}
    assert lost["services"]["records"]["situation"] == "site-lost"
    assert lost["services"]["records"]["leader"] == "south"
    assert back["services"]["records"]["situation"] == "well"
    assert diff_snapshots(before, snapshot_lab(small_city.layout)) == []


@pytest.mark.city
@pytest.mark.parametrize("scenario", ["dr-isolated", "one-line-cut"])
def test_cut_links_go_unnoticed(demo_city: DeployedCity, scenario: str) -> None:
    """The test clients lose no row."""
    before = snapshot_lab(demo_city.layout)
    drill = run_drill(demo_city, scenario)

    assert drill["rows"]["lost"] == 0
    assert diff_snapshots(before, snapshot_lab(demo_city.layout)) == []
