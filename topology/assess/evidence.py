"""Drill results, supplied by the caller, that serve as evidence in an assessment."""

from collections.abc import Iterable
from dataclasses import asdict, dataclass
from typing import Any

from topology.language.drill_requirements import SCENARIO_REQUIREMENTS


@dataclass(frozen=True)
class DrillEvidence:
    """The result of one completed drill. `outage_s` and `lost` are None if they were not measured.

    `topology_sha256` is the digest of the topology that the drill ran on. `has_failed_over` is false if the faults
    spared every primary.
    """

    run: str
    scenario: str
    verdict: str
    day: str
    outage_s: float | None
    lost: int | None
    topology_sha256: str
    has_failed_over: bool = True

    @property
    def gone(self) -> tuple[str, ...]:
        """The components that the drill's scenario takes down, such as `site` or `primary-host`."""
        known = SCENARIO_REQUIREMENTS.get(self.scenario)
        return known.gone if known else ()

    def document(self) -> dict[str, Any]:
        return asdict(self)


def find_last_passed_drill(drills: Iterable[DrillEvidence], gone: str) -> DrillEvidence | None:
    """Return the latest passed drill that failed over after the loss of a component (`gone`), such as `site`."""
    passed = (one for one in drills if one.verdict == "pass" and one.has_failed_over and gone in one.gone)
    return max(passed, key=lambda one: (one.day, one.run), default=None)
