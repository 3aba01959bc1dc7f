"""An assessment as findings: where they stand, what they say, and that they fail when the command does."""

from __future__ import annotations

from pathlib import Path

import pytest

from tests.topology.town import ROOT, town
from topology.addressing.ledger import load_address_plan
from topology.assess.assessment import assess_cloud
from topology.assess.comparison import TopologyComparison, TopologyRevision
from topology.assess.findings import ASSESS_RULES, FailureFindings, list_failure_findings
from topology.assess.report import AssessmentReport
from topology.diagnostics.findings import Severity
from topology.load import cloud_of, read

PORTAL = "portal: {template: small, tier: standard, count: 2}"
SAFE = PORTAL.replace("}", ", dr_count: 1}")


def struck_in(path: Path) -> tuple[FailureFindings, ...]:
    reading = read(path)
    return tuple(list_failure_findings(assess_cloud(cloud_of(reading)), reading.places))


def severe(failures: tuple[FailureFindings, ...]) -> set[str]:
    return {finding.id for one in failures for finding in one.findings if finding.severity is not Severity.NOTE}


def test_findings_of_the_flagship_stand_where_things_are_declared() -> None:
    """Only the loss of the whole city breaks promises; each finding points at what it is about."""
    failures = struck_in(ROOT / "topology" / "quanzhou.yaml")
    lines = (ROOT / "topology" / "quanzhou.yaml").read_text(encoding="utf-8").splitlines()
    broken = [one for one in failures if one.findings]

    assert [[name.en for name in one.failures] for one in broken] == [["city quanzhou"]]
    assert {finding.id for finding in broken[0].findings} == {"A001", "A003"}
    for finding in broken[0].findings:
        assert lines[finding.place.line - 1].strip().startswith(f"{finding.path.rpartition('.')[2]}:")


@pytest.mark.parametrize(
    ("changes", "code", "rules"),
    [((PORTAL, SAFE), 0, set()), ((PORTAL, PORTAL), 1, {"A001"})],
)
def test_findings_are_severe_exactly_when_a_promise_breaks(
    tmp_path: Path, changes: tuple[str, str], code: int, rules: set[str]
) -> None:
    """A test report and the exit code say the same."""
    path = town(tmp_path, changes)

    assert AssessmentReport(assess_cloud(cloud_of(read(path)))).exit_code == code
    assert severe(struck_in(path)) == rules


def test_findings_since_a_revision_are_those_of_the_change(tmp_path: Path) -> None:
    """What was broken before is no finding; every failure is still asked about."""
    (tmp_path / "old").mkdir()
    old, new = town(tmp_path / "old", (PORTAL, SAFE)), town(tmp_path)
    sides = [
        TopologyRevision(assess_cloud(cloud_of(read(path))), load_address_plan(cloud_of(read(path)), path))
        for path in (old, new)
    ]
    places = read(new).places
    worse, same = (
        tuple(list_failure_findings(sides[1].assessment, places, TopologyComparison("HEAD", before, sides[1])))
        for before in sides
    )

    assert severe(worse) == {"A001"}
    assert "departments.health.applications.portal" in {f.path for one in worse for f in one.findings}
    assert [one.findings for one in same] == [()] * len(worse)


def test_every_rule_of_an_assessment_speaks_both_languages() -> None:
    """Code hosts show them beside each finding."""
    assert all(rule.reason.en != rule.reason.zh and id_ == rule.id for id_, rule in ASSESS_RULES.items())
