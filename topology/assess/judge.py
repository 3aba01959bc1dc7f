"""Grades a failure outcome against the RTO and RPO of the subject's tier."""

from __future__ import annotations

from collections.abc import Collection
from enum import IntEnum
from typing import NamedTuple

from topology.assess.courses import Loss, Survival
from topology.assess.fates import Fate
from topology.assess.terms import Learned, of_this_cloud
from topology.derived.timings import MOST_LAG_SECONDS, SAFE_RTO
from topology.model import Tier
from topology.planning.rows_city import AWAIT_LEASE
from topology.planning.world import Seen, seen


class Grade(IntEnum):
    """The effect of a failure on a tier's objectives, best first.

    `KEPT`: met automatically. `PERSON`: met if an operator decides in time. `BROKEN`: the service recovers but misses
    its RTO or RPO. `DOWN`: nothing can, or is allowed to, serve clients until the failure is repaired.
    """

    KEPT = 0
    PERSON = 1
    UNKNOWN = 2
    BROKEN = 3
    DOWN = 4


class Judged(NamedTuple):
    """A failure outcome with its grade.

    `seconds` is the predicted outage without operator decision time, or None if the topology does not determine it.
    It includes time for manual checks; `usual` is the outage seen in drills.
    `leaders` lists the sites that may host the primary afterwards; if there are several, the previous primary stays.
    """

    grade: Grade
    fate: Fate
    seconds: float | None = None
    late: Seen = Seen.NO
    lossy: bool = False
    leaders: tuple[str, ...] = ()
    usual: float | None = None


_BY_SURVIVAL = {
    Survival.UNTOUCHED: Grade.KEPT,
    Survival.ITSELF: Grade.KEPT,
    Survival.PERSON: Grade.PERSON,
    Survival.UNKNOWN: Grade.UNKNOWN,
    Survival.NOT: Grade.DOWN,
}


_BY_DELAY = {Seen.NO: Grade.KEPT, Seen.UNKNOWN: Grade.UNKNOWN, Seen.YES: Grade.BROKEN}
SPREAD = SAFE_RTO / AWAIT_LEASE.predicted_s
"""The factor by which an outage may exceed its prediction; `validate` uses the same margin for the shortest lease."""


def worst(fates: Collection[Fate], tier: Tier | None, learned: Learned) -> Judged:
    """Grade the possible outcomes and return the worst."""
    judged = max((judge(fate, tier, learned) for fate in fates), key=lambda one: (one.grade, one.seconds or 0.0))
    return judged._replace(leaders=tuple(sorted({fate.leader for fate in fates} - {""})))


def judge(fate: Fate, tier: Tier | None, learned: Learned) -> Judged:
    """Grade one outcome. Without a tier there is no RTO or RPO, and only survival counts."""
    terms = of_this_cloud(fate.terms, learned)
    seconds, usual = sum(term.seconds for term in terms), sum(term.usual for term in terms)
    grade = _BY_SURVIVAL[fate.survival]
    if tier is None or fate.survival >= Survival.UNKNOWN:
        told = fate.survival < Survival.UNKNOWN
        return Judged(grade, fate, seconds if told else None, usual=usual if told else None)
    late, loss = _late(seconds, usual, tier), _lossy(fate.loss, tier)
    return Judged(max(grade, _BY_DELAY[late], loss), fate, seconds, late, loss is Grade.BROKEN, usual=usual)


def _late(seconds: float, usual: float, tier: Tier) -> Seen:
    """Return whether an outage exceeds the RTO; unknown if the RTO is within the prediction's margin."""
    return Seen.YES if usual > tier.rto else seen(None if seconds * SPREAD > tier.rto else False)


def _lossy(loss: Loss, tier: Tier) -> Grade:
    """Grade data loss against the RPO, assuming no more replication lag than `govcloud status` accepts as healthy."""
    if loss is Loss.NONE or (loss is Loss.UNSENT and tier.rpo >= MOST_LAG_SECONDS):
        return Grade.KEPT
    return Grade.BROKEN if loss is Loss.UNSENT and tier.rpo == 0 else Grade.UNKNOWN
