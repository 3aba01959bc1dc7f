"""Computes when each database and application was last drilled for each kind of failure, and what is overdue."""

from collections import defaultdict
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from datetime import datetime, timedelta
from typing import Any

from dr_drills.coverage.rehearsals import FAILURE_KINDS, PRODUCTION, Rehearsal, Subject
from govcloud.text import Text
from topology.derived.applications import list_applications
from topology.derived.rehearsal_intervals import get_rehearsal_interval_s
from topology.derived.service_kind import list_databases
from topology.model import Cloud
from topology.model.rehearsals import DrillConsent


@dataclass(frozen=True)
class FailureCoverage:
    """When one kind of failure was last drilled for one database or application, and when it is due again.

    `production` is the last drill on production, and `elsewhere` the last one in a lab or an unknown environment. `due`
    is when the last pass on production becomes too old, or None if there is no such pass. `is_required` means that the
    database or application has opted in to this kind of drill.
    """

    production: Rehearsal | None
    elsewhere: Rehearsal | None
    due: datetime | None
    is_required: bool
    is_current: bool
    """Whether the last rehearsal on production passed and is not too old."""

    @property
    def is_overdue(self) -> bool:
        return self.is_required and not self.is_current

    def document(self) -> dict[str, Any]:
        return {
            "production": self.production.document() if self.production else None,
            "elsewhere": self.elsewhere.document() if self.elsewhere else None,
            "due": self.due.isoformat() if self.due else None,
            "required": self.is_required,
            "current": self.is_current,
            "overdue": self.is_overdue,
        }


@dataclass(frozen=True)
class SubjectCoverage:
    """The drill history of one database or application. `failures` has an entry for each of FAILURE_KINDS."""

    subject: Subject
    current_name: str
    title: Text
    tier: str | None
    interval_s: int
    failures: Mapping[str, FailureCoverage]

    @property
    def overdue_failures(self) -> tuple[str, ...]:
        return tuple(kind for kind, failure in self.failures.items() if failure.is_overdue)

    @property
    def is_overdue(self) -> bool:
        """Whether a required kind of drill is overdue, or no drill has passed on production within `interval_s`."""
        return bool(self.overdue_failures) or not any(failure.is_current for failure in self.failures.values())

    def document(self) -> dict[str, Any]:
        return {
            "kind": self.subject.kind,
            "name": self.subject.name,
            **({"current_name": self.current_name} if self.current_name != self.subject.name else {}),
            "title": self.title._asdict(),
            "tier": self.tier,
            "rehearse_every_s": self.interval_s,
            "overdue": self.is_overdue,
            "failures": {kind: failure.document() for kind, failure in self.failures.items()},
        }


def compute_coverage(cloud: Cloud, rehearsals: Iterable[Rehearsal], now: datetime) -> tuple[SubjectCoverage, ...]:
    """Return the drill coverage of each database and then each application, in the order of the topology."""
    history: dict[tuple[Subject, str], list[Rehearsal]] = defaultdict(list)
    for rehearsal in sorted(rehearsals, key=lambda one: one.at):
        history[rehearsal.subject, rehearsal.failure].append(rehearsal)
    coverage = []
    for subject, current_name, title, tier, consent in _list_subjects(cloud):
        interval_s = get_rehearsal_interval_s(cloud.tiers.get(tier or ""))
        allowed = set(consent.allow if consent else ())
        if subject.kind == "database":  # A test failover measures applications only.
            allowed.discard("test-failover")
        failures = {
            kind: _compute_failure_coverage(history[subject, kind], interval_s, now, is_required=kind in allowed)
            for kind in FAILURE_KINDS
        }
        coverage.append(SubjectCoverage(subject, current_name, title, tier, interval_s, failures))
    return tuple(coverage)


def _list_subjects(cloud: Cloud) -> Iterator[tuple[Subject, str, Text, str | None, DrillConsent | None]]:
    for name, service in list_databases(cloud).items():
        title = Text(service.title.en or service.title.zh or name, service.title.zh or service.title.en or name)
        yield Subject("database", name), name, title, service.tier, service.drills
    for one in list_applications(cloud):
        yield Subject("application", one.name), one.current_name, one.title, one.spec.tier, one.spec.drills


def _compute_failure_coverage(
    history: Sequence[Rehearsal], interval_s: int, now: datetime, *, is_required: bool
) -> FailureCoverage:
    on_production = [one for one in history if one.environment == PRODUCTION]
    last = on_production[-1] if on_production else None
    elsewhere = next((one for one in reversed(history) if one.environment != PRODUCTION), None)
    passed = next((one for one in reversed(on_production) if one.result == "pass"), None)
    due = passed.at + timedelta(seconds=interval_s) if passed else None
    return FailureCoverage(last, elsewhere, due, is_required, is_current=bool(due and last is passed and now <= due))
