"""Drills against a deployed cloud: how it fails over, what clients see, and what is left behind."""

from __future__ import annotations

import json
from pathlib import Path
from typing import Any

import pytest

from tests.lab.serve.cityhall import CityHall
from tests.lab.serve.leftovers import left, picture
from tests.lab.yard import LAB

pytestmark = [*LAB, pytest.mark.timeout(1200)]

FAST_S = 8.0
SWITCHOVER_S = 5.0
ROOM = 3.0
"""A machine that runs three data centres and a test at once is this much slower than one at peace."""
PROVED_NOTHING = (4, 6)
"""Exit codes of a drill that was not begun, or during which the clients themselves were held up."""


def rehearsed(hall: CityHall, name: str, *words: str) -> dict[str, Any]:
    """Run a drill that must pass, once more where it proved nothing; its evidence is checked offline."""
    scenario = hall.short(name)
    for _ in range(2):
        ended = hall.govcloud.start("drill", "run", hall.path, scenario, *words, "--json").ended(600.0)
        print(f"{name}: exit code {ended.code}")
        if ended.code not in PROVED_NOTHING:
            break
    assert ended.code == 0, ended.text
    document: dict[str, Any] = ended.document
    hall.govcloud.run("report", "verify", document["folder"], "--head-from", "etcd")
    print(f"{name}: {document['whole']['seconds']:.2f} s, rows {document['rows']}")
    return document


def recovered(hall: CityHall, code: int, *words: str) -> dict[str, Any]:
    """Return what `recover` says after it did what there is to do."""
    ended = hall.govcloud.start("recover", hall.path, "--yes", "--json", *words).ended(600.0)
    assert ended.code == code, ended.text
    document: dict[str, Any] = ended.document
    print("recover:", {name: one["situation"] for name, one in document["services"].items()})
    return document


def test_snapshot_comparison_detects_an_active_fault(stage: CityHall) -> None:
    """Negative control: the leftover check that the other tests use detects a cut link."""
    before = picture(stage.place)
    stage.govcloud.run("lab", "cut", stage.path, "--carrier", str(stage.cloud.links[0].carrier))
    try:
        assert left(before, picture(stage.place))
    finally:
        stage.govcloud.run("lab", "heal", stage.path)


def test_switchover_and_back_is_fast_and_loses_nothing(stage: CityHall) -> None:
    """The primary moves to the other site and back."""
    before = picture(stage.place)
    drill = rehearsed(stage, "switchover-and-back")

    assert drill["rows"]["lost"] == 0
    assert drill["whole"]["seconds"] < SWITCHOVER_S * ROOM
    assert left(before, picture(stage.place)) == []


def test_site_loss_fails_over_fast_without_data_loss(stage: CityHall) -> None:
    """Two observers agree, the lost site is fenced, and the synchronous standby takes the lease."""
    before = picture(stage.place)
    drill = rehearsed(stage, "site-network-loss-fast", "--site", "north")

    assert drill["rows"]["lost"] == 0
    assert 0 < drill["whole"]["seconds"] < FAST_S * ROOM
    assert left(before, picture(stage.place)) == []
    events = [json.loads(line) for line in (Path(drill["folder"]) / "journal.jsonl").read_text().splitlines()]
    assert any(event["row"] == "two-observers" for event in events)


def test_crashed_primary_recovers_automatically(stage: CityHall) -> None:
    """Only its processes are killed; no row is lost, whichever member becomes primary."""
    before = picture(stage.place)
    drill = rehearsed(stage, "primary-crash")

    assert drill["rows"]["lost"] == 0
    assert drill["whole"]["seconds"] > 0
    assert left(before, picture(stage.place)) == []


def test_recover_handles_a_lost_site_and_its_return(stage: CityHall) -> None:
    """Without a drill, one `recover` fails over and another rejoins the site."""
    before = picture(stage.place)
    if recovered(stage, 0, "--plan-only")["services"]["records"]["leader"] != "north":
        stage.govcloud.run("switchover", stage.path, "--to", "north", "--yes")  # who serves clients stands at south
    stage.govcloud.run("lab", "cut", stage.path, "--site", "north")
    try:
        lost = recovered(stage, 1)
    finally:
        stage.govcloud.run("lab", "heal", stage.path)
    back = recovered(stage, 0)

    assert {run["rows"]["lost"] for run in lost["runs"] + back["runs"]} <= {0}
    assert lost["services"]["records"]["situation"] == "site-lost"
    assert lost["services"]["records"]["leader"] == "south"
    assert back["services"]["records"]["situation"] == "well"
    assert left(before, picture(stage.place)) == []


@pytest.mark.city
def test_losing_one_of_two_links_goes_unnoticed(hall: CityHall) -> None:
    """The test clients lose no row."""
    before = picture(hall.place)
    drill = rehearsed(hall, "one-line-cut")

    assert drill["rows"]["lost"] == 0
    assert left(before, picture(hall.place)) == []
