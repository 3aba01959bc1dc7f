"""Compares the disaster recovery (DR) protection of the applications in two revisions of a topology."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Any, NamedTuple

from topology.assess.assessment import Assessment
from topology.assess.grading import Grade
from topology.derived.protection import Protection, ProtectionState

VERIFIED_LEVEL = 5
"""The lowest GB/T 20988 level at which a new application must match the DR protection of the others in its tier."""


class ProtectionChange(NamedTuple):
    """A change in an application's disaster recovery protection between two topology revisions.

    `before` is None for a new application. `grade` is `BROKEN` or `UNKNOWN` if the change fails the comparison, and
    otherwise `KEPT`.
    """

    before: ProtectionState | None
    after: Protection
    grade: Grade

    @property
    def declares_data(self) -> bool:
        """Whether the application's DR protection improves from `unprotected` or `claimed` (data loss unknown)."""
        was_opaque = self.before in {ProtectionState.UNPROTECTED, ProtectionState.CLAIMED}
        return was_opaque and self.before is not None and self.after.state.rank < self.before.rank

    def document(self) -> dict[str, Any]:
        before = None if self.before is None else str(self.before)
        return self.after.document() | {"before": before, "worse": self.grade is not Grade.KEPT}


def list_protection_changes(before: Assessment, after: Assessment) -> Iterator[ProtectionChange]:
    """Yield the applications whose disaster recovery protection changes, and new applications without protection.

    A probe is usually added after an application is running. A new application in a low tier therefore does not fail
    the comparison for lacking a probe.
    """
    known = {one.application.name: one.state for one in before.protection}
    worst_ranks: dict[str, int] = {}
    for one in before.protection:
        tier = one.application.spec.tier
        worst_ranks[tier] = max(one.state.rank, worst_ranks.get(tier, 0))
    for one in after.protection:
        old, tier = known.get(one.application.name), one.application.spec.tier
        if old is None and not one.is_pass:
            is_worse = after.cloud.tiers[tier].gbt20988 >= VERIFIED_LEVEL and one.state.rank > worst_ranks.get(tier, 0)
            yield ProtectionChange(None, one, Grade.UNKNOWN if is_worse else Grade.KEPT)
        elif old is not None and old is not one.state:
            worse = Grade.BROKEN if one.state is ProtectionState.UNPROTECTED else Grade.UNKNOWN
            yield ProtectionChange(old, one, worse if one.state.rank > old.rank else Grade.KEPT)
