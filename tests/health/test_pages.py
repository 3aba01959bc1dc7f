"""The page about status and proofs, held to the tables."""

from __future__ import annotations

from pathlib import Path

from health.smoke_tests.verify import SMOKE_TESTS
from health.status.report import RULES

PAGE = Path(__file__).parents[2] / "docs" / "status.md"


def test_status_page_lists_every_rule_and_proof() -> None:
    """What a user can meet has its line, in both languages."""
    page = PAGE.read_text(encoding="utf-8")

    rows = [*((rule.id, rule.reason) for rule in RULES), *((proof.id, proof.reason) for proof in SMOKE_TESTS)]
    for number, reason in rows:
        assert f"| {number} | {reason.en} {reason.zh} |" in page
