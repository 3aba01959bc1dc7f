"""Collects the content of a yearly drill plan: the scheduled drills, the gaps in coverage, and the runs so far."""

from collections.abc import Iterator, Sequence
from dataclasses import dataclass, replace
from datetime import datetime
from typing import Any

from dr_drills.coverage.declared import list_declared_coverage
from dr_drills.coverage.rehearsals import (
    FAILURE_KINDS,
    PRODUCTION,
    Rehearsal,
    Subject,
    list_rehearsals,
    list_test_failover_rehearsals,
)
from dr_drills.coverage.subjects import SubjectCoverage, compute_coverage
from dr_drills.drills.scheduled_runs import ScheduledRun
from dr_drills.papers.runs import StoredRun, read_test_failover_result
from dr_drills.papers.year_schedule import PlanItem, find_year_start, list_plan_items
from topology.language.drill_requirements import TEST_FAILOVER
from topology.model import Cloud


@dataclass(frozen=True)
class YearPlan:
    """The content of a yearly drill plan: the declared drills, the drill coverage, and the runs so far.

    `coverage` is as of `as_of`, and counts a pass only if its evidence is verified. `planned` holds each (database or
    application, kind of failure) pair that a permitted drill of the year would test. `runs` began in the year, and
    `refusals` are its scheduled drills that were refused.
    """

    cloud: Cloud
    year: int
    as_of: datetime
    items: tuple[PlanItem, ...]
    coverage: tuple[SubjectCoverage, ...]
    planned: frozenset[tuple[Subject, str]]
    runs: tuple[StoredRun, ...]
    refusals: tuple[ScheduledRun, ...]

    def list_unplanned_failures(self, subject: Subject) -> tuple[str, ...]:
        """Return the kinds of failure that no drill planned for the year tests for this database or application."""
        kinds = (kind for kind in FAILURE_KINDS if subject.kind == "application" or kind != TEST_FAILOVER)
        return tuple(kind for kind in kinds if (subject, kind) not in self.planned)

    def document(self) -> dict[str, Any]:
        return {
            "year": self.year,
            "as_of": self.as_of.isoformat(timespec="seconds"),
            "drills": [item.document() for item in self.items],
            "refused_starts": [one.model_dump(mode="json") for one in self.refusals],
            "coverage": [
                {**one.document(), "unplanned": list(self.list_unplanned_failures(one.subject))}
                for one in self.coverage
            ],
        }


def build_year_plan(
    cloud: Cloud, year: int, runs: Sequence[StoredRun], attempts: Sequence[ScheduledRun], now: datetime
) -> YearPlan:
    """Build a year's drill plan from the topology, the stored runs and the scheduled attempts (both oldest first)."""
    start, end = find_year_start(cloud, year), find_year_start(cloud, year + 1)
    items, earlier = tuple(list_plan_items(cloud, year)), [run for run in runs if run.began < end]
    as_of = min(now, end - datetime.resolution)
    return YearPlan(
        cloud,
        year,
        as_of,
        items,
        compute_coverage(cloud, _list_verified_rehearsals(earlier), as_of),
        frozenset(pair for item in items if item.permitted_count for pair in list_declared_coverage(cloud, item.drill)),
        tuple(run for run in earlier if run.began >= start),
        tuple(one for one in attempts if one.outcome == "refused" and start <= one.began < end),
    )


def _list_verified_rehearsals(runs: Sequence[StoredRun]) -> Iterator[Rehearsal]:
    """Yield the results of past drills for the coverage, downgrading each one whose evidence is not verified.

    Verification is slow, so a run is skipped if newer runs already determine the coverage of everything that it tested.
    """
    decided: set[tuple[Subject, str, bool]] = set()
    for run in reversed(runs):
        for rehearsal in _list_run_rehearsals(run):
            key = (rehearsal.subject, rehearsal.failure, rehearsal.environment == PRODUCTION)
            if key not in decided:
                result = run.verification.qualify(rehearsal.result)
                if result == "pass" or rehearsal.environment != PRODUCTION:
                    decided.add(key)
                yield replace(rehearsal, result=result)


def _list_run_rehearsals(run: StoredRun) -> list[Rehearsal]:
    try:
        if run.is_test_failover:
            return list(list_test_failover_rehearsals(read_test_failover_result(run.folder, run.events)))
        return list(list_rehearsals(run.cloud, run.events))
    except OSError, LookupError, TypeError, ValueError, AttributeError:
        return []  # Such evidence is invalid, which the plan's list of runs shows.
