"""Grades every single and double failure that can affect a service or application, assuming the worst order."""

from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass
from itertools import combinations
from typing import NamedTuple

from topology.assess.components import ConnectivityCache, FailureEffect
from topology.assess.database_outcomes import Survival
from topology.assess.grading import Grade, GradedOutcome, grade_as_unprotected, grade_worst_outcome
from topology.assess.outage_phases import MeasuredDurations
from topology.assess.outcomes import FailureSequence, OutcomePredictor
from topology.assess.subjects import APPLICATION, AssessedSubject
from topology.failure_model.databases import DatabaseModel
from topology.failure_model.failure_state import FailureState, ServerSlot
from topology.failure_model.hosts import HostGroup
from topology.failure_model.services import ApplicationModel, AppModel, CacheModel, FailureModel
from topology.model import Cloud

FailureKey = int | HostGroup
"""Identifies a failure: the index of a site or link effect, or a host group of which one host fails."""
FailurePair = tuple[FailureKey, FailureKey]


class _Failure(NamedTuple):
    key: FailureKey
    effect: FailureEffect | None = None
    slot: ServerSlot | None = None


@dataclass(frozen=True)
class SubjectResults:
    """The graded outcomes of all single and double failures for one service or application group.

    `doubles` holds only the pairs of failures that are worse than either failure alone.
    """

    subject: AssessedSubject
    singles: dict[FailureKey, GradedOutcome]
    doubles: dict[FailurePair, GradedOutcome]


class FailureSearch:
    """Enumerates the failures that can affect a cloud's services and applications, and grades each against its tier."""

    def __init__(self, cloud: Cloud, effects: Sequence[FailureEffect], measured: MeasuredDurations) -> None:
        self._cloud, self._effects, self._learned = cloud, effects, measured
        self._grounds = ConnectivityCache(cloud)
        self._whole = FailureState(self._grounds.compute_after())
        self._fates = OutcomePredictor(self._whole.connectivity)
        self._grades: dict[object, dict[tuple[object, ...], GradedOutcome]] = {}

    def grade_baseline(self, subject: AssessedSubject) -> GradedOutcome:
        """Grade whether a service or application group works when nothing has failed."""
        graded = self._grade_failures(subject, ())
        if subject.kind == APPLICATION and graded.prediction.survival < Survival.UNKNOWN:
            return GradedOutcome(Grade.KEPT, graded.prediction)  # a lack of protection does not stop it from working
        return graded

    def grade_all_failures(self, subject: AssessedSubject) -> SubjectResults:
        """Grade the outcome of every single and double failure for one service or application group."""
        units = [_Failure(number, effect=effect) for number, effect in enumerate(self._effects)]
        # Use the same order for every subject, so that each pair has a single key.
        units += [_Failure(hosts, slot=slot) for hosts, slot in sorted((h, p) for p, h in subject.host_groups.items())]
        # Applications that differ only in the names of their hosts share their grades.
        model = subject.failure_model
        known = self._grades.setdefault((type(model), model, subject.tier, subject.protection), {})

        def grade(*failed: _Failure) -> GradedOutcome:
            key = frozenset(unit.slot or unit.key for unit in failed), len(failed)
            if key not in known:
                known[key] = self._grade_failures(subject, failed)
            return known[key]

        singles = {unit.key: grade(unit) for unit in units}
        doubles: dict[FailurePair, GradedOutcome] = {}
        twice = [(unit, unit) for unit in units if isinstance(unit.key, HostGroup) and unit.key.size > 1]
        for one, other in (*combinations(units, 2), *twice):
            graded = grade(one, other)
            if graded.grade > max(singles[one.key].grade, singles[other.key].grade):
                doubles[one.key, other.key] = graded
        return SubjectResults(subject, singles, doubles)

    def grade_failure(
        self, subject: AssessedSubject, effect: FailureEffect, failed_hosts: Iterable[ServerSlot] = ()
    ) -> GradedOutcome:
        """Grade the outcome for a service or application when any given sites, links and hosts fail together."""
        return self._grade_failures(
            subject, (_Failure(0, effect=effect), *(_Failure(0, slot=slot) for slot in failed_hosts))
        )

    def _grade_failures(self, subject: AssessedSubject, units: Sequence[_Failure]) -> GradedOutcome:
        """Grade the worst outcome of the failures, over every order and every location of the primary."""
        tier = self._cloud.tiers[subject.tier] if subject.tier else None
        predictions = {
            prediction
            for path in self._list_sequences(subject.failure_model, units)
            for prediction in self._fates.predict(subject.failure_model, path)
        }
        graded = grade_worst_outcome(predictions, tier, self._learned)
        if subject.protection and subject.lacks_protection:
            return grade_as_unprotected(graded, keeps_data=subject.protection.keeps_data)
        return graded

    def _list_sequences(self, model: FailureModel, units: Sequence[_Failure]) -> Iterator[FailureSequence]:
        end = self._build_failure_state(units)
        yield (end,)
        if len(units) > 1 and _depends_on_database(model):
            # Also try the failures in sequence: a synchronous standby that was dropped in between cannot be promoted.
            yield from (
                (first, end)
                for unit in units
                if (first := self._build_failure_state((unit,))) not in {self._whole, end}
            )

    def _build_failure_state(self, units: Sequence[_Failure]) -> FailureState:
        connectivity = self._grounds.compute_after(*(unit.effect for unit in units if unit.effect))
        return FailureState(connectivity, tuple(sorted(unit.slot for unit in units if unit.slot)))


def _depends_on_database(model: FailureModel) -> bool:
    if isinstance(model, ApplicationModel):
        return bool(model.databases) or any(one.caches for one in model.servers)
    return isinstance(model, DatabaseModel | AppModel | CacheModel)
