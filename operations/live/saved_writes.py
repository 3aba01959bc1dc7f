"""Keeps the warnings about saved writes that nobody has reviewed, also while the host that has them is unreachable."""

from collections.abc import Sequence
from typing import NamedTuple

from health.status.report import HealthReport
from health.verdicts import SAVED_WRITE_RULES, CheckResult


class SavedWrites(NamedTuple):
    """One saved copy. `is_current` is false if its host has stopped answering since it reported the copy."""

    finding: CheckResult
    is_current: bool


def update_saved_writes(earlier: Sequence[SavedWrites], health: HealthReport) -> tuple[SavedWrites, ...]:
    """Return the saved copies. Only an answer from its host removes one, because silence is not a review."""
    current = [one for one in (*health.findings, *health.warnings) if one.rule in SAVED_WRITE_RULES]
    silent = {one.where for one in health.findings if one.is_probe_failure} - {one.where for one in current}
    return (
        *(SavedWrites(one, True) for one in current),
        *(SavedWrites(one.finding, False) for one in earlier if one.finding.where in silent),
    )
