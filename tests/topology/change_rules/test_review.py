"""Tests of acknowledging an intended change under `accepted`."""

from datetime import date
from pathlib import Path
from typing import Any

import pytest

from tests.topology.change_rules.prefecture import PREFECTURE, name_findings, review_edits, write_prefecture
from topology.formats.render import serialize_acceptance
from topology.validate import validate

FINDING = "T721 tiers.standard.rto"
ENTRY = {"finding": "T721", "at": "tiers.standard.rto", "reason": {"en": "Decision 12."}, "until": "2026-06-30"}
MERGED = {"tiers.standard.rto": "5h", "accepted": [ENTRY]}


def test_acknowledgement_covers_only_its_finding(tmp_path: Path) -> None:
    """Another harmful edit in the same change still fails."""
    review = review_edits(tmp_path, MERGED | {"tiers.standard.rpo": "1h"})

    assert name_findings(review) == ["T721 tiers.standard.rpo"]
    assert [one.finding.path for one in review.acknowledged] == ["tiers.standard.rto"]


@pytest.mark.parametrize(
    ("edit", "rule"),
    [({"until": "2026-05-31"}, "T621"), ({"reason": {}}, "T622"), ({"at": "tiers.spare.rto"}, "T622")],
)
def test_faulty_acknowledgement_has_no_effect(edit: dict[str, Any], rule: str, tmp_path: Path) -> None:
    """It is expired, has no reason, or names another place."""
    review = review_edits(tmp_path, MERGED | {"accepted": [ENTRY | edit]})

    assert [finding.id for finding in review.findings] == ["T721", rule]


@pytest.mark.parametrize(
    ("edit", "expected"),
    [
        ({}, [FINDING]),
        ({"until": "2027-01-01"}, [FINDING]),
        ({"reason": {"en": "Decision 12.", "zh": "第 12 号决定。"}}, [FINDING]),
        ({"reason": {"en": "Decision 13."}}, []),
    ],
)
def test_later_change_needs_a_new_reason(edit: dict[str, Any], expected: list[str], tmp_path: Path) -> None:
    """A new date or a translation does not revive a merged acknowledgement."""
    review = review_edits(tmp_path, {"tiers.standard.rto": "6h", "accepted": [ENTRY | edit]}, MERGED)

    assert name_findings(review) == expected


def test_used_up_acknowledgement_fails_nothing(tmp_path: Path) -> None:
    """That holds for the next change and for validation without a base, also after its date."""
    later = validate([write_prefecture(tmp_path / "main", MERGED)], today=date(2030, 1, 1))

    assert review_edits(tmp_path, MERGED | {"title": {"en": "Next"}}, MERGED).findings == ()
    assert not {"T621", "T622"} & {finding.id for finding in later.findings}


def test_used_up_acknowledgement_stays_used_up_after_a_rename(tmp_path: Path) -> None:
    """Its path follows the department's new name, which must not make it a new entry."""
    merged = {"accepted": [ENTRY | {"finding": "T730", "at": "departments.land.quota.vcpus"}]}
    soil = PREFECTURE["departments"]["land"] | {"renamed_from": "land"}

    assert review_edits(tmp_path, merged | {"departments.land": None, "departments.soil": soil}, merged).findings == ()


def test_invalid_base_needs_a_fresh_acknowledgement(tmp_path: Path) -> None:
    """Otherwise no change could repair the main branch."""
    broken, accepted = {"sites.a.role": "actif"}, {"accepted": [ENTRY | {"finding": "T712", "at": "cloud"}]}

    assert name_findings(review_edits(tmp_path, {}, broken)) == ["T712 cloud"]
    assert review_edits(tmp_path, accepted, broken).findings == ()
    assert name_findings(review_edits(tmp_path, accepted, broken | accepted)) == ["T712 cloud"]


def test_acknowledgement_is_shown_without_a_secret(tmp_path: Path) -> None:
    """The comment and the JSON report repeat the reason."""
    entry = ENTRY | {"reason": {"en": "See https://ops:Xk29vLq7Zp@wiki.example/12"}}

    (acknowledged,) = review_edits(tmp_path, MERGED | {"accepted": [entry]}).acknowledged

    assert "wiki.example" in acknowledged.reason.en
    assert "Xk29vLq7Zp" not in str((acknowledged.reason, serialize_acceptance(acknowledged)))
