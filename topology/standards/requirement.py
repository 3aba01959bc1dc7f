"""A requirement of a standard: its text, its source, and how an assessment evaluates it."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass

from govcloud.text import Text
from topology.assess.judge import Judged
from topology.assess.subjects import Subject
from topology.planning.world import Seen
from topology.standards.source import Source

Show = Callable[[Subject, Judged], Seen]
"""Returns whether a subject meets a requirement, given its outcome after a loss."""


@dataclass(frozen=True)
class Requirement:
    """One requirement of a level of a standard.

    `show` evaluates it, and is None if a topology cannot show it, such as staff on duty. With `any_will_do` one
    compliant subject is enough; otherwise all must comply.
    """

    id: str
    level: int
    text: Text
    edition: str
    source: Source
    show: Show | None = None
    any_will_do: bool = False
