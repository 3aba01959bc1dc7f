"""What a change of the flagship changes, before it is built."""

from __future__ import annotations

import shutil
from functools import cache
from pathlib import Path
from typing import Any

import pytest

from tests.topology.assess.test_quanzhou import FILE
from tests.topology.changes import flagship
from topology.addressing.ledger import ledger_path, load_address_plan
from topology.assess.assessment import assess_cloud
from topology.assess.comparison import TopologyComparison, TopologyRevision
from topology.assess.evidence import DrillEvidence
from topology.load import load_cloud


def side(path: Path) -> TopologyRevision:
    cloud = load_cloud(path)
    return TopologyRevision(assess_cloud(cloud), load_address_plan(cloud, path))


@cache
def before() -> TopologyRevision:
    return side(FILE)


def since(folder: Path, changes: dict[str, Any], *drills: DrillEvidence) -> TopologyComparison:
    path = flagship(folder, changes)
    shutil.copy(ledger_path(FILE), ledger_path(path))
    return TopologyComparison("main", before(), side(path), drills)


def drill(scenario: str) -> DrillEvidence:
    return DrillEvidence(f"{scenario}-1", scenario, "pass", "2026-11-22", 22.5, 0, "")


def test_change_that_matters_to_nobody_changes_nothing(tmp_path: Path) -> None:
    """A title is text for people."""
    found = since(tmp_path, {"departments.tax.title.en": "Taxes"}, drill("host-crash"))

    assert (found.exit_code, found.verdicts, found.servers, found.moved, found.drills_to_repeat) == (0, (), (), (), ())
    assert found.document()["gains"] == {}


def test_promise_that_a_change_breaks_is_named_with_the_failure(tmp_path: Path) -> None:
    """Without a server at the DR site the loss of the city ends what was kept until now."""
    found = since(tmp_path, {"departments.tax.applications.filing.dr_count": None})
    verdict = found.document()["verdicts"]

    assert found.exit_code == 1
    assert verdict == [
        {"part": {"kind": "city", "name": "quanzhou"}, "tier": "critical", "before": "person", "after": "down"}
        | {"names": ["tax-filing"]}
    ]
    assert [(one.act.id, one.owner, one.site) for one in found.servers] == [
        ("delete", "departments.tax.applications.filing", "changle")
    ]


def test_new_application_fares_as_others_of_its_tier(tmp_path: Path) -> None:
    """What the tier does not outlive already is not held against who joins it; a safer server is."""
    joined = {"template": "small-app", "tier": "important"}
    alike = since(tmp_path, {"departments.tax.applications.refunds": joined})
    alone = since(tmp_path, {"departments.tax.applications.refunds": {**joined, "tier": "critical"}})

    assert (alike.exit_code, alike.verdicts) == (0, ())
    assert alike.document()["gains"]["donghai"]["servers"] == 1
    assert [(one.names, one.before) for one in alone.verdicts] == [(("tax-refunds",), None)]
    assert alone.exit_code == 1


@pytest.mark.parametrize(
    ("changes", "acts"),
    [
        (
            {"services.citizen-db.flavor.ram_gb": 64},
            {("resize", "donghai", 1), ("resize", "anxi", 1), ("resize", "changle", 1)},
        ),
        ({"services.files.volume_gb": 500}, {("refuse-volume", site, 1) for site in ("donghai", "anxi", "changle")}),
        ({"services.files.volume_gb": 2000}, set()),
        ({"services.files.volume_gb": None}, {("lose-volume", site, 1) for site in ("donghai", "anxi", "changle")}),
        ({"services.packages.zone": "private"}, {("replace", site, 1) for site in ("donghai", "anxi", "changle")}),
        ({"services.packages.placement.anxi": 3}, {("make", "anxi", 2)}),
    ],
)
def test_servers_that_a_change_touches_are_named(
    tmp_path: Path, changes: dict[str, Any], acts: set[tuple[str, str, int]]
) -> None:
    """Restarts, replacements and lost volumes are said before they happen."""
    found = since(tmp_path, changes)

    assert {(one.act.id, one.site, one.servers) for one in found.servers} == acts


@pytest.mark.parametrize(
    ("changes", "owed"),
    [
        ({"services.quorum.placement.anxi": 2}, {"host-crash", "carrier-loss"}),
        ({"tiers.critical.rto": "90s"}, {"host-crash", "carrier-loss"}),
        ({"links.1.carrier": "unicom"}, {"carrier-loss"}),
        ({"departments.tax.applications.filing.count": 2}, set()),
    ],
)
def test_drills_whose_evidence_a_change_voids_are_owed(tmp_path: Path, changes: dict[str, Any], owed: set[str]) -> None:
    """What was shown was shown of other services or other lines."""
    found = since(tmp_path, changes, drill("host-crash"), drill("carrier-loss"))

    assert set(found.drills_to_repeat) & {"host-crash", "carrier-loss"} == owed


def test_subnets_that_would_move_are_named(tmp_path: Path) -> None:
    """A zone of other addresses gives every server a new one."""
    found = since(tmp_path, {"zones.private.cidr": "10.144.0.0/12"})

    assert {row.zone for row in found.moved} == {"private"}
    assert len(found.moved) == 44 * 3


def test_change_whose_effect_nobody_has_measured_is_unknown_not_passed(tmp_path: Path) -> None:
    """With the store at the DR site alone, a cut line leaves a primary without the majority that others reach."""
    found = since(tmp_path, {"services.quorum.placement": {"changle": 1}})

    assert found.exit_code == 6
    assert [message.exit_code for message in found.messages] == [6]


def test_change_that_stops_something_for_good_is_named() -> None:
    """It meets no failure any more that could be compared, so it is looked at by itself."""
    cloud = before().cloud.model_copy(deep=True)
    cloud.services["entrance"].placement.clear()
    found = TopologyComparison("main", before(), TopologyRevision(assess_cloud(cloud), before().addresses))

    assert (found.newly_inoperable, found.exit_code) == (("certificates",), 1)
