"""Renders the table of checks in docs/how-to/deploy.md; `python -m tests.health.preflight.page` writes it."""

import re

from health.preflight.checks.operator_access import TRIAL_CHECKS
from health.preflight.checks.whole_servers import COPY_CHECK
from health.preflight.registry import CHECKS, QUICK_CHECKS
from tests.repository.sources import ROOT

PAGE = ROOT / "docs/how-to/deploy.md"
HEAD = "| Check | Subject | Requirement | Runs before every deployment |\n| --- | --- | --- | --- |\n"
TABLE = re.compile(re.escape(HEAD) + r"(?:\|.*\n)+")


def table() -> str:
    """Return the table as the page shows it."""
    quick = {check.id for check in QUICK_CHECKS}
    rows = (
        f"| {check.id} | {check.title.en} | {check.needed.en} | {'yes' if check.id in quick else 'no'} |\n"
        for check in sorted((*CHECKS, COPY_CHECK, *TRIAL_CHECKS), key=lambda check: check.id)
    )
    return HEAD + "".join(rows)


if __name__ == "__main__":
    PAGE.write_text(TABLE.sub(lambda _: table(), PAGE.read_text(encoding="utf-8")), encoding="utf-8")
