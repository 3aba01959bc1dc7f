"""Tests of the findings that are new or fixed since a git revision."""

from pathlib import Path

import pytest

from tests.topology.language.test_revision import git
from tests.topology.town import TOWN
from topology.formats.differences import validate_since
from topology.validate import validate

LINK = "  - {between: [east, west], kind: leased, latency_ms: 0.5, bandwidth_mbps: 1000, carrier: telecom, duct: d1}\n"
SHORT_LINK = LINK.replace("0.5", "0.01")
"""A latency that implies less than 20 km of fibre between two cities: a warning at `links.N.latency_ms`."""


@pytest.fixture
def town(tmp_path: Path) -> Path:
    """Return a committed topology with one warning."""
    path = tmp_path / "town.yaml"
    path.write_text(TOWN.replace(LINK, SHORT_LINK), encoding="utf-8")
    git(tmp_path, "init", "-q", "-b", "main")
    git(tmp_path, "add", "-A")
    git(tmp_path, "commit", "-q", "-m", "first")
    return path


def new_finding_ids(path: Path) -> list[str]:
    return [finding.id for finding in validate_since([path], "HEAD").findings]


def test_existing_findings_are_counted_but_not_listed(town: Path) -> None:
    """A finding is not new just because an inserted link changes its path."""
    town.write_text(TOWN.replace(LINK, LINK.replace("d1", "d2") + SHORT_LINK), encoding="utf-8")
    all_ids = {finding.id for finding in validate([town]).findings}
    since = validate_since([town], "HEAD")

    assert "T513" in all_ids
    assert "T513" not in {finding.id for finding in since.findings}
    assert any("1 finding" in remark.en and "HEAD" in remark.en for remark in since.remarks)


def test_new_finding_is_listed_and_fails_validation(town: Path) -> None:
    """A newly introduced dangling reference is reported with its path."""
    town.write_text(
        town.read_text(encoding="utf-8").replace("zone: extranet, ttl", "zone: nowhere, ttl"), encoding="utf-8"
    )
    since = validate_since([town], "HEAD")

    assert [finding.path for finding in since.findings] == ["services.records.zone"]
    assert since.failed


def test_fixed_finding_is_listed_in_the_remarks(town: Path) -> None:
    """The remark gives the rule and the path."""
    town.write_text(TOWN, encoding="utf-8")
    since = validate_since([town], "HEAD")

    assert any("fixed: T513 links.0.latency_ms" in remark.en for remark in since.remarks)


def test_new_topology_reports_all_its_findings(town: Path) -> None:
    """The cloud did not exist at the revision, so every finding is new."""
    other = town.with_name("other.yaml")
    other.write_text(TOWN.replace(LINK, SHORT_LINK).replace("smalltown", "newtown"), encoding="utf-8")

    assert new_finding_ids(other) == [finding.id for finding in validate([other]).findings] != []
