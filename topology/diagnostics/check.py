"""The definition of a topology check: a rule and a pure function that finds its violations."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from dataclasses import dataclass
from typing import NamedTuple

from govcloud.text import Text
from topology.diagnostics.rules import Path, ValidationRule
from topology.model import Cloud


class Problem(NamedTuple):
    """One violation of a rule: its topology path, a message and a suggested fix."""

    path: Path
    message: Text
    fix: Text


@dataclass(frozen=True)
class TopologyCheck:
    """A topology rule and the function that yields its violations. `run` does no I/O and never raises.

    A check with `needs_all` runs only on a fully valid cloud; otherwise it would report dropped entries as missing.
    """

    rule: ValidationRule
    run: Callable[[Cloud], Iterator[Problem]]
    needs_all: bool = False
