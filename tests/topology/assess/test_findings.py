"""Tests of the findings of an assessment: their positions, rules and agreement with the exit code."""

from pathlib import Path

import pytest

from tests.topology.town import ROOT, write_town
from topology.addressing.ledger import load_address_plan
from topology.assess.assessment import assess_cloud
from topology.assess.comparison import TopologyComparison, TopologyRevision
from topology.assess.findings import ASSESS_RULES, FailureFindings, list_failure_findings
from topology.diagnostics.findings import Severity
from topology.formats.assessment_report import AssessmentReport
from topology.load import cloud_of, read

PORTAL = "portal: {template: small, tier: standard, count: 2}"
SAFE = PORTAL.replace("}", ", dr_count: 1}")


def list_findings_by_failure(path: Path) -> tuple[FailureFindings, ...]:
    reading = read(path)
    return tuple(list_failure_findings(assess_cloud(cloud_of(reading)), reading.places))


def severe_ids(failures: tuple[FailureFindings, ...]) -> set[str]:
    return {finding.id for failure in failures for finding in failure.findings if finding.severity is not Severity.NOTE}


def test_quanzhou_findings_point_to_their_declarations() -> None:
    """Only the loss of the whole city violates objectives, and each finding points to its subject."""
    failures = list_findings_by_failure(ROOT / "topology" / "quanzhou.yaml")
    lines = (ROOT / "topology" / "quanzhou.yaml").read_text(encoding="utf-8").splitlines()
    broken = [failure for failure in failures if any(finding.id == "A001" for finding in failure.findings)]

    assert [[name.en for name in failure.failures] for failure in broken] == [["city quanzhou"]]
    assert {finding.id for finding in broken[0].findings} == {"A001", "A002", "A003"}
    for finding in broken[0].findings:
        assert lines[finding.place.line - 1].strip().startswith(f"{finding.path.rpartition('.')[2]}:")


@pytest.mark.parametrize(
    ("changes", "code", "rules"),
    [
        ((f"applications:\n      {PORTAL}", "applications: {}"), 0, set()),
        ((PORTAL, SAFE), 6, {"A002"}),
        ((PORTAL, PORTAL), 1, {"A001", "A002"}),
    ],
)
def test_findings_are_severe_only_if_an_objective_is_in_doubt(
    tmp_path: Path, changes: tuple[str, str], code: int, rules: set[str]
) -> None:
    """The findings agree with the exit code."""
    path = write_town(tmp_path, changes)

    assert AssessmentReport(assess_cloud(cloud_of(read(path)))).exit_code == code
    assert severe_ids(list_findings_by_failure(path)) == rules


def test_findings_since_a_revision_cover_only_the_change(tmp_path: Path) -> None:
    """Existing violations are not reported, but every failure is still listed."""
    (tmp_path / "old").mkdir()
    old, new = write_town(tmp_path / "old", (PORTAL, SAFE)), write_town(tmp_path)
    revisions = [
        TopologyRevision(assess_cloud(cloud_of(read(path))), load_address_plan(cloud_of(read(path)), path))
        for path in (old, new)
    ]
    places = read(new).places
    worse, same = (
        tuple(list_failure_findings(revisions[1].assessment, places, TopologyComparison("HEAD", before, revisions[1])))
        for before in revisions
    )

    assert severe_ids(worse) == {"A001"}
    assert "departments.health.applications.portal" in {f.path for failure in worse for f in failure.findings}
    assert [failure.findings for failure in same] == [()] * len(worse)


def test_every_assessment_rule_is_bilingual() -> None:
    """Code hosting services show the rule's text next to each finding."""
    assert all(rule.reason.en != rule.reason.zh and id_ == rule.id for id_, rule in ASSESS_RULES.items())
