"""What drills have shown of a cloud, as whoever keeps their reports passes it in."""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import asdict, dataclass
from typing import Any

from topology.language.drill_requirements import REHEARSALS


@dataclass(frozen=True)
class Drilled:
    """One drill that came to its end; `outage_s` and `lost` are None where nothing was measured.

    `topology_sha256` is the digest of the topology that it was run on.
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
        """What it took away."""
        known = REHEARSALS.get(self.scenario)
        return known.gone if known else ()

    def document(self) -> dict[str, Any]:
        return asdict(self)


def last_passed(drills: Iterable[Drilled], gone: str) -> Drilled | None:
    """Return the latest drill that passed and took this away."""
    passed = (one for one in drills if one.verdict == "pass" and gone in one.gone)
    return max(passed, key=lambda one: (one.day, one.run), default=None)
