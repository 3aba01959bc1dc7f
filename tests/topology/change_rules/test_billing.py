"""The review of changes to prices, owners and demand requests."""

from pathlib import Path

import pytest

from tests.topology.change_rules.prefecture import PREFECTURE, name_findings, review_edits

BASE = {
    "billing": {"baseline": 900000, "prices": [{"since": "2026-01-01", "vcpu_hour": 0.08}]},
    "owners": {"city": {}, "treasury": {"owner": "city", "budget": 9000000, "baseline": 100000}},
    "demand.filing": {"department": "tax", "site": "a", "since": "2027-01-01", "approved_by": ["office"]},
    "departments.tax": PREFECTURE["departments"]["tax"] | {"owner": "treasury"},
}
BILLING_CASES = [
    ("billing", None, "T736 billing.prices"),
    ("billing.prices.0.vcpu_hour", 0.09, "T736 billing.prices"),
    ("billing.prices.+", {"since": "2026-05-31", "address_month": 1}, "T736 billing.prices"),
    ("billing.currency", "USD", "T736 billing.currency"),
    ("billing.baseline", 1, "T736 billing.baseline"),
    ("time_zone", "Asia/Urumqi", "T736 time_zone"),
    ("departments.tax.owner", "city", "T736 departments.tax.owner"),
    ("owners.treasury.owner", None, "T736 owners.treasury.owner"),
    ("owners.treasury.baseline", None, "T736 owners.treasury.baseline"),
    ("owners.treasury.budget", 10000000, "T737 owners.treasury.budget"),
    ("owners.treasury.budget", None, "T737 owners.treasury.budget"),
    ("demand.filing.vcpus", 1, "T738 demand.filing"),
    ("demand.filing.since", "2026-12-31", "T738 demand.filing"),
    ("demand.filing.department", "land", "T738 demand.filing"),
]


@pytest.mark.parametrize(("key", "value", "finding"), BILLING_CASES)
def test_billing_change_has_its_finding(key: str, value: object, finding: str, tmp_path: Path) -> None:
    """The change is reviewed on 1 June 2026."""
    edits = BASE | {key: value}
    if key in BASE:
        del edits[key]

    assert name_findings(review_edits(tmp_path, edits, BASE)) == [finding]


def test_routine_billing_changes_have_no_finding(tmp_path: Path) -> None:
    """These are a future price, another spelling, a lower budget, a new level of owners and a renamed requester."""
    edits = {
        "billing.prices.+": {"since": "2026-06-02", "vcpu_hour": 1},
        "billing.prices.0.vcpu_hour": "0.080",
        "owners.treasury.budget": 8000000,
        "owners.revenue": {"owner": "treasury"},
        "departments.tax": None,
        "departments.levy": PREFECTURE["departments"]["tax"] | {"renamed_from": "tax", "owner": "revenue"},
        "demand.filing.department": "levy",
        "demand.filing.delivered": True,
    }
    edits |= {
        f"services.{name}.department": "levy"
        for name, one in PREFECTURE["services"].items()
        if one["department"] == "tax"
    }

    assert review_edits(tmp_path, BASE | edits, BASE).findings == ()
