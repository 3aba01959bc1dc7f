"""Tests of the predicted impact of a change to the Quanzhou topology."""

import shutil
from functools import cache
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any

import pytest

from tests.topology.assess.test_quanzhou import FILE
from tests.topology.changes import write_quanzhou
from topology.addressing.ledger import ledger_path, load_address_plan
from topology.assess.assessment import assess_cloud
from topology.assess.comparison import TopologyComparison, TopologyRevision
from topology.assess.evidence import DrillEvidence
from topology.load import load_cloud


def load_revision(folder: Path, changes: dict[str, Any]) -> TopologyRevision:
    path = write_quanzhou(folder, changes)
    shutil.copy(ledger_path(FILE), ledger_path(path))
    cloud = load_cloud(path)
    return TopologyRevision(assess_cloud(cloud), load_address_plan(cloud, path))


@cache
def baseline() -> TopologyRevision:
    with TemporaryDirectory() as folder:
        return load_revision(Path(folder), {})


def compare_with_baseline(folder: Path, changes: dict[str, Any], *drills: DrillEvidence) -> TopologyComparison:
    return TopologyComparison("main", baseline(), load_revision(folder, changes), drills)


def make_drill(scenario: str) -> DrillEvidence:
    return DrillEvidence(f"{scenario}-1", scenario, "pass", "2026-11-22", 22.5, 0, "")


def test_title_change_has_no_impact(tmp_path: Path) -> None:
    """Titles affect no server, address or drill."""
    comparison = compare_with_baseline(tmp_path, {"departments.tax.title.en": "Taxes"}, make_drill("host-crash"))

    assert (
        comparison.exit_code,
        comparison.verdicts,
        comparison.servers,
        comparison.moved,
        comparison.drills_to_repeat,
    ) == (0, (), (), (), ())
    assert comparison.document()["gains"] == {}


def test_newly_violated_objective_is_reported_with_its_failure(tmp_path: Path) -> None:
    """Without a server at the DR site, the application no longer survives the loss of the city."""
    comparison = compare_with_baseline(tmp_path, {"departments.tax.applications.filing.dr_count": None})
    verdict = comparison.document()["verdicts"]

    assert comparison.exit_code == 1
    assert verdict == [
        {"part": {"kind": "city", "name": "quanzhou"}, "tier": "critical", "before": "broken", "after": "down"}
        | {"names": ["tax-filing"], "worse": True}
    ]
    assert [(item.act.id, item.owner, item.site) for item in comparison.servers] == [
        ("delete", "departments.tax.applications.filing", "changle")
    ]


def test_new_application_is_compared_with_its_tier(tmp_path: Path) -> None:
    """It is reported only if it fares worse than the existing members of its tier."""
    joined = {"template": "small-app", "tier": "important", "data": "none"}
    same_tier = compare_with_baseline(tmp_path, {"departments.tax.applications.refunds": joined})
    stricter_tier = compare_with_baseline(
        tmp_path, {"departments.tax.applications.refunds": {**joined, "tier": "critical"}}
    )

    assert (same_tier.exit_code, same_tier.verdicts) == (0, ())
    assert same_tier.document()["gains"]["donghai"]["servers"] == 1
    assert [(item.names, item.before) for item in stricter_tier.verdicts] == [(("tax-refunds",), None)]
    assert stricter_tier.exit_code == 1


@pytest.mark.parametrize(
    ("changes", "expected"),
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
def test_affected_servers_are_listed(
    tmp_path: Path, changes: dict[str, Any], expected: set[tuple[str, str, int]]
) -> None:
    """Resizes, replacements and lost volumes are reported before deployment."""
    comparison = compare_with_baseline(tmp_path, changes)

    assert {(item.act.id, item.site, item.servers) for item in comparison.servers} == expected


@pytest.mark.parametrize(
    ("changes", "to_repeat"),
    [
        ({"services.quorum.placement.anxi": 2}, {"host-crash", "carrier-loss"}),
        ({"tiers.critical.rto": "90s"}, {"host-crash", "carrier-loss"}),
        ({"links.1.carrier": "unicom"}, {"carrier-loss"}),
        ({"departments.tax.applications.filing.count": 2}, set()),
    ],
)
def test_invalidated_drills_must_be_repeated(tmp_path: Path, changes: dict[str, Any], to_repeat: set[str]) -> None:
    """A drill's evidence is invalid once the services or links that it tested change."""
    comparison = compare_with_baseline(tmp_path, changes, make_drill("host-crash"), make_drill("carrier-loss"))

    assert set(comparison.drills_to_repeat) & {"host-crash", "carrier-loss"} == to_repeat


def test_moved_subnets_are_listed(tmp_path: Path) -> None:
    """Changing the range of a zone moves every subnet in it."""
    comparison = compare_with_baseline(tmp_path, {"zones.private.cidr": "10.144.0.0/12"})

    assert {subnet.zone for subnet in comparison.moved} == {"private"}
    assert len(comparison.moved) == 44 * 3


def test_change_with_unmeasured_impact_is_unknown(tmp_path: Path) -> None:
    """With etcd only at the DR site, a link failure can cut the primary off from a quorum that others reach."""
    comparison = compare_with_baseline(tmp_path, {"services.quorum.placement": {"changle": 1}})

    assert comparison.exit_code == 6
    assert [message.exit_code for message in comparison.messages] == [6]


def test_newly_inoperable_service_is_reported() -> None:
    """A service that never works has no failure grades to compare, so it is reported separately."""
    cloud = baseline().cloud.model_copy(deep=True)
    cloud.services["entrance"].placement.clear()
    comparison = TopologyComparison("main", baseline(), TopologyRevision(assess_cloud(cloud), baseline().addresses))

    assert (comparison.newly_inoperable[0], comparison.exit_code) == ("certificates", 1)
    assert {"tax-filing", "audit-analysis"} & {*comparison.newly_inoperable} == {"tax-filing"}  # it needs the proxy
