"""When a database or application is overdue."""

from datetime import timedelta
from typing import Any

import pytest

from dr_drills.coverage.rehearsals import Rehearsal
from dr_drills.coverage.subjects import SubjectCoverage, compute_coverage
from tests.dr_drills.coverage.test_rehearsals import DATABASE, load_quanzhou
from tests.dr_drills.evidence.report.runs import START
from topology.model.rehearsals import DrillConsent


def rehearse(days_ago: float, result: str = "pass", environment: str = "production", kind: str = "site") -> Rehearsal:
    return Rehearsal(DATABASE, kind, "run", START - timedelta(days=days_ago), environment, result)


def cover(*rehearsals: Rehearsal, allow: Any = (), **tier: int) -> SubjectCoverage:
    cloud = load_quanzhou()
    service = cloud.services[DATABASE.name].model_copy(update={"drills": DrillConsent(allow=allow)})
    tiers = {name: one.model_copy(update=tier) for name, one in cloud.tiers.items()}
    changed = cloud.model_copy(update={"services": {DATABASE.name: service}, "tiers": tiers})
    return compute_coverage(changed, rehearsals, START)[0]


@pytest.mark.parametrize(
    ("rehearsals", "is_overdue"),
    [
        ([rehearse(89)], False),
        ([rehearse(1), rehearse(2, "fail")], False),
        ([rehearse(2), rehearse(1, "fail", "lab")], False),
        ([], True),
        ([rehearse(91)], True),
        ([rehearse(1, environment="lab")], True),
        ([rehearse(1, environment="unknown")], True),
        ([rehearse(1, "unknown")], True),
        ([rehearse(1, "fail"), rehearse(2)], True),
    ],
)
def test_only_a_recent_last_pass_on_production_counts(rehearsals: list[Rehearsal], *, is_overdue: bool) -> None:
    """Level 6 has a default of 90 days."""
    assert cover(*rehearsals, gbt20988=6).is_overdue is is_overdue


def test_interval_of_the_tier_replaces_the_default() -> None:
    """A lower level has a longer default."""
    assert not cover(rehearse(300), gbt20988=2).is_overdue
    assert cover(rehearse(8), gbt20988=2, rehearse_every=7 * 86400).is_overdue


def test_each_allowed_kind_is_due_by_itself() -> None:
    """A test failover measures no database, so it is never due for one."""
    coverage = cover(rehearse(1), allow=("test-failover", "host", "site"))

    assert (coverage.is_overdue, coverage.overdue_failures) == (True, ("host",))
