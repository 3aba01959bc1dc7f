"""docs/how-to/monitoring.md lists the health rules and smoke tests that the code defines."""

from __future__ import annotations

from pathlib import Path

from health.smoke_tests.verify import SMOKE_TESTS
from health.status.report import RULES

PAGE = Path(__file__).parents[2] / "docs/how-to/monitoring.md"


def test_status_page_lists_every_rule_and_smoke_test() -> None:
    """Each id has a table row with its description."""
    page = PAGE.read_text(encoding="utf-8")

    rows = [*((rule.id, rule.reason) for rule in RULES), *((test.id, test.reason) for test in SMOKE_TESTS)]
    for rule_id, reason in rows:
        assert f"| {rule_id} | {reason.en} |" in page
