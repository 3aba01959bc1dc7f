"""The type of a review rule. Service kinds declare such rules, and `topology.review` runs them."""

from collections.abc import Callable, Iterator
from dataclasses import dataclass
from typing import Any, NamedTuple

from govcloud.text import Text
from topology.diagnostics.findings import Place
from topology.diagnostics.rules import Path, Problem, ValidationRule


class FileProblem(NamedTuple):
    """A rule violation at a file position without its own topology path: a comment, or a line in a program's file."""

    path: Path
    message: Text
    fix: Text
    place: Place


@dataclass(frozen=True)
class ReviewRule:
    """A review rule and its check. `run` yields every violation; it does no I/O and raises no exception.

    `run` takes a `ReviewContext`, which itself depends on the service kinds. Build rules with `warning_rule`,
    `note_rule` or `error_rule`, which check that type.
    """

    rule: ValidationRule
    run: Callable[[Any], Iterator[Problem | FileProblem]]
