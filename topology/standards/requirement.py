"""A requirement of a standard: its text, its source, and how an assessment evaluates it."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass
from typing import NamedTuple

from govcloud.text import Text
from topology.assess.grading import GradedOutcome
from topology.assess.subjects import AssessedSubject
from topology.planning.cluster_state import Tristate


class StandardSource(NamedTuple):
    """The source of a text. `at` is its URL, or empty if the text is widely quoted but no original was accessible."""

    name: Text
    at: str
    official: bool = False


RequirementTest = Callable[[AssessedSubject, GradedOutcome], Tristate]
"""Returns whether a subject meets a requirement, given its outcome after a loss."""


@dataclass(frozen=True)
class StandardRequirement:
    """One requirement of a level of a standard.

    `evaluate` is None if a topology cannot show compliance, such as staff on duty. With `any_will_do` one
    compliant subject is enough; otherwise all must comply.
    """

    id: str
    level: int
    text: Text
    edition: str
    source: StandardSource
    show: RequirementTest | None = None
    any_will_do: bool = False
