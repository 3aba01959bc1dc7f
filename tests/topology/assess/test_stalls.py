"""A stalled primary is predicted to fail over only where the stall watch can hand over its lease."""

from pathlib import Path

import pytest

from tests.repository.sources import ROOT
from topology.assess.assessment import assess_cloud
from topology.assess.document import serialize_assessment
from topology.assess.summary import summarize_assessment
from topology.load import load_cloud


@pytest.mark.parametrize(
    ("old", "new", "grade", "seconds"),
    [
        ("failover: fast", "failover: fast", "kept", 10),
        (", failover: fast", "", "kept", 10),
        ("sync: city", "sync: none", "down", None),
    ],
)
def test_stall_needs_a_synchronous_standby_but_no_failover_agent(
    tmp_path: Path, old: str, new: str, grade: str, seconds: int | None
) -> None:
    """An asynchronous database survives the loss of its primary's host by itself, but not a stall."""
    text = (
        (ROOT / "tests/lab/serve/small_city.yaml").read_text().replace("rpo: 0s, gbt20988: 6", "rpo: 60s, gbt20988: 5")
    )
    assert old in text
    (tmp_path / "images").symlink_to(ROOT / "topology/images")
    (tmp_path / "city.yaml").write_text(text.replace(old, new))
    assessment = assess_cloud(load_cloud(tmp_path / "city.yaml"))

    document = serialize_assessment(assessment)

    (row,) = document["stalled_primary"]
    assert (row["subject"], row["grade"], row["seconds"]) == ("records", grade, seconds)
    assert {term["id"] for term in row["terms"]} <= set(document["terms"])
    assert any(row["why"]["en"] in line.en for line in summarize_assessment(assessment))
