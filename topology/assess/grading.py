"""Grades the outcome of a failure against the RTO and RPO of the affected service or application."""

from collections.abc import Collection
from enum import IntEnum
from typing import NamedTuple

from topology.assess.database_outcomes import DataLoss, FailureOutcome, Survival
from topology.assess.outage_phases import MeasuredDurations, apply_measured_durations
from topology.derived.timings import MAX_LAG_SECONDS, SAFE_RTO
from topology.model import Tier
from topology.planning.city_rules import AWAIT_LEASE
from topology.planning.cluster_state import Tristate, to_tristate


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


class GradedOutcome(NamedTuple):
    """The predicted outcome of a failure, with a grade for whether it meets the tier's RTO and RPO.

    `seconds` is the predicted outage without operator decision time, or None if the topology does not determine it.
    It includes time for manual checks; `usual` is the outage seen in drills.
    `leaders` lists the sites that may host the primary afterwards; if there are several, the previous primary stays.
    `before_protection` is set if the grade is lower only because the application is not protected.
    """

    grade: Grade
    prediction: FailureOutcome
    seconds: float | None = None
    late: Tristate = Tristate.NO
    lossy: bool = False
    leaders: tuple[str, ...] = ()
    usual: float | None = None
    before_protection: Grade | None = None

    @property
    def grade_if_verified(self) -> Grade:
        """The failure's grade, assuming that every application recovers as declared and has no undeclared data."""
        return self.grade if self.before_protection is None else self.before_protection


_BY_SURVIVAL = {
    Survival.UNTOUCHED: Grade.KEPT,
    Survival.ITSELF: Grade.KEPT,
    Survival.PERSON: Grade.PERSON,
    Survival.UNKNOWN: Grade.UNKNOWN,
    Survival.NOT: Grade.DOWN,
}


_BY_DELAY = {Tristate.NO: Grade.KEPT, Tristate.UNKNOWN: Grade.UNKNOWN, Tristate.YES: Grade.BROKEN}
OUTAGE_MARGIN = SAFE_RTO / AWAIT_LEASE.predicted_s
"""The factor by which an outage may exceed its prediction; `validate` uses the same margin for the shortest lease."""


def grade_worst_outcome(
    predictions: Collection[FailureOutcome], tier: Tier | None, measured: MeasuredDurations
) -> GradedOutcome:
    """Grade each possible outcome of a failure against the tier's RTO and RPO, and return the worst."""
    graded = max(
        (grade_outcome(prediction, tier, measured) for prediction in predictions),
        key=lambda one: (one.grade, one.seconds or 0.0, one.prediction.survival, one.prediction.loss.rank),
    )
    return graded._replace(leaders=tuple(sorted({prediction.leader for prediction in predictions} - {""})))


def grade_as_unprotected(graded: GradedOutcome, *, keeps_data: bool) -> GradedOutcome:
    """Lower a failure's grade to at best `UNKNOWN` if it affects an application without verified DR protection."""
    prediction = graded.prediction
    if prediction.survival is Survival.UNTOUCHED:
        return graded
    if keeps_data and prediction.loss is DataLoss.NONE:
        prediction = prediction._replace(loss=DataLoss.UNKNOWN)
    before = graded.grade if graded.grade < Grade.UNKNOWN else None
    return graded._replace(grade=max(graded.grade, Grade.UNKNOWN), prediction=prediction, before_protection=before)


def grade_outcome(prediction: FailureOutcome, tier: Tier | None, measured: MeasuredDurations) -> GradedOutcome:
    """Grade a failure's outcome against the tier's RTO and RPO; without a tier, only by whether service resumes."""
    phases = apply_measured_durations(prediction.phases, measured)
    seconds, usual = sum(phase.seconds for phase in phases), sum(phase.usual for phase in phases)
    grade = _BY_SURVIVAL[prediction.survival]
    if tier is None or prediction.survival >= Survival.UNKNOWN:
        recovers = prediction.survival < Survival.UNKNOWN
        return GradedOutcome(grade, prediction, seconds if recovers else None, usual=usual if recovers else None)
    late, loss = _exceeds_rto(seconds, usual, tier), _grade_data_loss(prediction.loss, tier)
    if prediction.point_age_s > tier.rpo:  # it needs a copied application with a longer RPO than its own
        loss = Grade.BROKEN
    return GradedOutcome(
        max(grade, _BY_DELAY[late], loss), prediction, seconds, late, loss is Grade.BROKEN, usual=usual
    )


def _exceeds_rto(seconds: float, usual: float, tier: Tier) -> Tristate:
    """Return whether an outage exceeds the RTO; unknown if the prediction is too close to the RTO to be sure."""
    return Tristate.YES if usual > tier.rto else to_tristate(None if seconds * OUTAGE_MARGIN > tier.rto else False)


def _grade_data_loss(loss: DataLoss, tier: Tier) -> Grade:
    """Grade data loss against the RPO, assuming no more replication lag than `govcloud status` accepts as healthy."""
    if loss is DataLoss.UNREPLICATED:
        return Grade.BROKEN
    if loss is DataLoss.NONE or (loss is DataLoss.UNSENT and tier.rpo >= MAX_LAG_SECONDS):
        return Grade.KEPT
    return Grade.BROKEN if loss is DataLoss.UNSENT and tier.rpo == 0 else Grade.UNKNOWN
