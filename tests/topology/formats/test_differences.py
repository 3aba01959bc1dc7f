"""Findings that are new since a revision, and those that are mended."""

from __future__ import annotations

from pathlib import Path

import pytest

from tests.topology.language.test_revision import git
from tests.topology.town import TOWN
from topology.formats.differences import validate_since
from topology.validate import validate

LINE = "  - {between: [east, west], kind: leased, latency_ms: 0.5, bandwidth_mbps: 1000, carrier: telecom, duct: d1}\n"
NEAR = LINE.replace("0.5", "0.01")
"""Two cities with less than 20 km of fibre between them: a warning at `links.N.latency_ms`."""


@pytest.fixture
def town(tmp_path: Path) -> Path:
    """Return a committed topology with one warning."""
    path = tmp_path / "town.yaml"
    path.write_text(TOWN.replace(LINE, NEAR), encoding="utf-8")
    git(tmp_path, "init", "-q", "-b", "main")
    git(tmp_path, "add", "-A")
    git(tmp_path, "commit", "-q", "-m", "first")
    return path


def ids(path: Path) -> list[str]:
    return [finding.id for finding in validate_since([path], "HEAD").findings]


def test_findings_that_were_there_are_counted_not_shown(town: Path) -> None:
    """Another line before the near one moves its path, and makes it no new finding."""
    town.write_text(TOWN.replace(LINE, LINE.replace("d1", "d2") + NEAR), encoding="utf-8")
    then = {finding.id for finding in validate([town]).findings}
    since = validate_since([town], "HEAD")

    assert "T513" in then
    assert "T513" not in {finding.id for finding in since.findings}
    assert any("were there at HEAD" in remark.en for remark in since.remarks)


def test_finding_that_a_change_brings_is_shown_and_fails(town: Path) -> None:
    """A dangling name is new: it is shown with its place, and the check fails."""
    town.write_text(
        town.read_text(encoding="utf-8").replace("zone: extranet, ttl", "zone: nowhere, ttl"), encoding="utf-8"
    )
    since = validate_since([town], "HEAD")

    assert [finding.path for finding in since.findings] == ["services.records.zone"]
    assert since.failed


def test_finding_that_a_change_mends_is_named(town: Path) -> None:
    """What is better is said too."""
    town.write_text(TOWN, encoding="utf-8")
    since = validate_since([town], "HEAD")

    assert any("mended: T513 links.0.latency_ms" in remark.en for remark in since.remarks)


def test_topology_that_is_new_has_all_its_findings(town: Path) -> None:
    """Nothing of it was there before."""
    other = town.with_name("other.yaml")
    other.write_text(TOWN.replace(LINE, NEAR), encoding="utf-8")

    assert ids(other) == [finding.id for finding in validate([other]).findings] != []
