"""Whether what becomes of something is what its tier promises."""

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
    """What a failure does to a promise, the best first.

    `PERSON`: kept if people decide in the time that is left; `BROKEN`: served again, but later or with more lost than
    promised; `DOWN`: nothing is left that could serve, or may, before the repair.
    """

    KEPT = 0
    PERSON = 1
    UNKNOWN = 2
    BROKEN = 3
    DOWN = 4


class Judged(NamedTuple):
    """`seconds` is the outage, a person's decision not counted; None where nothing in the topology tells it.

    `usual` is what it was in drills, where `seconds` allows for steps that may need somebody to go and look.
    `leaders` are all sites that may lead afterwards: where there are several, whoever led before goes on.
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
"""How much longer than predicted an outage may be; the same allowance that `validate` makes for the shortest lease."""


def worst(fates: Collection[Fate], tier: Tier | None, learned: Learned) -> Judged:
    """Return the worst of what may become of something."""
    judged = max((judge(fate, tier, learned) for fate in fates), key=lambda one: (one.grade, one.seconds or 0.0))
    return judged._replace(leaders=tuple(sorted({fate.leader for fate in fates} - {""})))


def judge(fate: Fate, tier: Tier | None, learned: Learned) -> Judged:
    """Return the grade of a fate; without a tier nothing but the service itself is asked for."""
    terms = of_this_cloud(fate.terms, learned)
    seconds, usual = sum(term.seconds for term in terms), sum(term.usual for term in terms)
    grade = _BY_SURVIVAL[fate.survival]
    if tier is None or fate.survival >= Survival.UNKNOWN:
        told = fate.survival < Survival.UNKNOWN
        return Judged(grade, fate, seconds if told else None, usual=usual if told else None)
    late, loss = _late(seconds, usual, tier), _lossy(fate.loss, tier)
    return Judged(max(grade, _BY_DELAY[late], loss), fate, seconds, late, loss is Grade.BROKEN, usual=usual)


def _late(seconds: float, usual: float, tier: Tier) -> Seen:
    """Tell whether an outage is longer than promised; unknown where it may lie on both sides."""
    return Seen.YES if usual > tier.rto else seen(None if seconds * SPREAD > tier.rto else False)


def _lossy(loss: Loss, tier: Tier) -> Grade:
    """Judge a loss: a copy that is farther behind than `govcloud status` lets pass was not well before."""
    if loss is Loss.NONE or (loss is Loss.UNSENT and tier.rpo >= MOST_LAG_SECONDS):
        return Grade.KEPT
    return Grade.BROKEN if loss is Loss.UNSENT and tier.rpo == 0 else Grade.UNKNOWN
