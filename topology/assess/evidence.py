"""Drill results, supplied by the caller, that serve as evidence in an assessment."""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import asdict, dataclass
from typing import Any

from topology.language.drill_requirements import REHEARSALS


@dataclass(frozen=True)
class Drilled:
    """The result of one completed drill. `outage_s` and `lost` are None if they were not measured.

    `topology_sha256` is the digest of the topology that the drill ran on.
    """

    run: str
    scenario: str
    verdict: str
    day: str
    outage_s: float | None
    lost: int | None
    topology_sha256: str

    @property
    def gone(self) -> tuple[str, ...]:
        """The components whose failure the drill's scenario simulates."""
        known = REHEARSALS.get(self.scenario)
        return known.gone if known else ()

    def document(self) -> dict[str, Any]:
        return asdict(self)


def last_passed(drills: Iterable[Drilled], gone: str) -> Drilled | None:
    """Return the latest passed drill that simulated the failure of the component `gone`."""
    passed = (one for one in drills if one.verdict == "pass" and gone in one.gone)
    return max(passed, key=lambda one: (one.day, one.run), default=None)
