"""What the journal says of who approved is checked again, without the files that it came from."""

from __future__ import annotations

import copy
from typing import Any

import pytest

from dr_drills.evidence.approvals.signing import compute_fingerprint
from dr_drills.evidence.journal.event import Event, EventKind, build_next_event
from dr_drills.evidence.report.signatures import verify_approval_signatures
from tests.dr_drills.evidence.approvals.conftest import CHEN, OFFICE, City, city, keys, public

__all__ = ["city", "keys"]


def run(approval: dict[str, Any], kind: EventKind = EventKind.APPROVAL) -> list[Event]:
    """Return the events of a run that somebody approved, or that two let go on without a majority."""
    began = build_next_event(None, "2026-11-22T02:00:00.000Z", 1.0, EventKind.RUN_BEGAN, "", {"cloud": "quanzhou"})
    data = approval if kind is EventKind.APPROVAL else {"signatures": [approval]}
    return [began, build_next_event(began, began.at, 2.0, kind, "", data)]


def rules(events: list[Event], supervisor: str = "") -> list[str]:
    return [finding.rule for finding in verify_approval_signatures(events, supervisor)]


@pytest.fixture
def approval(city: City) -> dict[str, Any]:
    city.sign(city.line(CHEN))
    return city.approved().document()


@pytest.mark.parametrize("kind", [EventKind.APPROVAL, EventKind.RESUMED])
def test_approval_by_a_listed_person_passes_and_a_forged_one_fails(
    kind: EventKind, approval: dict[str, Any], city: City
) -> None:
    """The signature of what he said, that of the list, and his line in it."""
    office, stranger = (compute_fingerprint(public(city.keys(who))) or "" for who in (OFFICE, "lin.wei"))
    assert rules(run(approval, kind), office) == []
    assert rules(run(approval, kind), stranger) == ["V14"]

    said = {**approval, "statement": approval["statement"].replace("chen.jing", "li.na")}
    assert rules(run(said, kind)) == ["V13"]
    listed = copy.deepcopy(approval)
    listed["approvers"]["list"] += city.line("li.na@digital-office")
    assert rules(run(listed, kind)) == ["V14"]
    assert rules(run({**approval, "who": "li.na@digital-office"}, kind)) == ["V14"]


def test_approval_from_a_list_without_a_signature_is_no_proof_for_a_supervisor(approval: dict[str, Any]) -> None:
    """It passes by itself, as it always did."""
    old = {name: value for name, value in approval.items() if name != "approvers"}

    assert rules(run(old)) == []
    assert rules(run(old), "SHA256:any") == ["V14"]
