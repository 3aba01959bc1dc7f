"""Compares the GB/T 20988 level that each tier claims with the level that its topology supports."""

from collections.abc import Iterable, Iterator, Sequence
from enum import StrEnum
from typing import NamedTuple

from topology.assess.assessment import Assessment, SubjectOutcome
from topology.model.recovery_levels import LEVELS
from topology.planning.cluster_state import Tristate, tristate_all, tristate_not
from topology.standards import gbt20988, gbt22239
from topology.standards.requirement import StandardRequirement


class LossScope(StrEnum):
    """The disaster for which compliance with a standard is evaluated: the loss of one active site, or of all."""

    SITE = "site"
    CITY = "city"


class RequirementResult(NamedTuple):
    """Whether a standard's requirement is met. `by` names the services and applications that fail it or may fail it."""

    requirement: StandardRequirement
    met: Tristate
    by: tuple[str, ...]


class TierLevel(NamedTuple):
    """The highest GB/T 20988 level (`at_most`) that a tier can reach when one or all active sites are lost.

    `missing` lists the unmet requirements of the next level. `unknown` lists the requirements up to `at_most` that
    cannot be verified from a topology. `unconfirmed_by` names the tier's applications that are not protected: while
    there are any, not even `at_most` is confirmed.
    """

    tier: str
    lost: LossScope
    claimed: int
    at_most: int
    missing: tuple[RequirementResult, ...]
    unknown: tuple[RequirementResult, ...]
    unconfirmed_by: tuple[str, ...] = ()


def grade_tiers(assessment: Assessment) -> tuple[TierLevel, ...]:
    """Return the GB/T 20988 level that each tier in use reaches if one active site is lost, and if all are."""
    after = group_outcomes_by_loss(assessment)
    return tuple(
        _grade_tier(name, tier.gbt20988, lost, [one for one in after[lost] if one[0].tier == name])
        for name, tier in assessment.cloud.tiers.items()
        for lost in LossScope
        if any(one[0].tier == name for one in after[lost])
    )


def evaluate_gbt22239(assessment: Assessment) -> tuple[tuple[LossScope, RequirementResult], ...]:
    """Evaluate the GB/T 22239 backup and recovery requirements for all services and applications that have a tier."""
    after = group_outcomes_by_loss(assessment)
    scopes = ((LossScope.SITE, gbt22239.SITE_LOSS_REQUIREMENTS), (LossScope.CITY, gbt22239.CITY_LOSS_REQUIREMENTS))
    return tuple(
        (lost, _evaluate_requirement(requirement, after[lost]))
        for lost, requirements in scopes
        for requirement in requirements
    )


def group_outcomes_by_loss(assessment: Assessment) -> dict[LossScope, tuple[SubjectOutcome, ...]]:
    """Return the outcomes for services and applications with a tier, grouped by loss: one active site, or all."""
    return {
        LossScope.SITE: tuple(_filter_tiered(one for outcomes in assessment.site_lost.values() for one in outcomes)),
        LossScope.CITY: tuple(_filter_tiered(assessment.city_lost)),
    }


def _filter_tiered(outcomes: Iterable[SubjectOutcome]) -> Iterator[SubjectOutcome]:
    return (one for one in outcomes if one[0].tier)


def _grade_tier(tier: str, claimed: int, lost: LossScope, outcomes: Sequence[SubjectOutcome]) -> TierLevel:
    results = [_evaluate_requirement(requirement, outcomes) for requirement in gbt20988.REQUIREMENTS]
    failed = [one for one in results if one.met is Tristate.NO]
    lowest = min((one.requirement.level for one in failed), default=max(LEVELS) + 1)
    missing = tuple(one for one in failed if one.requirement.level == lowest)
    unknown = tuple(one for one in results if one.met is Tristate.UNKNOWN and one.requirement.level < lowest)
    names = (name for subject, _ in outcomes if subject.lacks_protection for name in subject.members)
    return TierLevel(tier, lost, claimed, lowest - 1, missing, unknown, tuple(dict.fromkeys(names)))


def _evaluate_requirement(requirement: StandardRequirement, outcomes: Sequence[SubjectOutcome]) -> RequirementResult:
    if requirement.show is None or not outcomes:
        return RequirementResult(requirement, Tristate.UNKNOWN, ())
    shown = [(subject, requirement.show(subject, graded)) for subject, graded in outcomes]
    # An application that is not protected can fail a requirement, but never meets one.
    shown = [(one, Tristate.UNKNOWN if one.lacks_protection and met is Tristate.YES else met) for one, met in shown]
    met = tristate_all(verdict for _, verdict in shown)
    if requirement.any_will_do:
        met = tristate_not(tristate_all(tristate_not(verdict) for _, verdict in shown))
    names = (name for subject, verdict in shown if verdict is met for name in subject.members)
    return RequirementResult(requirement, met, () if met is Tristate.YES else tuple(dict.fromkeys(names)))
