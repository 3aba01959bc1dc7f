"""Tests that approvals can be verified again from the journal alone."""

import copy
from typing import Any

import pytest

from dr_drills.evidence.approvals.signing import compute_fingerprint
from dr_drills.evidence.journal.event import Event, EventKind, build_next_event
from dr_drills.evidence.report.signatures import verify_approval_signatures
from tests.dr_drills.evidence.approvals.conftest import CHEN, OFFICE, SupervisedCloud, city, keys, read_public_key

__all__ = ["city", "keys"]


def build_run(approval: dict[str, Any], kind: EventKind = EventKind.APPROVAL) -> list[Event]:
    """Return the events of a run with an approval or with a break-glass signature."""
    began = build_next_event(None, "2026-11-22T02:00:00.000Z", 1.0, EventKind.RUN_BEGAN, "", {"cloud": "quanzhou"})
    data = approval if kind is EventKind.APPROVAL else {"signatures": [approval]}
    return [began, build_next_event(began, began.at, 2.0, kind, "", data)]


def find_violated_rules(events: list[Event], supervisor: str = "") -> list[str]:
    return [finding.rule for finding in verify_approval_signatures(events, supervisor)]


@pytest.fixture
def approval(city: SupervisedCloud) -> dict[str, Any]:
    city.sign(city.line(CHEN))
    return city.approved().document()


@pytest.mark.parametrize("kind", [EventKind.APPROVAL, EventKind.RESUMED])
def test_approval_by_a_listed_person_passes_and_a_forged_one_fails(
    kind: EventKind, approval: dict[str, Any], city: SupervisedCloud
) -> None:
    """The approval's signature, the list's signature and the signer's entry are all checked."""
    office, stranger = (compute_fingerprint(read_public_key(city.keys(who))) or "" for who in (OFFICE, "lin.wei"))
    assert find_violated_rules(build_run(approval, kind), office) == []
    assert find_violated_rules(build_run(approval, kind), stranger) == ["V14"]

    forged = {**approval, "statement": approval["statement"].replace("chen.jing", "li.na")}
    assert find_violated_rules(build_run(forged, kind)) == ["V13"]
    listed = copy.deepcopy(approval)
    listed["approvers"]["list"] += city.line("li.na@digital-office")
    assert find_violated_rules(build_run(listed, kind)) == ["V14"]
    assert find_violated_rules(build_run({**approval, "who": "li.na@digital-office"}, kind)) == ["V14"]


def test_approval_from_an_unsigned_list_fails_only_for_a_supervisor(approval: dict[str, Any]) -> None:
    """It passes if no supervisor's key is given."""
    old = {name: value for name, value in approval.items() if name != "approvers"}

    assert find_violated_rules(build_run(old)) == []
    assert find_violated_rules(build_run(old), "SHA256:any") == ["V14"]
