"""docs/how-to/monitoring.md lists the smoke tests that the code defines."""

from pathlib import Path

from health.smoke_tests.verify import SMOKE_TESTS

PAGE = Path(__file__).parents[2] / "docs/how-to/monitoring.md"


def test_status_page_lists_every_smoke_test() -> None:
    """Each id has a table row with its description."""
    page = PAGE.read_text(encoding="utf-8")

    for test in SMOKE_TESTS:
        assert f"| {test.id} | {test.reason.en} |" in page
