"""What a row of a standard is: the text, where it was read, and how an assessment shows it."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass

from govcloud.text import Text
from topology.assess.judge import Judged
from topology.assess.subjects import Subject
from topology.planning.world import Seen
from topology.standards.source import Source

Show = Callable[[Subject, Judged], Seen]
"""Tells from what becomes of a subject after a loss whether a requirement is met for it."""


@dataclass(frozen=True)
class Requirement:
    """One thing that a level of a standard asks for.

    `show` is None for what no topology can show, such as people on duty. With `any_will_do` it is met when one subject
    meets it, else only when all do.
    """

    id: str
    level: int
    text: Text
    edition: str
    source: Source
    show: Show | None = None
    any_will_do: bool = False
