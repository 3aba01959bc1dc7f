"""Measures data loss by comparing acknowledged writes with the database, before and after a failed site rejoins."""

import math
from collections.abc import Collection, Iterable
from dataclasses import asdict, dataclass
from typing import Any

from dr_drills.workloads.attempts import Attempt, AttemptOutcome

MAX_LISTED_MARKERS = 20


@dataclass(frozen=True)
class WriteLedger:
    """Counts of a drill's test writes, by the response that the client got and whether the row is in the database.

    `lost`: acknowledged, but missing at the end. `missing_before`: acknowledged, but missing before the site rejoined.
    `recovered`: missing before the rejoin, present after it. `unexpected`: refused, but present. `lost_since_s`: when
    the oldest lost row was acknowledged, on the attempts' clock; None if nothing was lost.
    """

    acknowledged: int
    lost: int
    recovered: int
    unexpected: int
    indeterminate_present: int
    indeterminate_absent: int
    lost_markers: tuple[str, ...]
    missing_before: int
    lost_since_s: float | None = None

    def document(self) -> dict[str, Any]:
        """Return the counts as JSON values."""
        return {**asdict(self), "lost_markers": list(self.lost_markers)}


def build_write_ledger(
    attempts: Iterable[Attempt],
    before: Collection[str],
    after: Collection[str],
    *,
    before_s: float = math.inf,
    after_s: float = math.inf,
) -> WriteLedger:
    """Count lost and unexpected rows by comparing the test clients' writes with the rows in the database.

    `before` and `after` are the row IDs found before and after the failed site rejoined. If the clients were still
    running, pass the monotonic times at which those reads began, so that later writes are not counted as missing.
    """
    found, kept = frozenset(before), frozenset(after)
    tried = [attempt for attempt in attempts if attempt.marker and attempt.ended_s <= after_s]
    acknowledged = _select_markers(tried, AttemptOutcome.ACKNOWLEDGED)
    indeterminate = _select_markers(tried, AttemptOutcome.INDETERMINATE) - acknowledged
    refused = _select_markers(tried, AttemptOutcome.REFUSED) - acknowledged - indeterminate
    missing = (
        _select_markers((attempt for attempt in tried if attempt.ended_s <= before_s), AttemptOutcome.ACKNOWLEDGED)
        - found
    )
    lost = acknowledged - kept
    return WriteLedger(
        acknowledged=len(acknowledged),
        lost=len(lost),
        recovered=len(missing & kept),
        unexpected=len(refused & (found | kept)),
        indeterminate_present=len(indeterminate & kept),
        indeterminate_absent=len(indeterminate - kept),
        lost_markers=tuple(sorted(lost)[:MAX_LISTED_MARKERS]),
        missing_before=len(missing),
        lost_since_s=min((one.ended_s for one in tried if one.acknowledged and one.marker in lost), default=None),
    )


def _select_markers(attempts: Iterable[Attempt], outcome: AttemptOutcome) -> frozenset[str]:
    return frozenset(attempt.marker for attempt in attempts if attempt.outcome is outcome)
