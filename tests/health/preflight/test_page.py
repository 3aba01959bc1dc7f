"""docs/how-to/deploy.md lists the checks that the code defines."""

from tests.health.preflight import page


def test_preflight_page_has_the_current_table_of_checks() -> None:
    """Run `make docs` to update the table."""
    assert page.table() in page.PAGE.read_text(encoding="utf-8")
