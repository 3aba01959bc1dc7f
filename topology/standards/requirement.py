"""A requirement of a standard: its text, its source, and how an assessment evaluates it."""

from collections.abc import Callable
from dataclasses import dataclass

from govcloud.text import Text
from topology.assess.grading import GradedOutcome
from topology.assess.subjects import AssessedSubject
from topology.model.recovery_levels import StandardSource
from topology.planning.cluster_state import Tristate

RequirementTest = Callable[[AssessedSubject, GradedOutcome], Tristate]
"""A function that returns whether a service or application meets a requirement, given its outcome after a loss."""


@dataclass(frozen=True)
class StandardRequirement:
    """One requirement that a GB/T standard sets for a given level.

    `show` tests the requirement. It is None if a topology cannot show compliance, as for staff on duty. With
    `any_will_do`, one compliant service or application is enough; otherwise all must comply.
    """

    id: str
    level: int
    text: Text
    edition: str
    source: StandardSource
    show: RequirementTest | None = None
    any_will_do: bool = False
