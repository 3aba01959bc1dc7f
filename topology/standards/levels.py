"""Compares the GB/T 20988 level that each tier claims with the level that its topology supports."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from enum import StrEnum
from typing import NamedTuple

from topology.assess.assessment import Assessment, Outcome
from topology.planning.world import Seen, all_seen, negated
from topology.standards import gbt20988, gbt22239
from topology.standards.recovery_levels import LEVELS
from topology.standards.requirement import Requirement


class Lost(StrEnum):
    """The scope of the loss for which a level is evaluated: one active site, or all of them."""

    SITE = "site"
    CITY = "city"


class Standing(NamedTuple):
    """Whether a requirement is met. `by` names the subjects that fail it, or for which that is unknown."""

    requirement: Requirement
    met: Seen
    by: tuple[str, ...]


class Graded(NamedTuple):
    """The highest level, `at_most`, that a tier's topology supports for one scope of loss.

    `missing` lists the unmet requirements of the next level. `unknown` lists the requirements up to `at_most` that
    cannot be verified from a topology.
    """

    tier: str
    lost: Lost
    claimed: int
    at_most: int
    missing: tuple[Standing, ...]
    unknown: tuple[Standing, ...]


def graded(assessment: Assessment) -> tuple[Graded, ...]:
    """Return the supported level of each tier in use, for the loss of one active site and of all of them."""
    after = outcomes_by_loss(assessment)
    return tuple(
        _graded(name, tier.gbt20988, lost, [one for one in after[lost] if one[0].tier == name])
        for name, tier in assessment.cloud.tiers.items()
        for lost in Lost
        if any(one[0].tier == name for one in after[lost])
    )


def items(assessment: Assessment) -> tuple[tuple[Lost, Standing], ...]:
    """Evaluate the GB/T 22239 requirements for all subjects that have a tier."""
    after = outcomes_by_loss(assessment)
    rows = ((Lost.SITE, gbt22239.SITE_LOST), (Lost.CITY, gbt22239.CITY_LOST))
    return tuple((lost, _standing(row, after[lost])) for lost, requirements in rows for row in requirements)


def outcomes_by_loss(assessment: Assessment) -> dict[Lost, tuple[Outcome, ...]]:
    """Return the outcomes of all graded subjects with a tier, for the loss of each active site and of all of them."""
    return {
        Lost.SITE: tuple(_promised(one for outcomes in assessment.site_lost.values() for one in outcomes)),
        Lost.CITY: tuple(_promised(assessment.city_lost)),
    }


def _promised(outcomes: Iterable[Outcome]) -> Iterator[Outcome]:
    return (one for one in outcomes if one[0].tier)


def _graded(tier: str, claimed: int, lost: Lost, outcomes: Sequence[Outcome]) -> Graded:
    standings = [_standing(row, outcomes) for row in gbt20988.REQUIREMENTS]
    failed = [one for one in standings if one.met is Seen.NO]
    lowest = min((one.requirement.level for one in failed), default=max(LEVELS) + 1)
    missing = tuple(one for one in failed if one.requirement.level == lowest)
    unknown = tuple(one for one in standings if one.met is Seen.UNKNOWN and one.requirement.level < lowest)
    return Graded(tier, lost, claimed, lowest - 1, missing, unknown)


def _standing(row: Requirement, outcomes: Sequence[Outcome]) -> Standing:
    if row.show is None:
        return Standing(row, Seen.UNKNOWN, ())
    shown = [(subject, row.show(subject, judged)) for subject, judged in outcomes]
    met = all_seen(seen for _, seen in shown)
    if row.any_will_do:
        met = negated(all_seen(negated(seen) for _, seen in shown))
    names = (name for subject, seen in shown if seen is met for name in subject.members)
    return Standing(row, met, () if met is Seen.YES else tuple(dict.fromkeys(names)))
