"""Predicates that evaluate a subject's outcome after a loss against the requirements of the standards."""

from __future__ import annotations

from topology.assess.courses import Loss, Survival
from topology.assess.judge import Judged
from topology.assess.subjects import Subject
from topology.planning.world import Seen, seen


def is_served(_subject: Subject, judged: Judged) -> Seen:
    """Return whether servers for the subject are ready at another site."""
    survival = judged.fate.survival
    return seen(None if survival is Survival.UNKNOWN else survival is not Survival.NOT)


def is_copied(subject: Subject, judged: Judged) -> Seen:
    """Return whether the subject's data is replicated to another site in real time. A stateless subject passes."""
    if subject.kind == "postgresql":
        return is_served(subject, judged)
    return seen(None if subject.has_volumes else True)


def loses_nothing(subject: Subject, judged: Judged) -> Seen:
    if subject.kind == "postgresql" and judged.fate.survival < Survival.UNKNOWN:
        return seen(judged.fate.loss is Loss.NONE)
    return is_copied(subject, judged)


def goes_on_by_itself(_subject: Subject, judged: Judged) -> Seen:
    """Return whether service continues without an operator's decision."""
    survival = judged.fate.survival
    return seen(None if survival is Survival.UNKNOWN else survival < Survival.PERSON)


def takes_over(subject: Subject, judged: Judged) -> Seen:
    """Return whether another site takes over automatically; unknown if manually, which the assessor must judge."""
    by_itself = goes_on_by_itself(subject, judged)
    return seen(None) if by_itself is Seen.NO and is_served(subject, judged) is Seen.YES else by_itself
